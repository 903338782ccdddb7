import { type Call, DECIMAL_TYPE } from './calls.ts'

/**
 * The functions, casts and keywords that `e2e/postgres-queries.test.ts` checks against PostgreSQL. That test fails if
 * this list differs from what it covers. Any other construct follows SQLite's rules, and adds a note to the result.
 */
export const VERIFIED: ReadonlySet<string> = new Set([
  ...'count sum avg min max row_number rank dense_rank lag lead first_value last_value'.split(' '),
  ...'abs round floor ceil coalesce nullif length replace trim exists json_each like'.split(' '),
  ...'date datetime strftime unixepoch json_extract json_object iif group_concat'.split(' '),
  ...'count sum'.split(' ').map((name) => `${name}(distinct)`),
  ...'text varchar int integer bigint real decimal numeric boolean'.split(' ').map((type) => `cast as ${type}`),
])

/**
 * The maximum number of arguments with which each function is verified against PostgreSQL. With more arguments the
 * behavior changes. For example, `max(a, b)` is not an aggregate, and returns null if either argument is null.
 */
const MAX_ARGUMENTS: Readonly<Record<string, number>> = { min: 1, max: 1, json_extract: 2, iif: 3 }
const FIRST_MODIFIER: Readonly<Record<string, number>> = { date: 1, datetime: 1, unixepoch: 1, strftime: 2 }
/**
 * The verified date modifiers. Adding months or years is excluded, because in SQLite 31 January plus a month is in
 * March.
 */
const VERIFIED_MODIFIER = /^'(?:unixepoch|start of (?:day|month|year)|[+-]?\d+ (?:second|minute|hour|day)s?)'$/i

/**
 * Returns the name under which a call is looked up in `VERIFIED`. Unverified forms of a function get distinct names.
 */
export function constructName({ name, isDistinct, values, rest }: Call): string {
  // Keep the size of a type such as `varchar(5)` in the name, so that the cast does not count as verified: SQLite
  // ignores the size. Decimal types are the exception.
  if (name === 'cast') return `cast ${(DECIMAL_TYPE.exec(rest)?.[0] ?? rest).trim().toLowerCase().replace(' ( ', '(')}`
  if (isDistinct) return `${name}(distinct)`
  if (values.length > (MAX_ARGUMENTS[name] ?? Infinity)) return `${name} with ${values.length} arguments`
  const modifier = values.slice(FIRST_MODIFIER[name] ?? Infinity).find(({ sql }) => !VERIFIED_MODIFIER.test(sql))
  return modifier === undefined ? name : `${name} with ${modifier.literal ?? 'a computed modifier'}`
}
