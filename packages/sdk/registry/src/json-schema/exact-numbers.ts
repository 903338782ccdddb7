// The library compares doubles. A number that no double stands for reaches it as a stand-in: a double from a reserved
// range, which is an integer if the number is one, and is the same for equal numbers. That makes each test of
// equality exact, and `type`. The limits and `multipleOf` are rules of our own, which look the number up.
import { getOrInsert } from '@millrace/base'
import { sortedJson } from '@millrace/schema-model'
import { Decimal, normalize } from '../values/decimal.ts'
import { parseValue, type RecordFields, type RecordValue } from '../values/record-value.ts'
import { type ExactNumber, withDoubles } from './documents.ts'
import { parseWithNonFinite } from './non-finite.ts'
import type { Rule } from './rules.ts'

/** Finds each number that may be rounded or reserved. It also matches inside strings, which only costs time. */
const LONG_NUMBER = /(?:^|[:,[])\s*(-?(?:[\d.]{16,}(?:[eE][+-]?\d+)?|[\d.]+[eE][+-]?\d{3,}))/g

/** The sign of each limit, and the orders that break it. NaN breaks none, as in Python. */
const LIMITS = new Map<string, readonly [sign: string, breaks: (order: number) => boolean]>([
  ['minimum', ['>=', (order) => order < 0]],
  ['maximum', ['<=', (order) => order > 0]],
  ['exclusiveMinimum', ['>', (order) => order <= 0]],
  ['exclusiveMaximum', ['<', (order) => order >= 0]],
])

const NO_NUMBERS: ReadonlySet<number> = new Set()

function isReserved(double: number): boolean {
  return double !== 0 && !(Math.abs(double) > 1e-150 && Math.abs(double) < 1e150)
}

class StandIns {
  readonly #earlier: StandIns | undefined
  readonly #numbers = new Map<number, ExactNumber>()
  readonly #byValue = new Map<string, number>()
  #count: number

  /** Continues with the stand-ins that `earlier` has given out. */
  constructor(earlier?: StandIns) {
    this.#earlier = earlier
    this.#count = earlier === undefined ? 0 : earlier.#count
  }

  of(number: ExactNumber): number {
    const [double, decimal] = [Number(number), Decimal.of(number)]
    if (!isReserved(double) && decimal?.compare(double) === 0) return double
    const { sign = Math.sign(double) || 1, digits = `${double}`, point = 0 } = decimal ? normalize(decimal) : {}
    const value = `${sign} ${digits} ${point}`
    const known = this.#earlier && this.#earlier.#byValue.get(value)
    if (known !== undefined) return known
    return getOrInsert(this.#byValue, value, () => {
      const standIn = sign * ++this.#count * (point >= digits.length ? 1e200 : 1e-200)
      this.#numbers.set(standIn, number)
      return standIn
    })
  }

  numberOf(standIn: number): ExactNumber {
    return this.#numbers.get(standIn) ?? this.#earlier!.numberOf(standIn)
  }
}

/** Makes the verdicts of one schema depend on all the digits of its numbers, and of those in a record. */
export class ExactNumbers {
  /** The schema's numbers. Rounding keeps the order, so a comparison can go wrong only for the same double. */
  readonly #constants = new Set<number>()
  /** Whether the schema divides numbers, or compares them with each other. */
  #usesAllDigits = false
  readonly #ofSchema = new StandIns()
  #ofRecord = this.#ofSchema
  /** The doubles of the current record that may lack digits, and whether a rule would have needed those. */
  #rounded = NO_NUMBERS
  #isUndecided = false

  /**
   * Returns the result of `validate` for the doubles of a text, or null if it can depend on digits that they lack.
   * `rounded` has the doubles of the long numbers that were taken out of the text.
   */
  tryRounded<T>(json: string, rounded: number[], validate: () => T): T | null {
    LONG_NUMBER.lastIndex = 0
    for (let match = LONG_NUMBER.exec(json); match !== null; match = LONG_NUMBER.exec(json)) {
      const source = match[1] as string
      const double = Number(source)
      if (Number.isInteger(double) && /[.eE]/.test(source)) return null
      rounded.push(double)
    }
    for (const double of rounded) if (this.#constants.has(double) || isReserved(double)) return null
    this.#rounded = this.#usesAllDigits && rounded.length > 0 ? new Set(rounded) : NO_NUMBERS
    this.#isUndecided = false
    const result = validate()
    return this.#isUndecided ? null : result
  }

  /** Parses a text with stand-ins, which the rules know until `validate` returns. */
  withStandIns<T>(json: string, validate: (value: unknown) => T): T {
    const standIns = (this.#ofRecord = new StandIns(this.#ofSchema))
    try {
      return validate(withDoubles(parseWithNonFinite(json, parseValue), (number) => standIns.of(number)))
    } finally {
      this.#ofRecord = this.#ofSchema
    }
  }

  /** Returns the value of `const` or `enum` as the library must get it. */
  constant(value: RecordValue): unknown {
    return withDoubles(value, (number) => {
      this.#constants.add(Number(number))
      return this.#ofSchema.of(number)
    })
  }

  /** Returns the rule that replaces a keyword, or null if the library can check it. */
  rule(keyword: string, subschema: RecordFields): Rule | null {
    const number = Decimal.of(subschema[keyword])
    const isUnique = keyword === 'uniqueItems' && subschema[keyword] === true
    this.#usesAllDigits ||= isUnique || keyword === 'multipleOf'
    if (isUnique) return this.#uniqueRule()
    if (number === null) return null
    if (keyword === 'multipleOf') return this.#stepRule(number)
    // In draft 4, a boolean makes the limit beside it exclusive.
    const exclusive = keyword.replace(/^m/, 'exclusiveM')
    const [sign, breaks] = LIMITS.get(subschema[exclusive] === true ? exclusive : keyword) ?? []
    if (breaks === undefined) return null
    const limit = number.toNumber()
    const tie = -number.compare(limit)
    this.#constants.add(limit)
    const order = (exact: ExactNumber): number =>
      typeof exact !== 'number' ? -number.compare(exact) : exact === limit ? tie : exact - limit
    return this.#numberRule(keyword, `must be ${sign} ${number.text}`, (exact) => !breaks(order(exact)))
  }

  /** The library's own check takes quadratic time for items with very large or very small numbers. */
  #uniqueRule(): Rule {
    const test = (value: unknown): boolean => {
      if (!Array.isArray(value) || new Set(value.map(sortedJson)).size === value.length) return true
      // Rounding can make different items equal, but not the reverse.
      this.#isUndecided ||= this.#rounded.size > 0
      return false
    }
    return { keyword: 'uniqueItems', message: 'must NOT have duplicate items', test }
  }

  /**
   * Floating-point division does not accept 19.99 as a multiple of 0.01. What it does accept, such as
   * 0.35000000000000003, stays valid, because other producers write that.
   */
  #stepRule(step: Decimal): Rule {
    return this.#numberRule('multipleOf', `must be multiple of ${step.text}`, (exact) => {
      const double = Number(exact)
      this.#isUndecided ||= this.#rounded.has(double)
      if (Math.abs(double) <= Number.MAX_SAFE_INTEGER && Number.isInteger(double / step.toNumber())) return true
      return Decimal.of(exact)?.isMultipleOf(step) === true
    })
  }

  #numberRule(keyword: string, message: string, holds: (exact: ExactNumber) => boolean): Rule {
    const exactOf = (value: number): ExactNumber => (isReserved(value) ? this.#ofRecord.numberOf(value) : value)
    return { keyword, message, test: (value) => typeof value !== 'number' || holds(exactOf(value)) }
  }
}
