import { DatabaseSync } from 'node:sqlite'
import { tokenize } from '../tokens.ts'
import { addFunctions } from './functions.ts'
import { createTableSql } from './messages.ts'
import type { Lookup } from './rewriting/lookups.ts'
import { type RewriteOptions, type RewriteResult, rewriteStatement } from './rewriting/statement.ts'
import type { StoredQuery } from './rewriting/tables.ts'
import { isRandom, quoteIdentifier } from './rewriting/terms.ts'

/** An index of a topic or a stored subquery, on the keys of one or more lookups. */
interface Index {
  readonly name: string
  readonly sql: string
  readonly lookups: readonly Lookup[]
}

/**
 * Rewrites a statement so that its joins and subqueries look up rows instead of comparing all pairs of records, and
 * returns the statements that create the indexes and tables for that. It offers SQLite every possible lookup in an
 * empty database, where indexes cost nothing, and keeps those that the query plan uses.
 */
export function rewriteWithIndexes(
  sql: string,
  options: Omit<RewriteOptions, 'lookups'> & { readonly topics: readonly string[] },
): RewriteResult & { readonly indexes: readonly string[] } {
  const rewrite = (lookups: readonly Lookup[]): RewriteResult => rewriteStatement(sql, { ...options, lookups })
  const plain = rewrite([])
  if (plain.lookups.length === 0) return { ...plain, indexes: [] }
  using db = new DatabaseSync(':memory:')
  addFunctions(db, () => {})
  for (const topic of options.topics) db.exec(createTableSql(quoteIdentifier(topic)))
  // A subquery cannot be stored if it is correlated or random, or is the recursive table of a recursive query.
  const possible = plain.lookups.filter(({ isSubquery }) => !isSubquery)
  const ofSubqueries = plain.lookups.filter(({ isSubquery }) => isSubquery)
  for (const lookups of Map.groupBy(ofSubqueries, ({ source }) => source).values()) {
    const { stored } = rewrite([...possible, ...lookups])
    if (!stored.some(isRandom) && isAccepted(() => tentatively(db, () => createTables(db, stored))))
      possible.push(...lookups)
  }
  const used = tentatively(db, () => {
    const offered = rewrite(possible)
    createTables(db, offered.stored)
    // SQLite refuses an index on `current_date`.
    const indexes = possibleIndexes(possible).filter((index) => isAccepted(() => db.exec(index.sql)))
    const steps = [...offered.stored, offered]
      .flatMap((part) => db.prepare(`explain query plan ${part.sql}`).all())
      .map(({ detail }) => String(detail))
    return indexes.filter(({ name }) => steps.some((step) => step.startsWith('SEARCH') && step.includes(`${name} (`)))
  })
  const result = rewrite(used.flatMap((index) => index.lookups))
  const indexesOf = (isWanted: (lookup: Lookup) => boolean): readonly string[] =>
    used.filter(({ lookups }) => lookups.some(isWanted)).map((index) => index.sql)
  const definitions = createTables(db, result.stored)
  const tables = result.stored.flatMap(({ table, sql: rows }, at) => [
    `${definitions[at]}; insert into ${quoteIdentifier(table)} ${rows}`,
    ...indexesOf((lookup) => lookup.table === table),
  ])
  return { ...result, indexes: [...indexesOf(({ isSubquery }) => !isSubquery), ...tables] }
}

/** Creates the empty tables for subqueries, and returns their SQL. Columns without a type convert nothing. */
function createTables(db: DatabaseSync, stored: readonly StoredQuery[]): readonly string[] {
  return stored.map(({ table, sql }) => {
    const columns = db
      .prepare(sql)
      .columns()
      .map(({ name }) => quoteIdentifier(name))
    const definition = `drop table if exists ${quoteIdentifier(table)}; create table ${quoteIdentifier(table)} (${columns.join()})`
    db.exec(definition)
    return definition
  })
}

/** Undoes the changes of `change`, and returns its result. */
function tentatively<T>(db: DatabaseSync, change: () => T): T {
  db.exec('begin')
  try {
    return change()
  } finally {
    db.exec('rollback')
  }
}

/** Creates the indexes and tables of `rewriteWithIndexes`. A missing index only slows the statement. */
export function createIndexes(db: DatabaseSync, indexes: readonly string[]): void {
  for (const sql of indexes)
    try {
      db.exec(sql)
    } catch (error) {
      // SQLite notices only at a row that a date function depends on the current time or the time zone.
      if (!(error as Error).message.startsWith('non-deterministic')) throw error
    }
}

/** Returns an index for each lookup, and one for all keys of a join that has several. */
function possibleIndexes(all: readonly Lookup[]): readonly Index[] {
  const joins = [...Map.groupBy(all, ({ join }) => join).values()].filter((lookups) => lookups.length > 1)
  const definitions = [...all.map((lookup) => [lookup]), ...joins].flatMap((lookups) => {
    const keys = lookups.map(({ keySql }) => withoutAliases(keySql))
    const on = `${quoteIdentifier(lookups[0]?.table ?? '')} (${keys.join()})`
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
