// Rewrites comparisons and arithmetic expressions. The rewritten SQL is always a function call or in parentheses, so it
// can replace the original regardless of operator precedence.
import type { Operator } from '../../comparing/comparison.ts'
import type { ArithmeticOperator } from '../arithmetic.ts'
import { FUNCTIONS } from '../functions.ts'
import type { ColumnFormat } from '../messages.ts'
import { checkedSql, elementOf, type Operand, typeOf } from './json-operands.ts'

/** A rewritten SQL expression, and what is known about it. */
export interface Term extends Operand {
  /** The lowercase column name, if the term is a bare column. */
  readonly column?: string
  /** The name of the bare column as its table spells it. */
  readonly declaredName?: string
  /** Whether the bare column is written with the name of its table. */
  readonly isQualified?: boolean
  /** The elements, if the term is a row such as `(a, b)`. */
  readonly parts?: readonly Term[]
  /** Whether the term has an explicit collation, which overrides our comparison rules. */
  readonly isCollated?: boolean
  /** Whether the term always evaluates to valid JSON or null. */
  readonly isJson?: boolean
  /** Whether the term is the result of `->>`. */
  readonly isField?: boolean
  /** Whether the term always evaluates to text or null. */
  readonly isText?: boolean
  /** Whether the term is the result of `||`. */
  readonly isConcatenation?: boolean
  /**
   * Whether the term may have a fraction, so that its division must keep one. The value alone does not show this,
   * because JSON and SQLite store a whole decimal as an integer.
   */
  readonly isDecimal?: boolean
  readonly format?: TermFormat
  /** The SQL that yields this term as an element of JSON, if SQLite's own conversion could change its digits. */
  readonly json?: string
  /** Whether the term always evaluates to 1, 0 or null. */
  readonly isCondition?: boolean
  /**
   * The SQL that yields this term as text. It is set for JSON fields, because SQLite's own conversion would change some
   * values, such as `true` to 1.
   */
  readonly text?: string
}

/** `mixed` is JSON in some rows and text in others, so that only the term's `json` form tells [1] from "[1]". */
export type TermFormat = ColumnFormat | 'mixed'

/** Thrown to reject an expression that SQLite would evaluate differently from PostgreSQL. */
export class RefusedExpression extends Error {}

const LIST = '"the list"'

