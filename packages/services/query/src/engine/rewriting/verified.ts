import { type Call, DECIMAL_TYPE } from './terms.ts'

/**
 * The functions, casts and keywords that `e2e/postgres-queries.test.ts` compares with PostgreSQL. That test fails unless
 * its queries use exactly these. A statement with any other one runs by SQLite's rules, and its result has a note.
 */
export const VERIFIED: ReadonlySet<string> = new Set([
  ...'count sum avg min max row_number rank dense_rank lag lead first_value last_value'.split(' '),
  ...'abs round floor ceil coalesce nullif length replace trim exists json_each like'.split(' '),
  ...'date datetime strftime unixepoch json_extract json_object iif group_concat'.split(' '),
  ...'count sum'.split(' ').map((name) => `${name}(distinct)`),
  ...'text varchar int integer bigint real decimal numeric boolean'.split(' ').map((type) => `cast as ${type}`),
])

/** The keywords of SQLite's clauses that have rules of their own. `Spellings` judges those that compare whole rows. */
export const SPECIAL_CLAUSE = /^(?:recursive|natural)$/

/** With more arguments, these are other functions: `max(a, b)` is no aggregate, and gives null if either is null. */
const MAX_ARGUMENTS: Readonly<Record<string, number>> = { min: 1, max: 1, json_extract: 2, iif: 3 }
const FIRST_MODIFIER: Readonly<Record<string, number>> = { date: 1, datetime: 1, unixepoch: 1, strftime: 2 }
/** Months and years are not listed, because for SQLite a month after 31 January is in March. */
const VERIFIED_MODIFIER = /^'(?:unixepoch|start of (?:day|month|year)|[+-]?\d+ (?:second|minute|hour|day)s?)'$/i

/** The name of a call in `VERIFIED`. A form of a function that is not compared has a name of its own. */
export function constructName({ name, isDistinct, values, rest }: Call): string {
  // SQLite ignores the size of a type, so only that of a decimal is omitted.
  if (name === 'cast') return `cast ${(DECIMAL_TYPE.exec(rest)?.[0] ?? rest).trim().toLowerCase().replace(' ( ', '(')}`
  if (isDistinct) return `${name}(distinct)`
  if (values.length > (MAX_ARGUMENTS[name] ?? Infinity)) return `${name} with ${values.length} arguments`
  const modifier = values.slice(FIRST_MODIFIER[name] ?? Infinity).find(({ sql }) => !VERIFIED_MODIFIER.test(sql))
  return modifier === undefined ? name : `${name} with ${modifier.literal ?? 'a computed modifier'}`
}
