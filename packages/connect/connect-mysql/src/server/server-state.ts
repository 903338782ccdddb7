import type { ConfigProblem } from '@millrace/connect'
import { type BinlogPosition, startPosition } from '../binlog/position.ts'
import { Charsets } from '../binlog/charsets.ts'
import type { Database } from './connection.ts'

/** The current end of the binlog. */
export async function currentPosition(database: Database): Promise<BinlogPosition> {
  const { File: file, Position: position, Executed_Gtid_Set: executed = '' } = await logStatus(database)
  return startPosition(file, position, await gtidsAt(database, { file, position, executed }))
}

/**
 * A cheaper `currentPosition` that does not make MariaDB search its binlog file. The GTIDs may be slightly ahead of the
 * file position.
 */
export async function loggedEnd(database: Database): Promise<BinlogPosition> {
  if (!database.isMariaDb) return currentPosition(database)
  const { File: file, Position: position } = await logStatus(database)
  const { gtids } = await database.one<{ gtids: string }>('SELECT @@GLOBAL.gtid_binlog_pos AS gtids')
  return startPosition(file, position, gtids)
}

/** The GTID set before a position: empty if there are no transactions, and null if the server does not use GTIDs. */
export async function gtidsAt(
  database: Database,
  { file, position, executed }: { readonly file: string; readonly position: number; readonly executed: string },
): Promise<string | null> {
  if (!(await usesGtids(database))) return null
  if (!database.isMariaDb) return executed.replace(/\s/g, '')
  const { gtids } = await database.one<{ gtids: string | null }>(
    `SELECT BINLOG_GTID_POS('${file}', ${position}) AS gtids`,
  )
  return gtids
}

/**
 * Returns the GTID set at the start of a binlog file, or null if transactions after that point may lack GTIDs. On
 * MySQL, the result is null for every file but the newest: changing `gtid_mode` starts a new file, so older files may
 * have been written in another mode.
 */
export async function gtidsBefore(database: Database, file: string): Promise<string | null> {
  if (database.isMariaDb) return gtidsAt(database, { file, position: 4, executed: '' })
  if (!(await usesGtids(database)) || (await logStatus(database)).File !== file) return null
  const events = await database.rows<{ Event_type: string; Info: string }>('SHOW BINLOG EVENTS IN ? LIMIT 2', [file])
  const previous = events.find((event) => event.Event_type === 'Previous_gtids')
  if (previous === undefined) return null
  // Add `gtid_purged`. If the server was restored from a backup, the `Previous_gtids` event omits the transactions in
  // that backup.
  const { purged } = await database.one<{ purged: string }>('SELECT @@GLOBAL.gtid_purged AS purged')
  return `${previous.Info},${purged}`
}

/** Whether all transactions have a GTID. */
export async function usesGtids(database: Database): Promise<boolean> {
  if (database.isMariaDb) return true
  return (await database.one<{ mode: string }>('SELECT @@GLOBAL.gtid_mode AS mode')).mode === 'ON'
}

interface LogStatus {
  readonly File: string
  readonly Position: number
  readonly Executed_Gtid_Set?: string
  readonly Binlog_Do_DB?: string
  readonly Binlog_Ignore_DB?: string
}

/** Reads the binlog status. MySQL 8.4 renamed the statement, so this falls back to the old name on older servers. */
export async function logStatus(database: Database): Promise<LogStatus> {
  const rows = await database.rows<LogStatus>('SHOW BINARY LOG STATUS').catch((error: unknown) => {
    if ((error as { readonly code?: string }).code !== 'ER_PARSE_ERROR') throw error
    return database.rows<LogStatus>('SHOW MASTER STATUS')
  })
  const [status] = rows
  if (status === undefined) throw new Error('Binary logging is disabled. Start the server with --log-bin.')
  return status
}

/** The oldest position that the server still has. */
export async function firstPosition(database: Database): Promise<BinlogPosition> {
  const [oldest] = await database.rows<{ readonly Log_name: string }>('SHOW BINARY LOGS')
  if (oldest === undefined) throw new Error('Binary logging is disabled. Start the server with --log-bin.')
  const { purged } = database.isMariaDb
    ? { purged: '' }
    : await database.one<{ purged: string }>('SELECT @@GLOBAL.gtid_purged AS purged')
  const start = { file: oldest.Log_name, position: 4 }
  return startPosition(start.file, start.position, await gtidsAt(database, { ...start, executed: purged }))
}

export async function globalVariable(database: Database, name: string): Promise<string | null> {
  const [row] = await database.rows<{ readonly Value: string }>('SHOW GLOBAL VARIABLES LIKE ?', [name])
  return row?.Value ?? null
}

/** Checks the server settings that change data capture requires. */
export async function serverProblems(database: Database): Promise<readonly ConfigProblem[]> {
  const rows = await database.rows<{ readonly Variable_name: string; readonly Value: string }>(
    "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('log_bin', 'binlog_format', 'binlog_row_image')",
  )
  const values = new Map(rows.map((row) => [row.Variable_name, row.Value]))
  const wanted = { log_bin: 'ON', binlog_format: 'ROW', binlog_row_image: 'FULL' }
  return Object.entries(wanted).flatMap(([name, required]) => {
    const value = values.get(name)
    if (value === undefined || value.toUpperCase() === required) return []
    return [{ key: 'database.hostname', message: `The server has ${name}=${value}. Set it to ${required}.` }]
  })
}

interface Collation {
  readonly id: number
  readonly name: string
}

async function readCollations(database: Database): Promise<readonly Collation[]> {
  const plain = await database.rows<Collation>(
    'SELECT ID AS id, CHARACTER_SET_NAME AS name FROM information_schema.COLLATIONS WHERE ID IS NOT NULL',
  )
  if (!database.isMariaDb) return plain
  // Since MariaDB 10.10, a collation can apply to several character sets, with a separate ID for each.
  const shared = await database
    .rows<Collation>(
      'SELECT ID AS id, CHARACTER_SET_NAME AS name FROM information_schema.COLLATION_CHARACTER_SET_APPLICABILITY',
    )
    .catch(() => [])
  return [...plain, ...shared]
}

export async function readCharsets(database: Database): Promise<Charsets> {
  const collations = await readCollations(database)
  const sets = await database.rows<{ readonly name: string; readonly bytes: number }>(
    'SELECT CHARACTER_SET_NAME AS name, MAXLEN AS bytes FROM information_schema.CHARACTER_SETS',
  )
  const singleByte = sets.filter(({ name, bytes }) => bytes === 1 && name !== 'binary')
  const all = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)).toString('hex')
  const tables = await database.one<Record<string, string>>(
    `SELECT ${singleByte.map(({ name }) => `CONVERT(_${name} x'${all}' USING utf8mb4) AS ${name}`).join()}`,
  )
  const { standard } = await database.one<{ standard: string }>('SELECT @@GLOBAL.character_set_server AS standard')
  return new Charsets({
    standard,
    byCollation: new Map(collations.map(({ id, name }) => [id, name])),
    sizes: new Map(sets.map(({ name, bytes }) => [name, bytes])),
    tables: new Map(Object.entries(tables)),
  })
}
