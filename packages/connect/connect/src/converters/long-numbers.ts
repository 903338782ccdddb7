/** A number that a JavaScript number cannot hold exactly. */
export class LongNumber {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }

  get isWhole(): boolean {
    return WHOLE.test(this.text)
  }
}

const WHOLE = /^-?\d+$/

const MANY_DIGITS = /[\d.]{16}/

/** Parses JSON without rounding: numbers with many digits become a {@link LongNumber}. */
export function parseExactly(text: string): unknown {
  if (!MANY_DIGITS.test(text)) return JSON.parse(text)
  return JSON.parse(text, (_key, value: unknown, context?: { readonly source?: string }) => {
    const source = context?.source
    return typeof value === 'number' && source !== undefined && source.length > 15 ? new LongNumber(source) : value
  })
}
