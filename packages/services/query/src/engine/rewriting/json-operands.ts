// `->` gives JSON, in which a string keeps its quotes, so it never equals the same text. A JSON number compares as
// users expect. Only the records show which of the two a field is, so JSON that meets another type is checked while the
// statement runs. So is a value that meets binary data, whose hex text such as 0010 would pass for a decimal number.
import { FUNCTIONS } from '../functions.ts'
import type { TopicColumn } from '../messages.ts'

/** The column of one or more topics that a value comes from unchanged. */
export interface Origin extends TopicColumn {
  /** Whether some of its values are binary. */
  readonly isHex: boolean
  /** Whether the statement deals with the undecodable records of these topics itself. */
  readonly isChecked: boolean
}

/** What is known about the type of an operand. */
export interface Operand {
  readonly sql: string
  /** The term's SQL, if it is a literal. A number that SQLite would round is quoted as text. */
  readonly literal?: string | undefined
  /** Whether the value is JSON, also after it has passed through functions and subqueries. Default: never. */
  readonly holdsJson?: HoldsJson
  readonly origin?: Origin | undefined
  readonly parts?: readonly Operand[]
  /** The type of each column, if the term is a subquery. The last one also stands for any further columns. */
  readonly columns?: readonly Omit<Operand, 'sql'>[]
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

/** Returns a value, or one element of a row or subquery. */
export function elementOf(operand: Operand, at: number): Operand {
  const { parts, columns } = operand
  const part = parts?.[at]
  if (part !== undefined) return elementOf(part, 0)
  return columns === undefined ? operand : { sql: '', ...(columns[at] ?? columns.at(-1)) }
}

export function typeOf(operand: Operand, at = 0): HoldsJson {
  return elementOf(operand, at).holdsJson ?? 'never'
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

/** Whether `term` can be a number while the operand that it is compared with is binary. */
function meetsHex(term: Operand, other: Operand, at: number): boolean {
  return elementOf(other, at).origin?.isHex === true && elementOf(term, at).literal?.startsWith("'") !== true
}

/** Returns the SQL of a value or subquery, with a check around each value that may meet another type in `other`. */
export function checkedSql(term: Operand, other: Operand): string {
  const names = Array.from((other.parts ?? [other]).keys(), (at) => `v${at}`)
  if (!names.some((_, at) => meetsOtherType(term, other, at) || meetsHex(term, other, at))) return term.sql
  const check = (sql: string, at: number): string => {
    if (meetsOtherType(term, other, at)) return `${FUNCTIONS.jsonOperand}(${sql})`
    return meetsHex(term, other, at) ? `${FUNCTIONS.besideHex}(${sql})` : sql
  }
  if (term.columns === undefined) return check(term.sql, 0)
  return `(with "the operand"(${names.join()}) as (select * from ${term.sql}) select ${names.map(check).join()} from "the operand")`
}
