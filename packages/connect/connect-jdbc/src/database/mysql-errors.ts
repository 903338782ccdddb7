import { type Column, type ErrorKind, SetupError, type Write } from './database.ts'
import { plainName } from './table-name.ts'

export function classifyError(error: unknown): ErrorKind {
  const number = errorNumber(error)
  if (number === null) return 'lost'
  if (CONFLICTS.has(number)) return 'conflict'
  if (CONNECTION_ERRORS.has(number)) return 'lost'
  const { sqlState } = error as { readonly sqlState: string }
  const isRecordFault = RECORD_STATES.includes(sqlState.slice(0, 2))
    ? !MISFILED_ERRORS.has(number)
    : RECORD_ERRORS.has(number)
  return isRecordFault ? 'refused' : 'setup'
}

export const NO_SUCH_TABLE = 1146
export const TABLE_ACCESS_DENIED = 1142
export const OUT_OF_RANGE = 1690
/**
 * Errors caused by concurrent transactions: deadlock, lock wait timeout, and a row or table that changed after the
 * transaction began.
 */
const CONFLICTS = new Set([1213, 1205, 1020, 1412])
/** Duplicate key and foreign key violations. */
export const ROW_CONFLICTS = new Set([1062, 1216, 1217, 1451, 1452])
/**
 * Errors that mean the server is temporarily unavailable: shutdown, too many connections (total or per user), a blocked
 * host, a full disk, out of memory, a cluster node that is not ready, a read-only server after a failover, and killed
 * queries and connections.
 */
const CONNECTION_ERRORS = new Set([
  1053, 1040, 1203, 1226, 1129, 1021, 1114, 1037, 1041, 1047, 1290, 1792, 1836, 1317, 1927, 3024, 4031,
])
/** The SQLSTATEs that prove a fault of a record: an invalid value, and a violated constraint or check option. */
export const RECORD_STATES: readonly string[] = ['22', '23', '44']
/** These errors have such a state, but affect every row: an exhausted auto-increment column and an ambiguous name. */
const MISFILED_ERRORS = new Set([167, 1052])
/** The faults of a record that have a general SQLSTATE. */
export const RECORD_ERRORS: ReadonlySet<number> = new Set([
  // A value is missing, truncated, too large or invalid.
  1364, 1423, 1265, 1118, 1301, 1366, 1411, 1525, 3548, 3643, 3854, 4078,
  // The column's character set cannot hold the text.
  1267, 1270, 1271, 1300, 1977, 3988,
  // A check constraint, a view, a functional index or a trigger's SIGNAL rejects the row.
  3819, 1369, 3751, 3905, 3906, 1643, 1644,
  // A new field cannot become a column, because of its name, default or size.
  1059, 1060, 1166, 1067, 1101, 1074, 1117, 1425, 1426,
])

/**
 * Throws if an error comes from an AUTO_INCREMENT column of the table that has no more values. MySQL repeats the last
 * value of such a column, and reports a duplicate as if the record had caused it.
 */
export function checkCounter(error: Error, write: Write, columns: readonly Column[] = []): void {
  const counter = columns.find(({ isAutomatic }) => isAutomatic)
  if (counter?.kind !== 'integer') return
  const last = 2n ** BigInt((counter.size ?? 64) - 1) - 1n
  if (!error.message.startsWith(`Duplicate entry '${last}' `)) return
  const at = write.columns.findIndex(({ name }) => name === counter.name)
  if (write.rows.some((row) => (row[at] ?? null) === null))
    throw new SetupError(
      `The AUTO_INCREMENT column ${counter.name} of ${plainName(write.table)} has no more values. Widen its type.`,
    )
}

/** The highest values of SMALLINT to BIGINT. Those of TINYINT are omitted, because they are common in ordinary data. */
const LAST_VALUES = new Set([15n, 16n, 23n, 24n, 31n, 32n, 63n].map((bits) => String(2n ** bits - 1n)))

/** Like `checkCounter`, for a table that a trigger writes to: the duplicate is a last value, and no record has it. */
export function checkTriggerCounter(error: Error, writes: readonly Write[]): void {
  const [, entry = '', key] = /^Duplicate entry '(\d+)' for key (.*)/.exec(error.message) ?? []
  if (!LAST_VALUES.has(entry)) return
  if (writes.some(({ rows }) => rows.some((row) => row.some((value) => String(value) === entry)))) return
  throw new SetupError(
    `The key ${key} has reached ${entry}, which no record has. If a trigger writes to a table whose AUTO_INCREMENT column has no more values, widen its type.`,
  )
}

/** Returns the MySQL error number, or null for a connection error. */
export function errorNumber(error: unknown): number | null {
  const { errno, sqlState } = error as { readonly errno?: number; readonly sqlState?: string }
  return errno !== undefined && errno > 0 && sqlState !== undefined ? errno : null
}
