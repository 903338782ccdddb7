import { instantUnits } from './times.ts'

const TIME = /^((?:\d{4}|[+-]\d{6})-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d(?:\.\d+)?)?(Z|[+-]\d\d:\d\d)?)?$/

/** A point in time with full precision. A date stands for midnight UTC, and a time without a zone is treated as UTC. */
export class Instant {
  /** Nanoseconds since the Unix epoch. */
  readonly nanos: bigint
  /** The ISO 8601 text, with the precision of the schema's type, such as `2026-01-31` or `2026-01-31T12:00:00.004Z`. */
  readonly text: string

  constructor(nanos: bigint, text: string) {
    this.nanos = nanos
    this.text = text
  }

  /**
   * Parses ISO 8601. A space may replace the `T`, and the zone, seconds or whole time may be omitted. Returns null for
   * other text and for invalid dates such as 2026-02-30.
   */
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
