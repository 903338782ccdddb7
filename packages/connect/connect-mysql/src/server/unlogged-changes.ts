// Checks for changes to captured tables that the server does not write to its binlog. They need no privilege beyond
// those for streaming.
import type { ConfigProblem } from '@millrace/connect'
import type { Path } from '../statements/alter-table.ts'
import { IS_USER_TABLE, quotedName } from '../tables/catalog.ts'
import type { Database } from './connection.ts'
import { errorCode, LostConnection } from './errors.ts'
import { logStatus } from './server-state.ts'

type Includes = (path: Path) => boolean

const MAX_NAMES = 10

/**
 * Reports a replica that does not log what it replicates. That is an error if the replica is running and read-only.
 * Otherwise the captured tables may be written locally, so it is a warning.
 */
export async function replicaProblems(database: Database): Promise<readonly ConfigProblem[]> {
  const name = (await variable(database, 'log_replica_updates')) === null ? 'log_slave_updates' : 'log_replica_updates'
  if ((await variable(database, name)) !== 'OFF') return []
  const { isReplica, isRunning } = await replicaState(database)
  if (!isReplica) return galeraProblems(database, name)
  const isCertain = isRunning && (await variable(database, 'read_only')) !== 'OFF'
  const message = `The server is a replica with ${name}=OFF, so its binlog lacks the changes of its primary. Restart it with ${name}=ON and take a new snapshot, or connect to the primary.`
  return [{ key: 'database.hostname', message, severity: isCertain ? 'error' : 'warning' }]
}

/** A Galera node has no replica status. It gets only a warning, because it may be the node that takes all writes. */
async function galeraProblems(database: Database, name: string): Promise<readonly ConfigProblem[]> {
  const provider = (await variable(database, 'wsrep_provider')) || 'none'
  if (provider === 'none' || (await variable(database, 'wsrep_on')) === 'OFF') return []
  const message = `The server is a Galera node with ${name}=OFF, so its binlog lacks the changes that are made on other nodes. Restart it with ${name}=ON and take a new snapshot.`
  return [{ key: 'database.hostname', message, severity: 'warning' }]
}

async function replicaState(database: Database): Promise<{ isReplica: boolean; isRunning: boolean }> {
  try {
    const channels = await database
      .rows(database.isMariaDb ? 'SHOW ALL SLAVES STATUS' : 'SHOW REPLICA STATUS')
      .catch((error: unknown) => {
        if (errorCode(error) !== 'ER_PARSE_ERROR') throw error
        return database.rows('SHOW SLAVE STATUS')
      })
    const isRunning = channels.some((row) => (row['Replica_SQL_Running'] ?? row['Slave_SQL_Running']) === 'Yes')
    return { isReplica: channels.length > 0, isRunning }
  } catch (error) {
    if (errorCode(error) !== 'ER_SPECIFIC_ACCESS_DENIED_ERROR') throw error
    // MariaDB requires SLAVE MONITOR for the replica status, but shows this counter to every user.
    const [running] = await database.rows("SHOW GLOBAL STATUS LIKE 'Slaves_running'")
    const isRunning = Number(running?.['Value']) > 0
    return { isReplica: isRunning, isRunning }
  }
}

/** Warns about captured tables that the binlog's database filters exclude, or that foreign keys change. */
export async function tableProblems(database: Database, includes: Includes): Promise<readonly ConfigProblem[]> {
  const warning = (paths: readonly Path[], message: (names: string) => string): readonly ConfigProblem[] => {
    if (paths.length === 0) return []
    const names = paths.slice(0, MAX_NAMES).map((path) => path.join('.'))
    const text = `${names.join(', ')}${paths.length > MAX_NAMES ? ' and others' : ''}`
    return [{ key: 'table.include.list', message: message(text), severity: 'warning' }]
  }
  return [
    ...warning(
      await filteredTables(database, includes),
      (names) =>
        `The binlog lacks the changes of ${names}, because of the server's binlog-do-db or binlog-ignore-db. Remove that option, or exclude the tables.`,
    ),
    ...warning(
      await cascadingTables(database, includes),
      (names) =>
        `The binlog lacks the changes that foreign keys with CASCADE or SET NULL make in ${names}. Make these changes in the application or in a trigger, and use RESTRICT.`,
    ),
  ]
}

async function filteredTables(database: Database, includes: Includes): Promise<readonly Path[]> {
  const { Binlog_Do_DB: logged = '', Binlog_Ignore_DB: ignored = '' } = (await orNull(logStatus(database))) ?? {}
  if (logged === '' && ignored === '') return []
  const tables = await listTables(database, "TABLES WHERE TABLE_TYPE <> 'VIEW'")
  const isFiltered = ([name]: Path): boolean =>
    logged === '' ? ignored.split(',').includes(name) : !logged.split(',').includes(name)
  return tables.filter((path) => includes(path) && isFiltered(path))
}

async function cascadingTables(database: Database, includes: Includes): Promise<readonly Path[]> {
  // Since MySQL 9.6, the server rather than InnoDB applies foreign keys, and logs their changes.
  if ((await variable(database, 'innodb_native_foreign_keys')) === 'OFF') return []
  const found: Path[] = []
  for (const path of await listTables(database, 'KEY_COLUMN_USAGE WHERE REFERENCED_TABLE_NAME IS NOT NULL')) {
    if (!includes(path)) continue
    // MariaDB hides REFERENTIAL_CONSTRAINTS from a user who may only SELECT.
    const table = await orNull(database.one(`SHOW CREATE TABLE ${quotedName(path)}`))
    if (/^\s*CONSTRAINT .* ON (DELETE|UPDATE) (CASCADE|SET NULL)/m.test(String(table?.['Create Table'])))
      found.push(path)
    if (found.length > MAX_NAMES) break
  }
  return found
}

async function listTables(database: Database, from: string): Promise<readonly Path[]> {
  const rows = await database.rows<{ readonly db: string; readonly name: string }>(
    `SELECT DISTINCT TABLE_SCHEMA AS db, TABLE_NAME AS name FROM information_schema.${from} AND ${IS_USER_TABLE} ORDER BY 1, 2`,
  )
  return rows.map(({ db, name }) => [db, name])
}

async function variable(database: Database, name: string): Promise<string | null> {
  const [row] = await database.rows<{ readonly Value: string }>('SHOW GLOBAL VARIABLES LIKE ?', [name])
  return row?.Value ?? null
}

/** Resolves with null if the server rejects a query, for example because the table was just dropped. */
function orNull<Result>(query: Promise<Result>): Promise<Result | null> {
  return query.catch((error: unknown) => {
    if (error instanceof LostConnection) throw error
    return null
  })
}
