import type { Clock, LogFields, Logger } from './world.ts'

const INTERVAL_US = 10_000_000

/**
 * A logger for messages that a client can trigger repeatedly. It logs each kind of message at most once in ten seconds,
 * and reports the number of skipped lines as `suppressed`. The logger never forgets a kind, so keep the number of
 * distinct kinds small.
 */
export class RateLimitedLog {
  private readonly log: Logger
  private readonly clock: Clock
  private readonly kinds = new Map<string, { untilUs: number; suppressed: number }>()

  constructor(log: Logger, clock: Clock) {
    this.log = log
    this.clock = clock
  }

  warn(kind: string, fields: LogFields, event: string): void {
    const allowed = this.fieldsFor(kind, fields)
    if (allowed !== null) this.log.warn(allowed, event)
  }

  error(kind: string, fields: LogFields, event: string): void {
    const allowed = this.fieldsFor(kind, fields)
    if (allowed !== null) this.log.error(allowed, event)
  }

  /** Returns the fields to log, or null if this kind of message was already logged within the interval. */
  private fieldsFor(kind: string, fields: LogFields): LogFields | null {
    const now = this.clock.monotonicUs()
    const seen = this.kinds.get(kind)
    if (seen !== undefined && now < seen.untilUs) {
      seen.suppressed++
      return null
    }
    this.kinds.set(kind, { untilUs: now + INTERVAL_US, suppressed: 0 })
    const suppressed = seen?.suppressed ?? 0
    return suppressed === 0 ? fields : { ...fields, suppressed }
  }
}
