import type mysql from 'mysql2'

/**
 * The session settings. They make MySQL reject values that do not fit, store a literal zero in auto-increment columns,
 * return all rows of a query, and leave no transaction open.
 */
const SESSION = `SET time_zone = '+00:00', sql_mode = 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO,NO_ENGINE_SUBSTITUTION', net_write_timeout = 31536000,
  sql_select_limit = 18446744073709551615, sql_big_selects = 1, autocommit = 1, completion_type = 'NO_CHAIN', sql_safe_updates = 0,
  sql_auto_is_null = 0`

/**
 * The statement timeout variables of MariaDB and MySQL. They are set to 0 (disabled), because a timeout meant for other
 * applications would abort a long query on every retry.
 */
const LIMITS = "'max_statement_time', 'max_execution_time'"

/** The capabilities and limits of the server. */
export interface Capabilities {
  /** The maximum size of a statement. */
  readonly maxBytes: number
  /** Whether columns of long text, bytes and JSON may have a default, as an expression. */
  readonly hasLongDefaults: boolean
  /**
   * The collation for key columns, under which different strings never compare equal. On old servers it still ignores
   * trailing spaces.
   */
  readonly keyCollation: string
  readonly isMariadb: boolean
}

/** Applies the session settings that the connectors rely on, overriding the server's defaults. */
export async function prepareSession(connection: mysql.Connection): Promise<Capabilities> {
  await connection.promise().query(SESSION)
  await preventDirtyReads(connection)
  const limits = await queryRows(connection, `SHOW VARIABLES WHERE variable_name IN (${LIMITS})`)
  for (const [name] of limits) await connection.promise().query(`SET ${String(name)} = 0`)
  const [row = []] = await queryRows(
    connection,
    `SELECT @@max_allowed_packet, VERSION(), (SELECT MIN(collation_name) FROM information_schema.collations
     WHERE collation_name IN ('utf8mb4_0900_bin', 'utf8mb4_nopad_bin'))`,
  )
  const [bytes, version, collation] = row.map((value) => value?.toString())
  const [major = 0, minor = 0, patch = 0] = (version ?? '').split(/[.-]/).map(Number)
  const number = major * 10_000 + minor * 100 + patch
  const isMariadb = /mariadb/i.test(version ?? '')
  return {
    isMariadb,
    maxBytes: Number(bytes),
    hasLongDefaults: number >= (isMariadb ? 100_201 : 80_013),
    keyCollation: collation ?? 'utf8mb4_bin',
  }
}

/**
 * Raises the isolation level if it is READ UNCOMMITTED. Other levels are left alone, because they determine which locks
 * the sink takes and which binlog formats accept its writes.
 */
async function preventDirtyReads(connection: mysql.Connection): Promise<void> {
  const levels = await queryRows(connection, "SHOW VARIABLES LIKE 't%_isolation'")
  if (levels.some(([, level]) => String(level) === 'READ-UNCOMMITTED'))
    await connection.promise().query('SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED')
}

/** Runs a query. The connection is configured to return rows as arrays and values as bytes. */
export async function queryRows(
  connection: mysql.Connection,
  sql: string,
): Promise<readonly (readonly (Buffer | null)[])[]> {
  const [rows] = await connection.promise().query(sql)
  return rows as unknown as readonly (readonly (Buffer | null)[])[]
}
