import { MillraceError } from '@millrace/base'
import { comparison, isLike, type Operator, OPERATORS, type Scalar } from '../comparing/comparison.ts'
import { heldNumber } from '../comparing/numbers.ts'
import { sqlTime, timeKey } from '../comparing/times.ts'
import type { RecordPart } from '../decoding/record-decoder.ts'
import type { FieldPath, RecordView } from '../record-view.ts'
import { type Token, tokensOf } from '../tokens.ts'
import { pathIn } from './field-path.ts'
import { allOf, anyOf, type Condition, inverse } from './verdict.ts'

/** Reads a value from a record; undefined if the record cannot have it. */
type Read = (record: RecordView, form?: 'text') => Scalar | null | undefined

interface Operand {
  readonly read: Read
  /** Whether it is the time of the record, or the word `null`. */
  readonly is: 'time' | 'null' | 'other'
  /** Text that is written in the condition. */
  readonly text: string | null
  readonly at: number
}

/** A condition is invalid. */
export class FilterError extends MillraceError {
  /** The position of the invalid part in the text. */
  readonly at: number

  constructor(problem: string, at: number, fix: string) {
    super('REQUEST_REFUSED', `${problem} (at character ${at + 1})`, { fix })
    this.at = at
  }
}

export const FILTER_COLUMNS = ['key', 'value', 'partition', 'offset', 'time', 'headers', 'error'] as const

/** Parentheses are parsed recursively. */
const MAX_TOKENS = 1_000
/** The time for a long value grows with the length of the pattern, and nothing else runs meanwhile. */
const MAX_PATTERN = 100
const EXAMPLE = `Write a condition such as value.status = 'new' and value.total > 100. To search for text in the record, put it in "double quotes".`

/** Reads the conditions of `where` in SQL, as far as they are about one record, and paths such as `value.customer.country`. */
export class ConditionParser {
  /** What has to be decoded. */
  readonly parts = new Set<RecordPart>()
  private readonly source: string
  private readonly tokens: readonly Token[]
  private at = 0

  constructor(text: string) {
    this.source = text
    this.tokens = tokensOf(text)
    if (this.tokens.length > MAX_TOKENS) throw new FilterError('The condition is too long', 0, EXAMPLE)
  }

  parse(): Condition {
    const condition = this.either()
    if (this.next.kind !== 'end') throw this.wrong('"and", "or" or the end')
    return condition
  }

  private get next(): Token {
    return this.tokens[this.at] as Token
  }

  private wrong(expected: string): FilterError {
    const { kind, text, at } = this.next
    const found = kind === 'end' ? 'the end of the condition' : `"${text}"`
    return new FilterError(`Expected ${expected}, but found ${found}`, at, EXAMPLE)
  }

  /** Consumes the next token if it is one of these words or operators. */
  private takes(...texts: readonly string[]): string | null {
    const { kind, text } = this.next
    if ((kind !== 'name' && kind !== 'sign') || !texts.includes(text)) return null
    this.at++
    return text
  }

  private needs(text: string): void {
    if (this.takes(text) === null) throw this.wrong(`"${text}"`)
  }

  private either(): Condition {
    const all = [this.both()]
    while (this.takes('or', '||') !== null) all.push(this.both())
    return all.length === 1 ? (all[0] as Condition) : anyOf(all)
  }

  private both(): Condition {
    const all = [this.single()]
    while (this.takes('and', '&&') !== null) all.push(this.single())
    return all.length === 1 ? (all[0] as Condition) : allOf(all)
  }

  private single(): Condition {
    if (this.takes('not', '!') !== null) return inverse(this.single())
    if (this.takes('(') !== null) {
      const condition = this.either()
      this.needs(')')
      return condition
    }
    return this.comparison()
  }

  private comparison(): Condition {
    const left = this.operand()
    const sign = this.takes(...Object.keys(OPERATORS))
    if (sign !== null) {
      const [operator, right] = [OPERATORS[sign] as Operator, this.operand()]
      if (right.is !== 'null' || !/^!?=$/.test(operator)) return compared(left, operator, right)
      return operator === '=' ? isNull(left) : inverse(isNull(left))
    }
    if (this.takes('is') !== null) {
      const condition = this.takes('not') === null ? isNull(left) : inverse(isNull(left))
      this.needs('null')
      return condition
    }
    const isNegated = this.takes('not') !== null
    const condition = this.wordComparison(left)
    return isNegated ? inverse(condition) : condition
  }

