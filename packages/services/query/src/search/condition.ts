import { MillraceError } from '@millrace/base'
import { comparison, isLike, type Operator, OPERATORS, type Scalar } from '../comparing/comparison.ts'
import { heldNumber } from '../comparing/numbers.ts'
import { sqlTime, timeKey } from '../comparing/times.ts'
import type { RecordPart } from '../decoding/record-decoder.ts'
import type { FieldPath, RecordView } from '../record-view.ts'
import { type Token, tokenize } from '../tokens.ts'
import { parsePath } from './field-path.ts'

/**
 * The result of evaluating a condition for a record. Null means unknown, as in SQL. A record matches only if the result
 * is true.
 */
type Verdict = boolean | null
type Condition = (record: RecordView) => Verdict

/**
 * Reads an operand's value from a record. Returns undefined if the operand does not apply to the record, such as a
 * field of a value that has no fields.
 */
type Read = (record: RecordView, form?: 'text') => Scalar | null | undefined

interface Operand {
  readonly read: Read
  /** Whether the operand is the record's time, the literal `null` or something else. */
  readonly is: 'time' | 'null' | 'other'
  /** The operand's text if it is a string literal, otherwise null. */
  readonly text: string | null
  readonly at: number
}

/** Thrown for an invalid filter condition. */
export class FilterError extends MillraceError {
  /** The position of the invalid part in the text. */
  readonly at: number

  constructor(problem: string, at: number, fix: string) {
    super('REQUEST_REFUSED', `${problem} (at character ${at + 1})`, { fix })
    this.at = at
  }
}

export const FILTER_COLUMNS = ['key', 'value', 'partition', 'offset', 'time', 'headers', 'error'] as const

/** Limits the length of a condition, which bounds the parser's recursion. */
const MAX_TOKENS = 1_000
/** The maximum length of a `like` pattern. Longer patterns take longer to match, and matching blocks the event loop. */
const MAX_PATTERN = 100
const EXAMPLE = `Write a condition such as value.status = 'new' and value.total > 100. To search for text in the record, put it in "double quotes".`

/**
 * Parses the subset of SQL's `where` syntax that concerns a single record, plus paths such as `value.customer.country`.
 */
export class ConditionParser {
  /** The record parts that the condition needs decoded. */
  readonly parts = new Set<RecordPart>()
  private readonly source: string
  private readonly tokens: readonly Token[]
  private at = 0

  constructor(text: string) {
    this.source = text
    this.tokens = tokenize(text)
    if (this.tokens.length > MAX_TOKENS) throw new FilterError('The condition is too long', 0, EXAMPLE)
  }

  parse(): Condition {
    const condition = this.parseOr()
    if (this.next.kind !== 'end') throw this.syntaxError('"and", "or" or the end')
    return condition
  }

  private get next(): Token {
    return this.tokens[this.at] as Token
  }

  private syntaxError(expected: string): FilterError {
    const { kind, text, at } = this.next
    const found = kind === 'end' ? 'the end of the condition' : `"${text}"`
    return new FilterError(`Expected ${expected}, but found ${found}`, at, EXAMPLE)
  }

  /** Consumes the next token if it is one of these words or operators. */
  private accept(...texts: readonly string[]): string | null {
    const { kind, text } = this.next
    if ((kind !== 'name' && kind !== 'sign') || !texts.includes(text)) return null
    this.at++
    return text
  }

  private expect(text: string): void {
    if (this.accept(text) === null) throw this.syntaxError(`"${text}"`)
  }

  private parseOr(): Condition {
    const all = [this.parseAnd()]
    while (this.accept('or', '||') !== null) all.push(this.parseAnd())
    return all.length === 1 ? (all[0] as Condition) : anyOf(all)
  }

  private parseAnd(): Condition {
    const all = [this.parseUnary()]
    while (this.accept('and', '&&') !== null) all.push(this.parseUnary())
    return all.length === 1 ? (all[0] as Condition) : allOf(all)
  }

  private parseUnary(): Condition {
    if (this.accept('not', '!') !== null) return negate(this.parseUnary())
    if (this.accept('(') !== null) {
      const condition = this.parseOr()
      this.expect(')')
      return condition
    }
    return this.comparison()
  }

  private comparison(): Condition {
    const left = this.operand()
    const sign = this.accept(...Object.keys(OPERATORS))
    if (sign !== null) {
      const [operator, right] = [OPERATORS[sign] as Operator, this.operand()]
      if (right.is !== 'null' || !/^!?=$/.test(operator)) return buildComparison(left, operator, right)
      return operator === '=' ? isNull(left) : negate(isNull(left))
    }
    if (this.accept('is') !== null) {
      const condition = this.accept('not') === null ? isNull(left) : negate(isNull(left))
      this.expect('null')
      return condition
    }
    const isNegated = this.accept('not') !== null
    const condition = this.wordComparison(left)
    return isNegated ? negate(condition) : condition
  }

  private wordComparison(left: Operand): Condition {
    if (this.accept('like') !== null) {
      const { text: pattern, at } = this.operand()
      if (pattern === null || pattern.length > MAX_PATTERN)
        throw new FilterError(
          `"like" needs text of at most ${MAX_PATTERN} characters`,
          at,
          "Write, for example, value.name like 'A%'.",
        )
      return (record) => {
        const text = left.read(record, 'text')
        return text === undefined || text === null ? null : isLike(String(text), pattern)
      }
    }
    if (this.accept('between') !== null) {
      const min = buildComparison(left, '>=', this.operand())
      this.expect('and')
      const max = buildComparison(left, '<=', this.operand())
      return allOf([min, max])
    }
    if (this.accept('in') === null) throw this.syntaxError('a comparison such as =')
    this.expect('(')
    const any = [buildComparison(left, '=', this.operand())]
    while (this.accept(',') !== null) any.push(buildComparison(left, '=', this.operand()))
    this.expect(')')
    return anyOf(any)
  }

