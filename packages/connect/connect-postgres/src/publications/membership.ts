import type { Client } from 'pg'
import { queryWithTimeout } from '../server/connection.ts'

/**
 * Selects the entries of a publication, except those that were created together with their table. PostgreSQL replaces
 * an entry when the table's row filter or column list changes.
 */
const ENTRIES = `
  SELECT r.oid AS id, prrelid AS "table", age(r.xmin) BETWEEN 0 AND age($2::text::xid) AS "isRecent"
  FROM pg_publication_rel r JOIN pg_publication p ON p.oid = prpubid
  JOIN pg_attribute creation ON attrelid = prrelid AND attnum = -1
  WHERE pubname = $1 AND NOT r.xmin = creation.xmin`

const WITH_ROWS = `SELECT oid AS id FROM pg_class WHERE oid = ANY ($1) AND (relkind = 'p' OR pg_relation_size(oid) > 0)`

/** Notices when a user adds a table to a publication, adds it again, or changes what is published of it. */
export class Membership {
  private readonly publication: string
  private readonly transaction: number | null
  private known: ReadonlySet<number> | null = null

  /** `transaction` is the last transaction at the position where streaming starts. */
  constructor(publication: string, transaction: number | null) {
    this.publication = publication
    this.transaction = transaction && transaction % 2 ** 32
  }

  /** Returns the OIDs of the tables that have rows and have been added since the last call. */
  async added(sql: Client): Promise<ReadonlySet<number>> {
    const { known } = this
    const { rows } = await sql.query<{ id: number; table: number; isRecent: boolean | null }>(
      queryWithTimeout(ENTRIES, [this.publication, this.transaction]),
    )
    const tables = rows
      .filter(({ id, isRecent }) => (known === null ? isRecent : !known.has(id)))
      .map(({ table }) => table)
    const filled = await withRows(sql, tables)
    this.known = new Set(rows.map(({ id }) => id))
    return filled
  }
}

/** Returns the OIDs of the given tables that may have rows. */
export async function withRows(sql: Client, tables: readonly number[]): Promise<ReadonlySet<number>> {
  const rows = tables.length === 0 ? [] : (await sql.query<{ id: number }>(queryWithTimeout(WITH_ROWS, [tables]))).rows
  return new Set(rows.map(({ id }) => id))
}
