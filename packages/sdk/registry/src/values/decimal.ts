import { rawJson } from '../exact-json.ts'

const NUMBER = /^([+-]?)(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d+))?$/
/** No schema type needs more zeros, and `1e999999999` must not be expanded. */
const MAX_ZEROS = 20_000

/** `sign` × 0.`digits` × 10^`point`. The digits neither begin nor end with a zero; zero has none. */
interface NormalizedDecimal {
  readonly sign: -1 | 0 | 1
  readonly digits: string
  readonly point: number
}

/** A decimal number with all its digits, such as `10.50`. */
export class Decimal {
  /** As it was written; always a valid JSON number. */
  readonly text: string
  /** Whether it is displayed in quotes. Avro decimals are, so that JSON parsers do not round them. */
  readonly isQuoted: boolean

  /** Creates a decimal from a JSON number; use `parse` for other strings. With `isQuoted`, its JSON is a string. */
  constructor(text: string, { isQuoted = false }: { readonly isQuoted?: boolean } = {}) {
    this.text = text
    this.isQuoted = isQuoted
  }

  /** Parses a number, also in the forms `+1`, `007`, `.5` and `5.`. Returns null for any other string. */
  static parse(text: string): Decimal | null {
    const [, sign, whole = '', fraction = '', exponent] = NUMBER.exec(text) ?? []
    if (whole === '' && fraction === '') return null
    const start = `${sign === '-' ? '-' : ''}${whole.replace(/^0+/, '') || '0'}`
    return new Decimal(
      `${start}${fraction === '' ? '' : `.${fraction}`}${exponent === undefined ? '' : `e${exponent}`}`,
    )
  }

  /** A number is taken in its shortest form, so that 0.1 is exactly a tenth. Null for anything that is not a finite number. */
  static of(value: unknown): Decimal | null {
    if (value instanceof Decimal) return value
    return typeof value === 'bigint' || Number.isFinite(value) ? new Decimal(String(value)) : null
  }

  /** Negative if this is the smaller one, 0 for equal values such as 1.50 and 1.5, NaN if `other` is NaN. */
  compare(other: Decimal | number | bigint): number {
    const exact = Decimal.of(other)
    if (exact === null) return -Math.sign(other as number)
    const [a, b] = [normalize(this), normalize(exact)]
    if (a.sign !== b.sign) return Math.sign(a.sign - b.sign)
    if (a.point !== b.point) return a.sign * Math.sign(a.point - b.point)
    return a.digits === b.digits ? 0 : a.digits < b.digits ? -a.sign : a.sign
  }

  /** The number of significant digits, without leading and trailing zeros. */
  get precision(): number {
    return normalize(this).digits.length
  }

  /** The same text for all equal values, without an exponent: `1.5` for 1.50 and 15e-1. Null if it would have more than 20,000 zeros. */
  get plainText(): string | null {
    const { sign, digits, point } = normalize(this)
    if (sign === 0) return '0'
    if (Math.max(-point, point - digits.length) > MAX_ZEROS) return null
    const whole = point <= 0 ? '0' : digits.slice(0, point).padEnd(point, '0')
    const fraction = point < 0 ? '0'.repeat(-point) + digits : digits.slice(point)
    return `${sign < 0 ? '-' : ''}${whole}${fraction === '' ? '' : `.${fraction}`}`
  }

  /** Whether dividing by `step` gives an integer: 19.99 is a multiple of 0.01. */
  isMultipleOf(step: Decimal): boolean {
    const [a, b] = [normalize(this), normalize(step)]
    if (a.sign === 0 || b.sign === 0) return a.sign === 0
    const zeros = a.point - a.digits.length - (b.point - b.digits.length)
    // Zeros add the factors 2 and 5, of which each digit of the step has less than four.
    return (
      zeros >= 0 && (BigInt(a.digits) * 10n ** BigInt(Math.min(zeros, 4 * b.digits.length))) % BigInt(b.digits) === 0n
    )
  }

  /** The nearest double. */
  toNumber(): number {
    return Number(this.text)
  }

  /** The number as it was written, with all its digits. */
  toString(): string {
    return this.text
  }

  /** Lets `JSON.stringify` write all digits: as a string if `isQuoted` is set, and otherwise as a number. */
  toJSON(): unknown {
    return this.isQuoted ? this.text : rawJson(this.text)
  }
}

function normalize({ text }: Decimal): NormalizedDecimal {
  const [, sign, whole = '', fraction = '', exponent = '0'] = NUMBER.exec(text) ?? []
  const all = whole + fraction
  const start = all.search(/[1-9]/)
  if (start < 0) return { sign: 0, digits: '', point: 0 }
  let end = all.length
  while (all[end - 1] === '0') end--
  return { sign: sign === '-' ? -1 : 1, digits: all.slice(start, end), point: whole.length - start + Number(exponent) }
}
