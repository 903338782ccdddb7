import type { ErrorKind } from './database.ts'

export function classifyError(error: unknown): ErrorKind {
  const number = errorNumber(error)
  if (number === null) return 'lost'
  if (CONFLICTS.has(number)) return 'conflict'
  if (CONNECTION_ERRORS.has(number)) return 'lost'
  return SETUP_ERRORS.has(number) ? 'setup' : 'refused'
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
  1053, 1040, 1203, 1226, 1129, 1021, 1114, 1037, 1041, 1047, 1290, 1836, 1317, 1927, 3024, 4031,
])
/**
 * Errors that affect every row: a missing privilege, database or table, a trigger or view whose definer is gone, and a
 * read-only or corrupt table.
 */
const SETUP_ERRORS = new Set([
  1044,
  1045,
  1049,
  TABLE_ACCESS_DENIED,
  1143,
  1227,
  1698,
  NO_SUCH_TABLE,
  1449,
  1036,
  1194,
  1195,
])

/** Returns the MySQL error number, or null for a connection error. */
export function errorNumber(error: unknown): number | null {
  const { errno, sqlState } = error as { readonly errno?: number; readonly sqlState?: string }
  return errno !== undefined && errno > 0 && sqlState !== undefined ? errno : null
}
