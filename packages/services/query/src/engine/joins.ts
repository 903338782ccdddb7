import { DatabaseSync } from 'node:sqlite'
import { tokenize } from '../tokens.ts'
import { addFunctions } from './functions.ts'
import { createTableSql, type ShownNames } from './messages.ts'
import type { Lookup } from './rewriting/lookups.ts'
import { type RewriteResult, rewriteStatement } from './rewriting/statement.ts'
import { quoteIdentifier } from './rewriting/terms.ts'

/** An index of a topic, on the keys of one or more lookups. */
interface Index {
  readonly name: string
  readonly sql: string
  readonly lookups: readonly Lookup[]
}

/**
 * Rewrites a statement so that its joins and subqueries look up rows instead of comparing all pairs of records, and
 * returns the statements that create the indexes for that. It offers SQLite every possible lookup in an empty database,
 * where indexes cost nothing, and keeps those that the query plan uses.
 */
export function rewriteWithIndexes(
  sql: string,
  options: { readonly topics: readonly string[]; readonly names?: ShownNames },
): RewriteResult & { readonly indexes: readonly string[] } {
  const rewrite = (lookups: readonly Lookup[]): RewriteResult => rewriteStatement(sql, { ...options, lookups })
  const plain = rewrite([])
  if (plain.lookups.length === 0) return { ...plain, indexes: [] }
  using db = new DatabaseSync(':memory:')
  addFunctions(db, () => {})
  for (const topic of options.topics) db.exec(createTableSql(quoteIdentifier(topic)))
  // SQLite refuses an index on `current_date`, and a subquery around the recursive table of a recursive query.
  const indexes = possibleIndexes(plain.lookups).filter((index) => isAccepted(() => db.exec(index.sql)))
  const columns = plain.lookups.filter(
    (lookup) => lookup.topic === null && isAccepted(() => db.prepare(rewrite([lookup]).sql)),
  )
  const offered = rewrite([...columns, ...indexes.flatMap(({ lookups }) => lookups)])
  const plan = db.prepare(`explain query plan ${offered.sql}`).all()
  const isSearched = (text: string): boolean =>
    plan.some(({ detail }) => String(detail).startsWith('SEARCH') && String(detail).includes(text))
  const used = indexes.filter(({ name }) => isSearched(`${name} (`))
  const lookups = [...columns.filter(({ name }) => isSearched(`${name}=?`)), ...used.flatMap((index) => index.lookups)]
  return { ...rewrite(lookups), indexes: used.map((index) => index.sql) }
}

/** Creates the indexes of `rewriteWithIndexes`. Without one, the statement gives the same result more slowly. */
export function createIndexes(db: DatabaseSync, indexes: readonly string[]): void {
  for (const sql of indexes)
    try {
      db.exec(sql)
    } catch (error) {
      // SQLite notices only at a row that a date function depends on the current time or the time zone.
      if (!(error as Error).message.startsWith('non-deterministic')) throw error
    }
}

/** Returns an index for each lookup in a topic, and one for all keys of a join that has several. */
function possibleIndexes(all: readonly Lookup[]): readonly Index[] {
  const inTopics = all.filter(({ topic }) => topic !== null)
  const joins = [...Map.groupBy(inTopics, ({ join }) => join).values()].filter((lookups) => lookups.length > 1)
  const definitions = [...inTopics.map((lookup) => [lookup]), ...joins].flatMap((lookups) => {
    const keys = lookups.map(({ keySql }) => withoutAliases(keySql))
    const on = `${quoteIdentifier(lookups[0]?.topic ?? '')} (${keys.join()})`
    return lookups.map((lookup) => ({ on, lookup }))
  })
  // The two sides of a self-join can share an index.
  return Array.from(
    Map.groupBy(definitions, ({ on }) => on),
    ([on, users], at) => {
      const name = `join keys ${at}`
      return {
        name,
        sql: `create index if not exists ${quoteIdentifier(name)} on ${on}`,
        lookups: users.map(({ lookup }) => lookup),
      }
    },
  )
}

/** Removes the table names before columns, which an index does not allow. */
function withoutAliases(sql: string): string {
  const tokens = tokenize(sql)
  const isDot = (at: number): boolean => tokens[at]?.kind === 'sign' && tokens[at].text === '.'
  return tokens.flatMap(({ at, end }, index) => (isDot(index) || isDot(index + 1) ? [] : sql.slice(at, end))).join(' ')
}

function isAccepted(compile: () => unknown): boolean {
  try {
    compile()
    return true
  } catch {
    return false
  }
}
