// `->` gives JSON, in which a string keeps its quotes, so it never equals the same text. A JSON number compares as
// users expect. Only the records show which of the two a field is, so JSON that meets another type is checked while the
// statement runs.
import { FUNCTIONS } from '../functions.ts'

/** What is known about the type of an operand. */
export interface Operand {
  readonly sql: string
  /** The term's SQL, if it is a literal. A number that SQLite would round is quoted as text. */
  readonly literal?: string
  /** Whether the value is JSON, also after it has passed through functions and subqueries. Default: never. */
  readonly holdsJson?: HoldsJson
  readonly parts?: readonly Operand[]
  /** The type of each column, if the term is a subquery. The last one also stands for any further columns. */
  readonly columns?: readonly HoldsJson[]
}

export type HoldsJson = 'always' | 'sometimes' | 'never'

/** The unverified construct that is reported where the values cannot be checked. */
export const MIXED_JSON = 'JSON from -> beside another type (its strings keep their quotes, so use ->>)'

const JSON_LITERAL = /^(?:'["[{]|'null'$|null$)/i
const KEEPS_QUOTES = /^(?:coalesce|ifnull|nullif|iif|if|min|max|lag|lead|\w+_value|cast|lower|upper|[lr]?trim|replace)$/

/** Returns the type of a value that has one of these types. */
export function commonType(types: readonly HoldsJson[]): HoldsJson {
  return new Set(types).size > 1 ? 'sometimes' : (types[0] ?? 'never')
}

/** Returns the type of a value, or of one element of a row or subquery. */
export function typeOf({ holdsJson = 'never', parts, columns }: Operand, at = 0): HoldsJson {
  const part = parts?.[at]
  return part === undefined ? (columns?.[at] ?? columns?.at(-1) ?? holdsJson) : typeOf(part)
}

/** Returns the type of an expression that gives one of these values. */
export function typeOfChoice(values: readonly Operand[]): HoldsJson {
  return commonType(
    values
      .filter(({ literal = '' }) => !JSON_LITERAL.test(literal) && !/^\d/.test(literal))
      .map((value) => typeOf(value)),
  )
}

export function typeOfCall(name: string, values: readonly Operand[]): HoldsJson {
  if (name === 'json' || name === 'json_quote') return 'always'
  return KEEPS_QUOTES.test(name) ? typeOfChoice(values) : 'never'
}

/** Whether `term` can be JSON while the operand that it is compared with is not. */
export function meetsOtherType(term: Operand, other: Operand, at = 0): boolean {
  const { literal = '' } = other.parts?.[at] ?? other
  return typeOf(term, at) !== 'never' && typeOf(other, at) !== 'always' && !JSON_LITERAL.test(literal)
}

/** Returns the SQL of a value or subquery, with a check around each JSON value that meets another type in `other`. */
export function checkedSql(term: Operand, other: Operand): string {
  const names = Array.from((other.parts ?? [other]).keys(), (at) => `v${at}`)
  if (!names.some((_, at) => meetsOtherType(term, other, at))) return term.sql
  const check = (sql: string, at: number): string =>
    meetsOtherType(term, other, at) ? `${FUNCTIONS.jsonOperand}(${sql})` : sql
  if (term.columns === undefined) return check(term.sql, 0)
  return `(with "the operand"(${names.join()}) as (select * from ${term.sql}) select ${names.map(check).join()} from "the operand")`
}
