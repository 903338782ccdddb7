import type { Client } from 'pg'
import { parseLsn } from '../replication/position.ts'
import { queryWithTimeout } from '../server/connection.ts'
import { IDENTITY_INDEX } from './replica-identity.ts'

/** A table's current key in the catalog. */
export interface CatalogKey {
  readonly columns: readonly string[]
  /** The transaction that created the key, or null if that was long ago. */
  readonly since: number | null
  readonly isDeferrable: boolean
}

/**
 * Selects each table's key. In order of preference: the primary key, the replica identity index, or another unique
 * index on NOT NULL columns.
 */
const KEYS = `
  SELECT DISTINCT ON (indrelid) indrelid AS id, columns, since, "isDeferrable" FROM (
    SELECT indrelid, indexrelid, indisprimary, indisreplident, array_agg(attname::text ORDER BY place) AS columns,
      min(CASE WHEN age(pg_index.xmin) < 2^30 THEN pg_index.xmin::text::bigint END)::float AS since,
      NOT bool_and(indimmediate) AS "isDeferrable"
    FROM pg_index, unnest(indkey::smallint[]) WITH ORDINALITY AS part (number, place), pg_attribute
    WHERE indrelid = ANY ($1) AND attrelid = indrelid AND attnum = number AND place <= indnkeyatts
      AND indisunique AND indisvalid AND indexprs IS NULL AND indpred IS NULL
    GROUP BY indrelid, indexrelid, indisprimary, indisreplident
    HAVING bool_and(attnotnull)) AS keys
  ORDER BY indrelid, indisprimary DESC, indisreplident DESC, indexrelid`

export async function readKeys(sql: Client, tables: readonly number[]): Promise<ReadonlyMap<number, CatalogKey>> {
  const { rows } = await sql.query<CatalogKey & { readonly id: number }>(KEYS, [tables])
  return new Map(rows.map(({ id, ...key }) => [id, key]))
}

/** Selects the columns of each table's record key. Unlike in `KEYS`, a replica identity index comes first. */
const NUMBERS = `
  SELECT id, coalesce((SELECT array_to_string((indkey::smallint[])[:indnkeyatts - 1], ' ') FROM pg_index
    WHERE indrelid = id AND indisunique AND indisvalid AND indexprs IS NULL AND indpred IS NULL
      AND NOT EXISTS (SELECT FROM pg_attribute
        WHERE attrelid = id AND attnum = ANY ((indkey::smallint[])[:indnkeyatts - 1]) AND NOT attnotnull)
    ORDER BY indisreplident DESC, indisprimary DESC, indexrelid LIMIT 1), '') AS numbers
  FROM unnest($1::oid[]) AS id`

/** Returns the column numbers of the keys, which survive renames. The usual key, the first column, is left out. */
export async function keyNumbers(sql: Client, tables: readonly number[]): Promise<Readonly<Record<number, string>>> {
  const { rows } = await sql.query<{ id: number; numbers: string }>(queryWithTimeout(NUMBERS, [tables]))
  return Object.fromEntries(rows.filter(({ numbers }) => numbers !== '1').map(({ id, numbers }) => [id, numbers]))
}

type Keys = Readonly<Record<string, readonly string[]>>

/**
 * Remembers a table's key columns when Relation messages do not identify them, as with `REPLICA IDENTITY FULL`. The
 * keys are stored in offsets, because the catalog forgets a key once it is changed or its table is dropped.
 */
export class StoredKeys {
  /** The serialized keys for the offset, or null if there are none. */
  text: string | null
  private readonly keys: Map<number, readonly string[]>
  /** Tables that were dropped before this LSN. */
  private gone: { readonly ids: readonly number[]; readonly lsn: number } | null = null

  constructor(text: string | null) {
    this.text = text
    const keys = Object.entries(JSON.parse(text ?? '{}') as Keys)
    this.keys = new Map(keys.map(([id, columns]) => [Number(id), columns]))
  }

  get(id: number): readonly string[] | undefined {
    return this.keys.get(id)
  }

  set(id: number, columns: readonly string[]): void {
    if (String(this.keys.get(id) ?? []) === String(columns)) return
    if (columns.length > 0) this.keys.set(id, columns)
    else this.keys.delete(id)
    this.write()
  }

  /** Adds the keys of tables that are not known yet. */
  async add(sql: Client, tables: readonly number[]): Promise<void> {
    const { rows } = await sql.query<{ id: number }>(
      `SELECT oid AS id FROM pg_class WHERE oid = ANY ($1) AND NOT ${IDENTITY_INDEX('pg_class')}`,
      [tables.filter((id) => !this.keys.has(id))],
    )
    const ids = rows.map(({ id }) => id)
    for (const [id, { columns }] of await readKeys(sql, ids)) this.keys.set(id, columns)
    if (ids.length > 0) this.write()
  }

  /** Finds the tables that were dropped. Their keys are kept until their last changes have been streamed. */
  async findGone(sql: Client): Promise<void> {
    const { rows } = await sql.query<{ ids: readonly string[] | null; lsn: string }>(
      `SELECT (SELECT array_agg(id::text) FROM unnest($1::oid[]) AS id WHERE NOT EXISTS (SELECT 1 FROM pg_class WHERE oid = id)) AS ids,
         (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END)::text AS lsn`,
      [[...this.keys.keys()]],
    )
    const [row] = rows
    this.gone = row?.ids ? { ids: row.ids.map(Number), lsn: parseLsn(row.lsn) } : null
  }

  /** Called when streaming reaches an LSN. Forgets the keys of tables that were dropped before it. */
  advanceTo(lsn: number): void {
    if (this.gone === null || lsn <= this.gone.lsn) return
    for (const id of this.gone.ids) this.keys.delete(id)
    this.gone = null
    this.write()
  }

  private write(): void {
    this.text = this.keys.size === 0 ? null : JSON.stringify(Object.fromEntries(this.keys))
  }
}
