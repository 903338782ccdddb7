// Checks for changes to captured tables that the server does not write to its binlog. They need no privilege beyond
// those for streaming.
import { MillraceError } from '@millrace/base'
import type { ConfigProblem } from '@millrace/connect'
import type { BinlogPosition } from '../binlog/position.ts'
import type { MySqlConfig } from '../config.ts'
import type { Path } from '../statements/alter-table.ts'
import { listTables } from '../tables/catalog.ts'
import type { Database } from './connection.ts'
import { errorCode, MissingChanges, orNull } from './errors.ts'
import { globalVariable, logStatus } from './server-state.ts'

type Includes = (path: Path) => boolean

/** A reason why the binlog lacks changes. */
export interface UnloggedChanges extends ConfigProblem {
  /** Selects the tables whose changes are missing. */
  readonly affects: Includes
}

const MAX_NAMES = 10
const LOCAL_WRITES = 'If all captured tables are written on this server, set database.local.writes.only=true.'

export async function findUnloggedChanges(
  database: Database,
  config: MySqlConfig,
  includes: Includes,
): Promise<UnloggedChanges | null> {
  const message = config['database.local.writes.only'] ? null : await replicaProblem(database)
  if (message !== null) return { key: 'database.hostname', message: `${message} ${LOCAL_WRITES}`, affects: includes }
  const names = (await filteredTables(database, includes)).map((path) => path.join('.'))
  if (names.length === 0) return null
  const text = `${names.slice(0, MAX_NAMES).join(', ')}${names.length > MAX_NAMES ? ' and others' : ''}`
  return {
    key: 'table.include.list',
    message: `The binlog lacks the changes of ${text}, because of the server's binlog-do-db or binlog-ignore-db. Remove that option, or exclude the tables.`,
    affects: (path) => names.includes(path.join('.')),
  }
}

/** Reports a replica or Galera node that does not log what it replicates. */
async function replicaProblem(database: Database): Promise<string | null> {
  const name =
    (await globalVariable(database, 'log_replica_updates')) === null ? 'log_slave_updates' : 'log_replica_updates'
  if ((await globalVariable(database, name)) !== 'OFF') return null
  if ((await replicaState(database)).isReplica)
    return `The server is a replica with ${name}=OFF, so its binlog lacks the changes of its primary. Restart it with ${name}=ON, or connect to the primary.`
  const provider = (await globalVariable(database, 'wsrep_provider')) || 'none'
  if (provider === 'none' || (await globalVariable(database, 'wsrep_on')) === 'OFF') return null
  return `The server is a Galera node with ${name}=OFF, so its binlog lacks the changes that are made on other nodes. Restart it with ${name}=ON.`
}

/**
 * Throws if the server lacks transactions of another server that the connector has delivered, as after a failover to a
 * lagging replica. MySQL would stream on regardless, while MariaDB refuses such a position itself.
 */
export async function checkLostTransactions(database: Database, { gtids, gtid }: BinlogPosition): Promise<void> {
  if (database.isMariaDb || gtids === null) return
  // The server sends its own transactions before it lists them as executed, and checks those itself.
  const { lost } = await database.one<{ lost: string | Buffer }>(
    `SELECT GTID_SUBTRACT(GTID_SUBTRACT(?, @@GLOBAL.gtid_executed), CONCAT(@@server_uuid, ':1-9223372036854775806')) AS lost`,
    [gtid === null ? gtids : `${gtids},${gtid}`],
  )
  const foreign = String(lost).trim()
  if (foreign === '') return
  if ((await replicaState(database)).isRunning)
    throw new MillraceError('UNREACHABLE', `the replica has not applied the transactions ${foreign} yet`, {
      retriable: true,
    })
  throw new MissingChanges(`It lacks the transactions ${foreign}, which the topics have.`)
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

/** The captured tables in the databases that the binlog excludes. */
async function filteredTables(database: Database, includes: Includes): Promise<readonly Path[]> {
  const { Binlog_Do_DB: logged = '', Binlog_Ignore_DB: ignored = '' } = (await orNull(logStatus(database))) ?? {}
  if (logged === '' && ignored === '') return []
  const tables = await listTables(database, "TABLES WHERE TABLE_TYPE <> 'VIEW'")
  const isFiltered = ([name]: Path): boolean =>
    logged === '' ? ignored.split(',').includes(name) : !logged.split(',').includes(name)
  return tables.filter((path) => includes(path) && isFiltered(path))
}
