// Checks for changes to captured tables that the server does not write to its binlog. They need no privilege beyond
// those for streaming.
import type { ConfigProblem } from '@millrace/connect'
import type { Path } from '../statements/alter-table.ts'
import { listTables } from '../tables/catalog.ts'
import type { Database } from './connection.ts'
import { errorCode, orNull } from './errors.ts'
import { ForeignKeys } from './foreign-keys.ts'
import { globalVariable, logStatus } from './server-state.ts'

type Includes = (path: Path) => boolean

const MAX_NAMES = 10

/**
 * Reports a replica that does not log what it replicates. That is an error if the replica is running and read-only.
 * Otherwise the captured tables may be written locally, so it is a warning.
 */
export async function replicaProblems(database: Database): Promise<readonly ConfigProblem[]> {
  const name =
    (await globalVariable(database, 'log_replica_updates')) === null ? 'log_slave_updates' : 'log_replica_updates'
  if ((await globalVariable(database, name)) !== 'OFF') return []
  const { isReplica, isRunning } = await replicaState(database)
  if (!isReplica) return galeraProblems(database, name)
  const isCertain = isRunning && (await globalVariable(database, 'read_only')) !== 'OFF'
  const message = `The server is a replica with ${name}=OFF, so its binlog lacks the changes of its primary. Restart it with ${name}=ON and take a new snapshot, or connect to the primary.`
  return [{ key: 'database.hostname', message, severity: isCertain ? 'error' : 'warning' }]
}

/** A Galera node has no replica status. It gets only a warning, because it may be the node that takes all writes. */
async function galeraProblems(database: Database, name: string): Promise<readonly ConfigProblem[]> {
  const provider = (await globalVariable(database, 'wsrep_provider')) || 'none'
  if (provider === 'none' || (await globalVariable(database, 'wsrep_on')) === 'OFF') return []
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
      (await new ForeignKeys(database, includes).load()).children,
      (names) =>
        `The binlog lacks the changes that foreign keys with CASCADE or SET NULL make in ${names}. Make these changes in the application or in a trigger, and use RESTRICT.`,
    ),
  ]
}

/** The captured tables in the databases that the binlog excludes. */
export async function filteredTables(database: Database, includes: Includes): Promise<readonly Path[]> {
  const { Binlog_Do_DB: logged = '', Binlog_Ignore_DB: ignored = '' } = (await orNull(logStatus(database))) ?? {}
  if (logged === '' && ignored === '') return []
  const tables = await listTables(database, "TABLES WHERE TABLE_TYPE <> 'VIEW'")
  const isFiltered = ([name]: Path): boolean =>
    logged === '' ? ignored.split(',').includes(name) : !logged.split(',').includes(name)
  return tables.filter((path) => includes(path) && isFiltered(path))
}