  private operand(): Operand {
    const isNegative = this.accept('-') !== null
    const { kind, text, at } = this.next
    if (isNegative && kind !== 'number') throw this.syntaxError('a number')
    if (kind === 'end' || kind === 'sign') throw this.syntaxError('a column or value')
    this.at++
    const constant = (value: Scalar | null): Operand => ({
      read: () => value,
      is: value === null ? 'null' : 'other',
      text: kind === 'string' || kind === 'quoted' ? text : null,
      at,
    })
    if (kind === 'string' || kind === 'quoted') return constant(text)
    if (kind === 'number') return constant(heldNumber(isNegative ? `-${text}` : text))
    if (text === 'null') return constant(null)
    if (text === 'true' || text === 'false') return constant(Number(text === 'true'))
    const column = FILTER_COLUMNS.find((name) => name === text)
    if (column === undefined)
      throw new FilterError(
        `There is no column ${text}`,
        at,
        `For a field of the value, write value.${text}. Put strings in 'single quotes'.`,
      )
    return { read: this.column(column), is: column === 'time' ? 'time' : 'other', text: null, at }
  }

  private column(column: (typeof FILTER_COLUMNS)[number]): Read {
    const path = this.path()
    if (column === 'key' || column === 'value') {
      this.parts.add(column)
      if (path.length > 0) return (record, form) => record.field(column, path, form)
      return (record) => record.text(column) ?? (record.read(column).error === null ? null : undefined)
    }
    if (column === 'headers') {
      const [name, ...more] = path
      if (typeof name !== 'string' || more.length > 0)
        throw this.syntaxError('the name of a header, as in headers.trace')
      return (record) => record.header(name)
    }
    if (path.length > 0) throw this.syntaxError('a comparison')
    if (column === 'error') {
      this.parts.add('key').add('value')
      return (record) => record.problem()
    }
    return column === 'time' ? ({ record }) => sqlTime(record.timestamp) : ({ record }) => record[column]
  }

  /** The fields after a column: `.name`, `[0]`, `->>'name'` and `->>'$.name.other'`. */
  private path(): FieldPath {
    const path: (string | number)[] = []
    for (;;) {
      // Handle an index such as `items.0`, which is tokenized as `items` and the number `.0`.
      if (this.next.kind === 'number' && this.next.text.startsWith('.')) {
        path.push(Number(this.next.text.slice(1)))
        this.at++
        continue
      }
      const sign = this.accept(...STEPS)
      if (sign === null) return path
      path.push(...this.steps(sign))
      if (sign === '[') this.expect(']')
    }
  }

  private steps(sign: string): FieldPath {
    const isFromEnd = sign !== '.' && this.accept('-') !== null
    const { kind, text, at, end } = this.next
    const kinds = sign === '.' ? ['name', 'quoted'] : isFromEnd ? ['number'] : ['string', 'number']
    if (!kinds.includes(kind)) throw this.syntaxError('the name of a field')
    this.at++
    if (kind === 'number') return [isFromEnd ? -Number(text) : Number(text)]
    if (kind !== 'string') return [kind === 'name' ? this.source.slice(at, end) : text]
    const path = sign === '[' && !text.startsWith('$.') ? [text] : parsePath(text)
    if (path !== null) return path
    throw new FilterError(`"${text}" is not a valid path`, at, `Write a path such as '$.items[0]."first-name"'.`)
  }
}

const STEPS = ['.', '[', '->', '->>'] as const

function isNull({ read }: Operand): Condition {
  return (record) => {
    const value = read(record)
    return value === undefined ? null : value === null
  }
}

function buildComparison(left: Operand, operator: Operator, right: Operand): Condition {
  checkTime(left, right)
  checkTime(right, left)
  let current: RecordView | null = null
  const holds = comparison(operator, (sentence) => current?.warn(sentence))
  return (record) => {
    const [a = null, b = null] = [left.read(record), right.read(record)]
    if (a === null || b === null) return null
    current = record
    const verdict = holds(a, b)
    // Drop the reference, because a record pins its whole fetch response in memory.
    current = null
    return verdict
  }
}

function checkTime({ text, at }: Operand, other: Operand): void {
  if (other.is === 'time' && text !== null && timeKey(text) === null)
    throw new FilterError(`"${text}" is not a valid time`, at, 'Write a time such as 2026-01-31T12:00Z.')
}

function negate(condition: Condition): Condition {
  return (record) => {
    const verdict = condition(record)
    return verdict === null ? null : !verdict
  }
}

/** SQL's three-valued `or`: true if any condition is true, even if others are unknown. */
function anyOf(conditions: readonly Condition[]): Condition {
  return (record) => {
    let result: Verdict = false
    for (const condition of conditions) {
      const verdict = condition(record)
      if (verdict === true) return true
      if (verdict === null) result = null
    }
    return result
  }
}

/** SQL's three-valued `and`: false if any condition is false. */
function allOf(conditions: readonly Condition[]): Condition {
  return negate(anyOf(conditions.map(negate)))
}
