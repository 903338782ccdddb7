import type { DatabaseSync } from 'node:sqlite'
import {
  comparison,
  isLike,
  keyBesideNumber,
  type OnWarning,
  type Operator,
  type Scalar,
  quoteForMessage,
  sortKey,
} from '../comparing/comparison.ts'
import { heldNumber } from '../comparing/numbers.ts'
import { parseTime, timeKey } from '../comparing/times.ts'
import {
  applyExactly,
  type ArithmeticOperator,
  calculate,
  decimalText,
  divideDecimals,
  roundDecimal,
  Sum,
  toInteger,
  toNumber,
} from './arithmetic.ts'
import { quoteLongNumbers } from './long-numbers.ts'
import type { SqlValue } from './messages.ts'
import { Spellings } from './spellings.ts'

/** The names of the SQL functions that replace comparisons and arithmetic in a rewritten statement. */
export const FUNCTIONS = {
  '=': 'millrace_equal',
  '!=': 'millrace_unequal',
  '<': 'millrace_less',
  '<=': 'millrace_at_most',
  '>': 'millrace_greater',
  '>=': 'millrace_at_least',
  sortKey: 'millrace_sort_key',
  crossKey: 'millrace_cross_key',
  joinKey: 'millrace_join_key',
  firstSpelling: 'millrace_first_spelling',
  text: 'millrace_text',
  fieldNumber: 'millrace_field_number',
  quoteLongNumbers: 'millrace_quote_long_numbers',
  fieldText: 'millrace_field_text',
  jsonOperand: 'millrace_json_operand',
  besideHex: 'millrace_beside_hex',
  notJson: 'millrace_not_json',
  condition: 'millrace_condition',
  time: 'millrace_time',
  invalidTime: 'millrace_invalid_time',
  outOfDomain: 'millrace_out_of_domain',
  number: 'millrace_number',
  integer: 'millrace_integer',
  calculate: 'millrace_calculate',
  divideDecimals: 'millrace_divide_decimals',
  round: 'millrace_round',
  frameKey: 'millrace_frame_key',
  ranked: 'millrace_ranked',
  unranked: 'millrace_unranked',
} as const

const COMPARISONS: readonly Operator[] = ['=', '!=', '<', '<=', '>', '>=']

type AddFunction = (name: string, compute: (...values: SqlValue[]) => SqlValue) => void

/**
 * Runs a statement, and throws what one of our functions has thrown. Node loses that error if the statement has an
 * aggregate that is written in JavaScript, and throws one without a message instead.
 */
export type WithOwnErrors = <T>(run: () => T) => T

/**
 * Registers the rules of `comparing/` as SQL functions. Each function's arity is taken from its JavaScript parameters.
 */
export function addFunctions(db: DatabaseSync, onWarning: OnWarning): WithOwnErrors {
  let failure: unknown = null
  const recorded = <A extends unknown[], R>(compute: (...values: A) => R): ((...values: A) => R) => {
    const call = (...values: A): R => {
      try {
        return compute(...values)
      } catch (error) {
        failure = error
        throw error
      }
    }
    return Object.defineProperty(call, 'length', { value: compute.length })
  }
  const options = { deterministic: true, useBigIntArguments: true }
  const add: AddFunction = (name, compute) => db.function(name, options, recorded(compute))
  addComparisons(add, onWarning)
  addArithmetic(add, onWarning)
  addChecks(add, onWarning)
  for (const name of ['sum', 'total', 'avg'] as const)
    // Node accepts any value as the state of an aggregate, but its types allow only SQLite's values.
    db.aggregate<never>(name, {
      ...options,
      start: () => new Sum() as never,
      step: recorded((sum: Sum, value) => sum.add(value, 1) as never),
      inverse: recorded((sum: Sum, value) => sum.add(value, -1) as never),
      result: recorded((sum: Sum) => sum[name]),
    })
  return (run) => {
    failure = null
    try {
      return run()
    } catch (error) {
      throw failure ?? error
    }
  }
}

