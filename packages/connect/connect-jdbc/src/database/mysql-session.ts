import type mysql from 'mysql2'

/** Rejects values that do not fit, as other databases do, stores a zero in an auto-increment column as it is, returns all rows, and leaves no transaction open. */
const SESSION = `SET time_zone = '+00:00', sql_mode = 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO,NO_ENGINE_SUBSTITUTION', net_write_timeout = 31536000,
  sql_select_limit = 18446744073709551615, sql_big_selects = 1, autocommit = 1, completion_type = 'NO_CHAIN', sql_safe_updates = 0,
  sql_auto_is_null = 0`

/** Statement timeouts meant for other applications would abort long queries on every retry. MySQL has one, MariaDB the other; 0 disables them. */
const LIMITS = "'max_statement_time', 'max_execution_time'"

/** The capabilities and limits of the server. */
export interface Capabilities {
  /** The maximum size of a statement. */
  readonly maxBytes: number
  /** Whether columns of long text, bytes and JSON may have a default, as an expression. */
  readonly hasLongDefaults: boolean
  /** A collation for keys that distinguishes all strings, even by trailing spaces. Old servers have none for the latter. */
  readonly keyCollation: string
  readonly isMariadb: boolean
}

/** Sets what the connectors rely on, whatever the defaults of the server are. */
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

/** Other isolation levels stay: they decide which locks a sink takes, and which binlog formats accept its writes. */
async function preventDirtyReads(connection: mysql.Connection): Promise<void> {
  const levels = await queryRows(connection, "SHOW VARIABLES LIKE 't%_isolation'")
  if (levels.some(([, level]) => String(level) === 'READ-UNCOMMITTED'))
    await connection.promise().query('SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED')
}

/** With the options of the connection, rows are arrays and values come as bytes. */
export async function queryRows(
  connection: mysql.Connection,
  sql: string,
): Promise<readonly (readonly (Buffer | null)[])[]> {
  const [rows] = await connection.promise().query(sql)
  return rows as unknown as readonly (readonly (Buffer | null)[])[]
}
