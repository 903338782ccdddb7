import { type Client, DatabaseError, type QueryConfig } from 'pg'
import { queryWithTimeout } from '../server/connection.ts'
import { isMissing, LostConnection } from '../server/errors.ts'
import { IDLE_TIMEOUT, unlessLocked } from '../server/locks.ts'
import { qualifiedName, type PublishedTable } from './published-tables.ts'

/** A table and the name that it had when the catalog was read. */
export type TableRef = Pick<PublishedTable, 'id' | 'path'>

/** Thrown if a table was renamed or dropped after the catalog was read. The next attempt rereads the catalog. */
export class StaleTableName extends LostConnection {
  constructor(detail: string, options?: ErrorOptions) {
    super(`A table was renamed or dropped while the connector was preparing it: ${detail}.`, options)
  }
}

/** A transaction locks each table that it alters, and all sessions share the server's limited lock table. */
const TABLES_PER_TRANSACTION = 100

export function inBatches<Table>(tables: readonly Table[]): readonly (readonly Table[])[] {
  return Object.values(Object.groupBy(tables, (_, at) => Math.floor(at / TABLES_PER_TRANSACTION))) as Table[][]
}

/**
 * Runs DDL in a transaction of its own. If a table is locked, rejects with a retriable error instead of waiting,
 * because other sessions would queue behind the statement.
 */
export async function commitTableDdl(sql: Client, tables: readonly TableRef[], statement: string): Promise<void> {
  const isDone = await unlessLocked(sql, async () => {
    await sql.query(queryWithTimeout(IDLE_TIMEOUT))
    await runTableDdl(sql, tables, statement)
    return true
  })
  if (isDone === null) throw new LostConnection(`Another session holds a lock that blocks ${statement.slice(0, 200)}.`)
}

/**
 * Runs DDL on `tables` in the caller's transaction. If this function rejects, the caller must not commit.
 *
 * DDL refers to tables by name, and a schema rename can redirect a name despite any lock. So the names are checked
 * against the OIDs afterwards. Rejects with {@link StaleTableName} if a name referred to another table, or to no table.
 */
export async function runTableDdl(
  sql: Client,
  tables: readonly TableRef[],
  statement: string | QueryConfig,
): Promise<void> {
  await sql.query(queryWithTimeout('SAVEPOINT table_ddl'))
  try {
    await sql.query(statement)
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error
    // Do not rely on `checkNames` here, because the table may already have been renamed back.
    if (isMissing(error)) throw new StaleTableName(error.message, { cause: error })
    await sql.query(queryWithTimeout('ROLLBACK TO SAVEPOINT table_ddl'))
    await checkNames(sql, tables)
    throw error
  }
  await checkNames(sql, tables)
}

async function checkNames(sql: Client, tables: readonly TableRef[]): Promise<void> {
  const text =
    'SELECT name FROM unnest($1::text[], $2::oid[]) AS t (name, id) WHERE to_regclass(name)::oid IS DISTINCT FROM id LIMIT 1'
  const { rows } = await sql.query<{ name: string }>(
    queryWithTimeout(text, [tables.map(qualifiedName), tables.map(({ id }) => id)]),
  )
  if (rows[0] !== undefined) throw new StaleTableName(`${rows[0].name} no longer names it`)
}
