import { instantUnits } from './times.ts'

const TIME = /^((?:\d{4}|[+-]\d{6})-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d(?:\.\d+)?)?(Z|[+-]\d\d:\d\d)?)?$/

/** A point in time with full precision. A date is its midnight in UTC, and a time without a zone is treated as UTC. */
export class Instant {
  /** Since the Unix epoch. */
  readonly nanos: bigint
  /** In ISO 8601, as exact as its type: `2026-01-31`, `2026-01-31T12:00:00.004Z`. */
  readonly text: string

  constructor(nanos: bigint, text: string) {
    this.nanos = nanos
    this.text = text
  }

  /** Reads ISO 8601, also with a space before the time, and without zone, seconds or time. Null for other text and for days such as 2026-02-30. */
  static parse(text: string): Instant | null {
    const [, day, minute = '00:00', second = ':00', zone = 'Z'] = TIME.exec(text) ?? []
    const nanos = day === undefined ? null : instantUnits(`${day}T${minute}${second}${zone}`, 9)
    return nanos === null ? null : new Instant(nanos, text)
  }

  /** Returns a negative number if this time is earlier than the other, 0 if it is equal, and else a positive one. */
  compare({ nanos }: Instant): number {
    return Number(this.nanos > nanos) - Number(this.nanos < nanos)
  }

  /** The time as ISO 8601 text, with its full precision. */
  toString(): string {
    return this.text
  }

  /** Lets `JSON.stringify` write the text of `toString`. */
  toJSON(): string {
    return this.text
  }
}