  private wordComparison(left: Operand): Condition {
    if (this.takes('like') !== null) {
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
    if (this.takes('between') !== null) {
      const min = compared(left, '>=', this.operand())
      this.needs('and')
      const max = compared(left, '<=', this.operand())
      return allOf([min, max])
    }
    if (this.takes('in') === null) throw this.wrong('a comparison such as =')
    this.needs('(')
    const any = [compared(left, '=', this.operand())]
    while (this.takes(',') !== null) any.push(compared(left, '=', this.operand()))
    this.needs(')')
    return anyOf(any)
  }

  private operand(): Operand {
    const isNegative = this.takes('-') !== null
    const { kind, text, at } = this.next
    if (isNegative && kind !== 'number') throw this.wrong('a number')
    if (kind === 'end' || kind === 'sign') throw this.wrong('a column or value')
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
    const column = FILTER_COLUMNS.find((one) => one === text)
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
      if (typeof name !== 'string' || more.length > 0) throw this.wrong('the name of a header, as in headers.trace')
      return (record) => record.header(name)
    }
    if (path.length > 0) throw this.wrong('a comparison')
    if (column === 'error') {
      this.parts.add('key').add('value')
      return errorOf
    }
    return column === 'time' ? ({ record }) => sqlTime(record.timestamp) : ({ record }) => record[column]
  }

  /** The fields after a column: `.name`, `[0]`, `->>'name'` and `->>'$.name.other'`. */
  private path(): FieldPath {
    const path: (string | number)[] = []
    for (;;) {
      // In `items.0` the tokens are `items` and `.0`.
      if (this.next.kind === 'number' && this.next.text.startsWith('.')) {
        path.push(Number(this.next.text.slice(1)))
        this.at++
        continue
      }
      const sign = this.takes(...STEPS)
      if (sign === null) return path
      path.push(...this.steps(sign))
      if (sign === '[') this.needs(']')
    }
  }

  private steps(sign: string): FieldPath {
    const isFromEnd = sign !== '.' && this.takes('-') !== null
    const { kind, text, at, end } = this.next
    const kinds = sign === '.' ? ['name', 'quoted'] : isFromEnd ? ['number'] : ['string', 'number']
    if (!kinds.includes(kind)) throw this.wrong('the name of a field')
    this.at++
    if (kind === 'number') return [isFromEnd ? -Number(text) : Number(text)]
    if (kind !== 'string') return [kind === 'name' ? this.source.slice(at, end) : text]
    const path = sign === '[' && !text.startsWith('$.') ? [text] : pathIn(text)
    if (path !== null) return path
    throw new FilterError(`"${text}" is not a valid path`, at, `Write a path such as '$.items[0]."first-name"'.`)
  }
}

const STEPS = ['.', '[', '->', '->>'] as const

function errorOf(record: RecordView): string | null {
  record.read('key')
  record.read('value')
  return record.error
}

function isNull({ read }: Operand): Condition {
  return (record) => {
    const value = read(record)
    return value === undefined ? null : value === null
  }
}

function compared(left: Operand, operator: Operator, right: Operand): Condition {
  checkTime(left, right)
  checkTime(right, left)
  let current: RecordView | null = null
  const holds = comparison(operator, (sentence) => current?.doubted(sentence))
  return (record) => {
    const [a = null, b = null] = [left.read(record), right.read(record)]
    if (a === null || b === null) return null
    current = record
    const verdict = holds(a, b)
    // A record is a view of all the bytes with which it was fetched.
    current = null
    return verdict
  }
}

function checkTime({ text, at }: Operand, other: Operand): void {
  if (other.is === 'time' && text !== null && timeKey(text) === null)
    throw new FilterError(`"${text}" is not a valid time`, at, 'Write a time such as 2026-01-31T12:00Z.')
}