function addComparisons(add: AddFunction, onWarning: OnWarning): void {
  for (const operator of COMPARISONS) {
    const holds = comparison(operator, onWarning)
    add(FUNCTIONS[operator], (a, b) => {
      if (a === null || b === null) return null
      if (typeof a === 'object' || typeof b === 'object') return toSqlBoolean(holds(orderWithBytes(a, b), 0))
      return toSqlBoolean(holds(a, b))
    })
  }
  add('like', (pattern, text) => {
    if (typeof pattern === 'string' && /\\[%_\\]/.test(pattern))
      onWarning(() => String.raw`A backslash in "like" is an ordinary character, unless you add escape '\'.`, 'escape')
    return pattern === null || text === null ? null : toSqlBoolean(isLike(toText(text), toText(pattern)))
  })
  add('like', (pattern, text, escape) =>
    pattern === null || text === null || escape === null
      ? null
      : toSqlBoolean(isLike(toText(text), toText(pattern), toText(escape))),
  )
  add(FUNCTIONS.sortKey, (value) => (typeof value === 'object' ? value : sortKey(value)))
  add(FUNCTIONS.crossKey, (value, side) => (typeof value === 'object' ? value : crossKey(value, side === 1n)))
  // Equal values share a join key, but so do some unequal values, such as "007" and "7".
  add(FUNCTIONS.joinKey, (value) => (typeof value === 'object' ? value : (keyBesideNumber(value) ?? `t${value}`)))
  const spellings = new Spellings()
  add(FUNCTIONS.firstSpelling, (column, value) => spellings.first(column, value))
  add(FUNCTIONS.firstSpelling, (column, value, form) => spellings.firstForm(column, value, form))
  add(FUNCTIONS.text, (value) => (typeof value === 'number' ? decimalText(value) : value))
  add(FUNCTIONS.fieldNumber, (json) => heldNumber(String(json)))
  add(FUNCTIONS.quoteLongNumbers, (json, depth) =>
    typeof json === 'string' ? quoteLongNumbers(json, depth === null ? null : Number(depth)) : json,
  )
  add(FUNCTIONS.jsonOperand, (value) => {
    if (typeof value === 'string' && value.startsWith('"'))
      onWarning(
        () =>
          `The JSON string ${value.slice(0, 40)} is compared with its quotes. Use ->> instead of -> to compare its text.`,
        'json-operand',
      )
    return value
  })
  add(FUNCTIONS.besideHex, (value) => {
    if (typeof value !== 'number' && typeof value !== 'bigint') return value
    throw new Error(
      "A binary key or value is hex text, so it cannot be used as a number or compared with one. For a 64-bit integer n, compare it with printf('%016x', n).",
    )
  })
  add(FUNCTIONS.ranked, (value) => (typeof value === 'object' ? value : withSortKey(value)))
  add(FUNCTIONS.unranked, (value) => (typeof value === 'string' ? stripSortKey(value) : value))
}

/** Registers exact arithmetic, partly under the names of SQLite's own functions. */
function addArithmetic(add: AddFunction, onWarning: OnWarning): void {
  add(FUNCTIONS.number, toNumber)
  add(FUNCTIONS.integer, (value) => {
    const integer = toInteger(value)
    if (Math.abs(Number(value) % 1) >= 0.5)
      onWarning(
        () => `The cast of ${String(value)} is ${integer}, because it drops the fraction. Use round or floor first.`,
        'fraction',
      )
    return integer
  })
  add(FUNCTIONS.calculate, (a, operator, b) => calculate(a, operator as ArithmeticOperator, b))
  add(FUNCTIONS.divideDecimals, divideDecimals)
  add(FUNCTIONS.round, roundDecimal)
  for (const name of ['abs', 'floor', 'ceil', 'trunc'] as const) add(name, (value) => applyExactly(name, value))
  add('ceiling', (value) => applyExactly('ceil', value))
}

/** Registers conversions that fail or add a note where SQLite would silently return null or 0. */
function addChecks(add: AddFunction, onWarning: OnWarning): void {
  add(FUNCTIONS.frameKey, (value) => {
    const ms = typeof value === 'string' ? parseTime(value) : Number.NaN
    if (Number.isNaN(ms)) return typeof value === 'string' ? toNativeNumber(value) : toNumber(value)
    onWarning(() => 'The distance of a range frame over dates or times is in milliseconds.', 'frame')
    return ms
  })
  add(FUNCTIONS.condition, toCondition)
  add(FUNCTIONS.fieldText, fieldText)
  add(FUNCTIONS.notJson, (value, isKeyOrValue) => {
    const kind = isKeyOrValue === 1n ? 'record-not-json' : 'not-json'
    if (value !== null) onWarning(() => `${quoteForMessage(toText(value))} is not JSON, so it has no fields.`, kind)
    return null
  })
  add(FUNCTIONS.time, (value) => toTimeArgument(value, onWarning))
  add(FUNCTIONS.invalidTime, (name, given) => {
    if (given !== null)
      onWarning(
        () => `${String(name)} gives null for ${quoteForMessage(toText(given))}, which is not a valid time.`,
        'no-time',
      )
    return null
  })
  add(FUNCTIONS.outOfDomain, (name, given) => {
    if (given === null) return null
    throw new Error(`${String(name)}(${toText(given)}) is undefined. Exclude such values with "where" or "case".`)
  })
}

