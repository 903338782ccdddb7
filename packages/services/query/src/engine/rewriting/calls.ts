// Rewrites function calls and casts.
import { FUNCTIONS } from '../functions.ts'
import {
  arithmeticSql,
  asCondition,
  asJsonElement,
  asNumber,
  asText,
  comparisonSql,
  firstSpellingSql,
  formatOfChoice,
  hasDecimal,
  isRandom,
  numericOperand,
  onlyJson,
  sortKeySql,
  type Term,
  type TermFormat,
  withSqlNull,
} from './terms.ts'

export interface Call {
  readonly name: string
  /** Where its arguments begin in the statement. */
  readonly position: number
  readonly isDistinct: boolean
  readonly values: readonly Term[]
  /** What follows the last argument, such as `order by` or the type of a cast. */
  readonly rest: string
  /** The call's `filter` and `over` clauses. */
  readonly clauses: string
}

export const READS_JSON = /^jsonb?_(?:extract|each|tree|type|array_length)$/

const READS_TEXT =
  /^(?:group_concat|string_agg|concat|concat_ws|replace|substr|substring|instr|length|[lr]?trim|upper|lower)$/
/** The functions that `functions.ts` replaces with exact ones. */
const IS_EXACT = /^(?:sum|total|avg|abs|ceil|ceiling|floor|trunc)$/
const READS_NUMBERS = /^(?:sign|exp)$/
const HAS_DOMAIN = /^(?:sqrt|pow|power|ln|log|log2|log10|asin|acos|acosh|atanh)$/
const READS_TIME = /^(?:date|time|datetime|julianday|unixepoch|strftime|timediff)$/
const WRITES_JSON = /^jsonb?_(?:array|object|group_array|group_object|insert|replace|set|quote)$/

/**
 * Rewrites a call that returns one of its arguments, such as `coalesce`, applying `result` to each. Returns null for
 * other calls.
 */
export function selectorCallSql({ name, values }: Call, result: (term: Term) => string): string | null {
  if (name === 'coalesce' || name === 'ifnull') return `${name}(${values.map(result).join()})`
  if (name === 'iif' || name === 'if')
    return `iif(${values.map((term, at) => (at % 2 === 0 && at < values.length - 1 ? asCondition(term) : result(term))).join()})`
  const [first, second] = values
  if (name !== 'nullif' || first === undefined || second === undefined || isRandom(first)) return null
  return `iif(${comparisonSql(first, '=', second)}, null, ${result(first)})`
}

export const DECIMAL_TYPE = /\bas\s+(?:decimal|numeric)\b/i
const KEEPS_TYPE = /^(?:sum|min|max|abs|floor|ceil|ceiling|trunc|mod|coalesce|ifnull|nullif|iif|lag|lead|\w+_value)$/

/** Text that is cut from a decimal, as by `replace(price, '$', '')`, is a decimal too. */
export const EDITS_TEXT = /^(?:concat|replace|substr|substring|[lr]?trim|upper|lower)$/

/** Returns the arguments of which a call returns one. */
export function choicesOf({ name, values }: Call): readonly Term[] {
  if (name === 'iif' || name === 'if') return values.filter((_, at) => at % 2 === 1 || at === values.length - 1)
  if (/^(?:lag|lead|nullif|\w+_value)$/.test(name)) return values.filter((_, at) => at !== 1)
  return /^(?:min|max|coalesce|ifnull)$/.test(name) ? values : []
}

export function givesDecimal({ name, values, rest }: Call): boolean {
  if (name === 'cast')
    return (
      DECIMAL_TYPE.test(rest) || /real|floa|doub/i.test(rest) || (/text|char|string/i.test(rest) && hasDecimal(values))
    )
  if (KEEPS_TYPE.test(name) || EDITS_TEXT.test(name)) return hasDecimal(values)
  return /^(?:avg|total|round|json_extract)$/.test(name)
}

