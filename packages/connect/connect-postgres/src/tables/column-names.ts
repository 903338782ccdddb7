import type { Client } from 'pg'
import { queryWithTimeout } from '../server/connection.ts'

// A column that is dropped and added again loses its values, while the topic keeps them under the same name. A renamed
// column has values that the topic has under another name. The catalog forgets former names, so offsets store a short
// hash of each name, in column order.

/** The hashes of each table's column names, by OID. */
export type ColumnNames = Readonly<Record<number, string>>

const DROPPED = '---'
const HASH = (name: string): string => `lpad(to_hex(hashtext(${name}::text) & 4095), 3, '0')`

const CURRENT = `
  SELECT attrelid AS id,
    string_agg(CASE WHEN attisdropped THEN '${DROPPED}' ELSE ${HASH('attname')} END, '' ORDER BY attnum) AS hashes
  FROM pg_attribute WHERE attrelid = ANY ($1) AND attnum > 0 GROUP BY 1 ORDER BY 1`

/** Assigns the names `$2` to the columns that were not dropped yet in the transaction `$3`. */
const LOGGED = `
  SELECT string_agg(coalesce(CASE WHEN existed THEN ${HASH('($2::text[])[place]')} END, '${DROPPED}'), '' ORDER BY attnum) AS hashes
  FROM (SELECT attnum, existed, count(*) FILTER (WHERE existed) OVER (ORDER BY attnum) AS place
    FROM (SELECT attnum, CASE WHEN attisdropped THEN age(xmin) BETWEEN 0 AND age($3::text::xid) - 1
      ELSE attgenerated = '' OR attname = ANY ($2::text[]) END AS existed
      FROM pg_attribute WHERE attrelid = $1 AND attnum > 0) a) numbered`

export async function currentNames(sql: Client, ids: readonly number[]): Promise<ColumnNames> {
  const { rows } = await sql.query<{ id: number; hashes: string }>(queryWithTimeout(CURRENT, [ids]))
  return Object.fromEntries(rows.map(({ id, hashes }) => [id, hashes]))
}

/** Returns the hashes of the columns as a Relation message names them. A catalog search may never see those. */
export async function loggedNames(
  sql: Client,
  { id, columns }: { readonly id: number; readonly columns: readonly { readonly name: string }[] },
  transaction: number,
): Promise<string> {
  const values = [id, columns.map(({ name }) => name), transaction]
  return (await sql.query<{ hashes: string | null }>(queryWithTimeout(LOGGED, values))).rows[0]?.hashes ?? ''
}

export function countColumns(hashes: string): number {
  return hashes.length / DROPPED.length
}

/** Fills the places for which `hashes` has no name from `others`. */
export function withNames(hashes: string, others: string): string {
  const known = split(others)
  return split(hashes)
    .map((hash, at) => (hash === DROPPED ? (known[at] ?? hash) : hash))
    .join('')
}

/**
 * Returns the number of the last column that has newly taken the name of a dropped column, or 0. `seen` has the names
 * of the last search, and `logged` those that the stream has shown since.
 */
export function findReused(now: string, { seen, logged }: { readonly seen: string; readonly logged: string }): number {
  if (now === seen) return 0
  const [before, after] = [split(seen), split(now)]
  const dropped = [seen, logged].flatMap((names) => split(names).filter((_, at) => after[at] === DROPPED))
  return after.findLastIndex((hash, at) => hash !== DROPPED && hash !== before[at] && dropped.includes(hash)) + 1
}

/** Returns what the renames between two versions do to a topic. `key` lists the numbers of the key columns. */
export function renameEffect(one: string, other: string, key = '1'): 'rekeyed' | 'altered' | null {
  const names = split(other)
  const renamed = split(one).flatMap((hash, at) =>
    hash === DROPPED || [hash, DROPPED].includes(names[at] ?? hash) ? [] : String(at + 1),
  )
  if (renamed.length === 0) return null
  return key.split(' ').some((number) => renamed.includes(number)) ? 'rekeyed' : 'altered'
}

function split(hashes: string): readonly string[] {
  return hashes.match(/.{3}/g) ?? []
}