/** Converts numeric text to an integer or the nearest double. */
function toNativeNumber(text: string): SqlValue {
  const number = toNumber(text)
  return typeof number === 'string' ? Number(number) : number
}

/** The Julian day of 1 January of the year 0, before which SQLite's results are undefined. */
const FIRST_JULIAN_DAY = 1_721_059.5
/** Matches time zone forms that our comparisons accept but SQLite does not. SQLite reads only `Z` and `+01:00`. */
const OTHER_ZONE = /:\d\d(?:\.\d+)? ?(?:UTC|[+-]\d\d(?:\d\d)?)$/

/**
 * Prepares the time argument of an SQLite date function. Warns if SQLite would silently read it as an unintended date,
 * such as 30 February as a day in March.
 */
function toTimeArgument(value: SqlValue, onWarning: OnWarning): SqlValue {
  if (typeof value === 'object' || value === '') return value
  if (Number(value) >= 0 && Number(value) < FIRST_JULIAN_DAY)
    onWarning(
      () => `The time ${value} is read as a Julian day. For days since 1970, write date(days * 86400, 'unixepoch').`,
      'no-time',
    )
  if (typeof value !== 'string') return value
  if (/^\d{4}-(?:02-(?:29|3[01])|(?:0[469]|11)-31)/.test(value) && timeKey(value.slice(0, 10)) === null)
    onWarning(
      () => `${quoteForMessage(value)} is not a valid time, so it is read as a day of the next month.`,
      'no-time',
    )
  const utc = OTHER_ZONE.test(value) ? timeKey(value) : null
  return utc === null ? value : `${utc}Z`
}

/**
 * Converts a JSON field to text in the same way as PostgreSQL's `->>`. For example, `true` and `1.50` keep their
 * spelling, whereas SQLite would return 1 and 1.5.
 */
function fieldText(json: SqlValue): string | null {
  if (typeof json !== 'string' || json === 'null') return null
  return json.startsWith('"') ? (JSON.parse(json) as string) : json
}

function toCondition(value: SqlValue): SqlValue {
  if (typeof value !== 'string') return value
  if (/^(?:true|false|0|1)$/i.test(value)) return toSqlBoolean(/^[t1]/i.test(value))
  throw new Error(
    `${quoteForMessage(value)} is neither true nor false. Compare the field with a value, or use "is not null".`,
  )
}

/** Converts a boolean to 1n or 0n. SQLite would treat a JavaScript number as a double. */
function toSqlBoolean(isTrue: boolean): bigint {
  return isTrue ? 1n : 0n
}

function toText(value: Scalar | Uint8Array): string {
  return typeof value === 'object' ? Buffer.from(value).toString() : String(value)
}

/** Compares values when a byte array is involved. Byte arrays sort after all other values. */
function orderWithBytes(a: Scalar | Uint8Array, b: Scalar | Uint8Array): number {
  if (typeof a !== 'object') return -1
  return typeof b === 'object' ? Buffer.compare(a, b) : 1
}

/**
 * Returns an additional key for evaluating `in`. Two such keys match only if one side is text and the other side is an
 * equal number. The sort key alone cannot express this, because equality is not transitive: 9.5 equals both "9.50" and
 * "9.500", but those two strings are not equal.
 */
function crossKey(value: Scalar, isLeft: boolean): string {
  const key = keyBesideNumber(value)
  return key === null ? sortKey(value) : `${(typeof value === 'string') === isLeft ? 'a' : 'b'}${key}`
}

/** A separator that sorts before any character of ordinary text. */
const SEPARATOR = '\u0001'

/**
 * Prefixes a value with its sort key, so that SQLite's built-in `min` and `max` follow our ordering. The built-ins are
 * kept because with them, SQLite takes the other result columns from the row that has the minimum or maximum.
 */
function withSortKey(value: Scalar): string {
  const key = sortKey(value)
  if (typeof value !== 'string') return `${key}${SEPARATOR}${typeof value === 'bigint' ? 'i' : 'r'}${value}`
  return `${key}${SEPARATOR}${key === `t${value}` ? '' : `t${value}`}`
}

function stripSortKey(text: string): Scalar {
  const at = text.lastIndexOf(SEPARATOR)
  const [type, value] = [text[at + 1], text.slice(at + 2)]
  if (type === undefined) return text.slice(1, at)
  return type === 't' ? value : type === 'i' ? BigInt(value) : Number(value)
}