export function formatOfCall(call: Call): TermFormat {
  const { name, values, rest } = call
  if (IS_EXACT.test(name) || /^(?:round|mod)$/.test(name) || (name === 'cast' && DECIMAL_TYPE.test(rest)))
    return 'number'
  if (WRITES_JSON.test(name) || /^json(?:_patch|_remove)?$/.test(name)) return 'json'
  if (name === 'json_extract' && values.length > 2) return 'json'
  return formatOfChoice(choicesOf(call))
}

function castOperand(term: Term, type: string): string {
  if (/text|char|clob/i.test(type)) return asText(term)
  if (/bool/i.test(type)) return `((${asCondition(term)}) != 0)`
  if (/int/i.test(type)) return `${FUNCTIONS.integer}(${numericOperand(term)})`
  const [size, scale = '0'] = /\(\s*\d+\s*(?:,\s*(\d+)\s*)?\)/.exec(type) ?? []
  if (DECIMAL_TYPE.test(type) && size !== undefined) return `${FUNCTIONS.round}(${numericOperand(term)}, ${scale})`
  return /blob/i.test(type) ? term.sql : asNumber(term)
}

/**
 * Adds a validity check around the time argument of a date function. The check is omitted if a modifier such as
 * `unixepoch` follows and gives the unit of a numeric time.
 */
function timeArguments(name: string, values: readonly string[]): readonly string[] {
  const timeAt = name === 'strftime' ? 1 : 0
  if (/^'(?:unixepoch|julianday|auto)'$/i.test(values[timeAt + 1] ?? '')) return values
  return values.map((sql, at) => (at === timeAt || name === 'timediff' ? `${FUNCTIONS.time}(${sql})` : sql))
}

export function callSql({ name, position, isDistinct, values, rest, clauses }: Call): string {
  const call = (all: readonly string[]): string =>
    `${name}(${isDistinct ? 'distinct ' : ''}${all.join(', ')} ${rest}) ${clauses}`
  const [first, second] = values
  const plain = values.map(({ sql }) => sql)
  if (name === 'round') return `${FUNCTIONS.round}(${numericOperand(first as Term)}, ${second?.sql ?? 0})`
  if (IS_EXACT.test(name) && isDistinct) return call([firstSpellingSql({ sql: asNumber(first as Term) }, position, 0)])
  if (IS_EXACT.test(name)) return call(values.map(numericOperand))
  if (READS_NUMBERS.test(name)) return call(values.map(asNumber))
  if (first === undefined || values.some(({ isCollated }) => isCollated === true)) return call(plain)
  if (name === 'min' || name === 'max')
    return `${FUNCTIONS.unranked}(${call(values.map((term) => `${FUNCTIONS.ranked}(${term.literal ?? withSqlNull(term)})`))})`
  if (name === 'count' && isDistinct) return call([sortKeySql(first)])
  // Map `string` to `text`, because SQLite treats an unknown type as numeric.
  if (name === 'cast' && /\bstring\b/i.test(rest)) return `cast(${asText(first)} as text)`
  // SQLite's own cast to a decimal type would round a long number.
  if (name === 'cast') return DECIMAL_TYPE.test(rest) ? castOperand(first, rest) : call([castOperand(first, rest)])
  if (READS_TEXT.test(name)) return call(values.map(asText))
  // SQLite silently returns null for invalid arguments. So if the result is null, call `report` with the arguments
  // joined as text. A null argument makes that text null too, in which case nothing is reported.
  const checked = (sql: string, report: string): string =>
    `coalesce(${sql}, ${report}('${name}', (${plain.join(") || ', ' || (")})))`
  if (HAS_DOMAIN.test(name)) return checked(call(values.map(asNumber)), FUNCTIONS.outOfDomain)
  if (READS_TIME.test(name)) return checked(call(timeArguments(name, plain)), FUNCTIONS.invalidTime)
  if (name === 'mod' && second !== undefined) return arithmeticSql(first, '%', second)
  if (WRITES_JSON.test(name)) return call(values.map(asJsonElement))
  return call(READS_JSON.test(name) ? [onlyJson(first), ...plain.slice(1)] : plain)
}
