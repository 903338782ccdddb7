import type { Clock, LogFields, Logger } from './world.ts'

const INTERVAL_US = 10_000_000
const MAX_KINDS = 1_000

/** Admits each kind of message at most once in an interval. Of too many kinds, it forgets the oldest. */
export class LogLimiter {
  private readonly clock: Pick<Clock, 'monotonicUs'>
  private readonly intervalUs: number
  private readonly kinds = new Map<string, { readonly untilUs: number; suppressed: number }>()

  constructor(clock: Pick<Clock, 'monotonicUs'>, intervalUs: number) {
    this.clock = clock
    this.intervalUs = intervalUs
  }

  /** Returns null if the message must be suppressed, and otherwise the number that were suppressed since the last. */
  admit(kind: string): number | null {
    const nowUs = this.clock.monotonicUs()
    const last = this.kinds.get(kind)
    if (last !== undefined && nowUs < last.untilUs) {
      last.suppressed++
      return null
    }
    this.kinds.delete(kind)
    this.kinds.set(kind, { untilUs: nowUs + this.intervalUs, suppressed: 0 })
    if (this.kinds.size > MAX_KINDS) this.kinds.delete(this.kinds.keys().next().value as string)
    return last?.suppressed ?? 0
  }
}

/**
 * A logger for messages that can recur quickly. By default, it logs each kind of message at most once in ten seconds.
 * It reports the number of skipped lines as `suppressed`.
 */
export class RateLimitedLog {
  private readonly log: Logger
  private readonly limiter: LogLimiter

  constructor(log: Logger, clock: Clock, intervalUs = INTERVAL_US) {
    this.log = log
    this.limiter = new LogLimiter(clock, intervalUs)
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
    const suppressed = this.limiter.admit(kind)
    if (suppressed === null) return null
    return suppressed === 0 ? fields : { ...fields, suppressed }
  }
}