/** Whether a term is non-deterministic, and so must not be evaluated twice. */
export function isRandom({ sql }: Term): boolean {
  return /\brandom(?:blob)?\(/.test(sql)
}

export function sortKeySql(term: Term): string {
  return term.isCollated === true ? term.sql : `${FUNCTIONS.sortKey}(${term.literal ?? term.sql})`
}

/** SQLite's limit on the columns of a query. */
const MAX_RESULT_COLUMNS = 2_000

/**
 * Returns the SQL for column `at` of the `distinct` or set operator at `position`, in which equal values are spelled
 * alike. With `form`, it returns that form of the first equal value instead.
 */
export function firstSpellingSql(term: Term, position: number, at: number, form?: string): string {
  if (term.isCollated === true) return form ?? term.sql
  const values = [position * MAX_RESULT_COLUMNS + at, term.sql, ...(form === undefined ? [] : [form])]
  return `${FUNCTIONS.firstSpelling}(${values.join(', ')})`
}

/** Whether a term is a string literal that is not JSON. */
function isPlainText({ literal }: Term): boolean {
  if (literal?.startsWith("'") !== true) return false
  try {
    JSON.parse(literal.slice(1, -1))
    return false
  } catch {
    return true
  }
}

/** Whether an expression that chooses among `results` yields JSON. An example is `coalesce(value->'tags', '[]')`. */
export function givesJson(results: readonly Term[]): boolean {
  const others = results.filter(({ isJson }) => isJson !== true)
  return others.length < results.length && others.every((term) => term.literal !== undefined && !isPlainText(term))
}

/**
 * Rejects comparing JSON with plain text. `value->'status' = 'new'` is never true, because the JSON includes the
 * quotes.
 */
function checkComparable({ isJson }: Term, other: Term): void {
  if (isJson === true && isPlainText(other))
    throw new RefusedExpression(`-> gives JSON, and ${other.sql} is not JSON. Use ->> to compare a field with text.`)
}

/** Prepares an operand for a comparison with `other`. */
export function operandFor(term: Term, other: Term): Term {
  checkComparable(term, other)
  const parts = term.parts?.map((part, at) => operandFor(part, other.parts?.[at] ?? elementOf(other, at)))
  if (parts !== undefined) return { sql: `(${parts.map(({ sql }) => sql).join(', ')})`, parts }
  const sql = checkedSql(term, other)
  return sql === term.sql ? term : { ...term, sql, literal: undefined }
}

/** Returns the SQL for one side of `like` or `glob`. */
export function patternOperand(term: Term, other: Term): string {
  return checkedSql({ sql: asText(term), holdsJson: typeOf(term) }, { ...other, origin: undefined })
}

export function comparisonSql(left: Term, operator: Operator, right: Term): string {
  if (left.parts !== undefined && right.parts !== undefined) return rowComparisonSql(left.parts, operator, right.parts)
  const [a, b] = [operandFor(left, right), operandFor(right, left)]
  if (a.isCollated === true || b.isCollated === true) return `((${a.sql}) ${operator} (${b.sql}))`
  const width = (a.parts ?? b.parts)?.length
  if (width !== undefined) return `(${rowKeys(a, width)} ${operator} ${rowKeys(b, width)})`
  return `${FUNCTIONS[operator]}(${a.literal ?? a.sql}, ${b.literal ?? b.sql})`
}

/** Compares two rows lexicographically. */
function rowComparisonSql(a: readonly Term[], operator: Operator, b: readonly Term[]): string {
  const first = (sign: Operator): string => comparisonSql(a[0] as Term, sign, b[0] as Term)
  if (a.length === 1) return first(operator)
  const rest = rowComparisonSql(a.slice(1), operator, b.slice(1))
  if (operator === '=') return `(${first('=')} and ${rest})`
  if (operator === '!=') return `(${first('!=')} or ${rest})`
  return `(${first(operator.startsWith('<') ? '<' : '>')} or ${first('=')} and ${rest})`
}

/** Converts JSON null to SQL null, because `->` returns the text `null` for a null field. */
export function withSqlNull({ sql, isJson }: Term): string {
  return isJson === true ? `nullif(${sql}, 'null')` : sql
}

/** Returns the SQL for an operand of arithmetic. */
export function numericOperand(term: Term): string {
  return term.origin?.isHex === true ? `${FUNCTIONS.besideHex}(${term.sql} + 0)` : withSqlNull(term)
}

export function hasDecimal(terms: readonly Term[]): boolean {
  return terms.some(({ isDecimal }) => isDecimal === true)
}

export function arithmeticSql(a: Term, operator: ArithmeticOperator, b: Term): string {
  const [left, right] = [numericOperand(a), numericOperand(b)]
  if (operator === '/' && hasDecimal([a, b])) return `${FUNCTIONS.divideDecimals}(${left}, ${right})`
  return `${FUNCTIONS.calculate}(${left}, '${operator}', ${right})`
}

/**
 * Rewrites the `||` operator. A JSON operand is rejected unless the other operand is text, because the user may expect
 * `||` to merge JSON values as it does in PostgreSQL.
 */
export function concatSql(a: Term, b: Term): string {
  const hasText = [a, b].some((term) => term.isConcatenation === true || term.isField === true || isPlainText(term))
  if ((a.isJson === true || b.isJson === true) && !hasText)
    throw new RefusedExpression(
      '|| does not join the JSON that -> gives. Use ->> to join text, or json_patch to merge objects.',
    )
  return `((${asText(a)}) || (${asText(b)}))`
}

export function asNumber(term: Term): string {
  return `${FUNCTIONS.number}(${numericOperand(term)})`
}

/**
 * Wraps a term in a conversion to boolean, because SQLite would treat even the text "true" as false. A term that is
 * already a condition is not wrapped, so that it can still use an index.
 */
export function asCondition(term: Term): string {
  return term.isCondition === true ? term.sql : `${FUNCTIONS.condition}(${withSqlNull(term)})`
}

/** Rewrites the `is` operator, which is like `=` but also true for two nulls. */
export function nullSafeEqualSql(a: Term, b: Term): string {
  if (/^(?:true|false)$/i.test(b.sql)) return `((${asCondition(a)}) is ${b.sql})`
  const native = `((${a.sql}) is (${b.sql}))`
  return /^null$/i.test(b.sql) ? native : `coalesce(${comparisonSql(a, '=', b)}, ${native})`
}

/** Returns the SQL for the key under which a join index stores the term. */
export function joinKeySql({ sql, literal }: Term): string {
  return `${FUNCTIONS.joinKey}(${literal ?? sql})`
}

/** Returns the SQL for a term as text, with exactly its digits. */
export function asText({ sql, text, format, isDecimal, isText, literal }: Term): string {
  if (isText === true) return sql
  const mayBeDouble = format === 'number' || (isDecimal === true && format !== 'json' && literal === undefined)
  return text ?? (mayBeDouble ? `${FUNCTIONS.text}(${sql})` : sql)
}

/** Returns the SQL for a term as an argument of a function that writes JSON. */
export function asJsonElement(term: Term): string {
  return term.json ?? (term.format === 'number' ? `json(${asText(term)})` : term.sql)
}

/**
 * Returns the term for an element of JSON. `value` is the SQL that extracts it as an SQL value, and `json` the SQL that
 * extracts it as JSON. SQLite rounds a long number to a double, so such a number is read from its JSON instead.
 */
export function fieldTerm(value: string, json: string): Term {
  const isDouble = `typeof(${value}) = 'real'`
  const mayBeRounded = `${isDouble} and (length(${json}) > 15 or (${json}) glob '*[eE]*')`
  return {
    sql: `iif(${mayBeRounded}, ${FUNCTIONS.fieldNumber}(${json}), ${value})`,
    json: `iif(${isDouble}, ${json}, ${value})`,
    isDecimal: true,
  }
}

/** Returns the format of an expression that gives one of these values. */
export function formatOfChoice(values: readonly Term[]): TermFormat {
  const computed = new Set(values.flatMap(({ format = 'plain', literal }) => (literal === undefined ? format : [])))
  if (computed.has('mixed') || computed.has('json'))
    return computed.size > 1 || computed.has('mixed') ? 'mixed' : 'json'
  const formats = values.flatMap(({ format = 'plain', literal = '' }) =>
    /^(?:null|-?[\d.]+)$/i.test(literal) ? [] : format,
  )
  return formats.length > 0 && !formats.includes('plain') ? 'number' : 'plain'
}

type KeyOf = (term: Term, at: number) => string

/** Applies `keyOf` to each column of a row or a subquery. */
function rowKeys({ sql, parts }: Term, width: number, keyOf: KeyOf = sortKeySql): string {
  if (parts !== undefined) return `(${parts.map(keyOf).join()})`
  const names = Array.from({ length: width }, (_, at) => `v${at}`)
  const keys = names.map((name, at) => keyOf({ sql: name }, at))
  return `(with ${LIST}(${names.join()}) as (select * from ${sql}) select ${keys.join()} from ${LIST})`
}

/** An `in` list up to this length becomes a chain of comparisons. A longer list uses SQLite's lookup. */
const MAX_COMPARED = 8

export function inList(term: Term, list: readonly Term[]): string {
  const [first, second] = list
  if (first === undefined) return '0'
  for (const item of list) checkComparable(term, item)
  if (first.columns !== undefined && second === undefined) return inSubquery(term, first)
  if (isRandom(term)) return `((${term.sql}) in (${list.map(({ sql }) => sql).join(', ')}))`
  if (list.length > MAX_COMPARED && list.every(({ literal }) => literal !== undefined))
    return inQuery(operandFor(term, first), `values ${list.map((item) => `(${operandFor(item, term).sql})`).join()}`)
  return `(${list.map((item) => comparisonSql(term, '=', item)).join(' or ')})`
}

export function inSubquery(term: Term, query: Term): string {
  return inQuery(operandFor(term, query), `select * from ${operandFor(query, term).sql}`)
}

function inQuery(term: Term, query: string): string {
  if (term.isCollated === true || isRandom(term)) return `((${term.sql}) in (${query}))`
  const width = term.parts?.length
  if (width !== undefined) return rowInQuery(term, width, query)
  const { sortKey, crossKey } = FUNCTIONS
  const among = (key: string): string => `in (with ${LIST}(v) as (${query}) select ${key} from ${LIST})`
  const value = term.literal ?? term.sql
  return `(${sortKey}(${value}) ${among(`${sortKey}(v)`)} or ${crossKey}(${value}, 1) ${among(`${crossKey}(v, 0)`)})`
}

const MAX_COLUMNS = 5

/**
 * Rewrites `(a, b) in (select …)`. Each column can match by `sortKey`, or by `crossKey` if text is compared with a
 * number. Trying both keys for n columns takes 2^n lookups. So a single lookup by `joinKey`, which is the same for all
 * equal values, first rules out rows that cannot match.
 */
function rowInQuery(row: Term, width: number, query: string): string {
  const among = (left: KeyOf, right = left): string =>
    `${rowKeys(row, width, left)} in ${rowKeys({ sql: `(${query})` }, width, right)}`
  if (row.parts?.some(({ isCollated }) => isCollated === true) === true) return `(${among(sortKeySql)})`
  if (width > MAX_COLUMNS)
    throw new RefusedExpression(`A row before "in" has more than ${MAX_COLUMNS} columns. Use "exists" instead.`)
  const keys =
    (crossed: number, side: number): KeyOf =>
    (term, at) =>
      (crossed >> at) % 2 === 0 ? sortKeySql(term) : `${FUNCTIONS.crossKey}(${term.literal ?? term.sql}, ${side})`
  const others = Array.from({ length: 2 ** width - 1 }, (_, at) => among(keys(at + 1, 1), keys(at + 1, 0)))
  return `(${among(sortKeySql)} or ${among(joinKeySql)} and (${others.join(' or ')}))`
}

/** The `json_valid` flags that accept RFC 8259 JSON and SQLite's binary JSON. */
const JSON_FORMS = 5

/**
 * Guards a column that is used as JSON, so that a non-JSON value is reported with its text, and can be skipped.
 * Expressions other than columns are not guarded.
 */
export function onlyJson({ sql, column, origin }: Term): string {
  if (column === undefined) return sql
  const isRecord = origin?.column === 'key' || origin?.column === 'value'
  const otherwise = isRecord && origin.isChecked ? 'null' : `${FUNCTIONS.notJson}(${sql}, ${Number(isRecord)})`
  return `iif(json_valid(${sql}, ${JSON_FORMS}), ${sql}, ${otherwise})`
}

export function quoteIdentifier(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}
