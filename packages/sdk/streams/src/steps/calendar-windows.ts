/// <reference lib="esnext.temporal" />
import type { WindowBounds } from './window-bounds.ts'

/** The mean length of each unit, from which the period of a time is estimated. */
export const UNIT_MS = { hours: 3_600_000, days: 86_400_000, months: 2_629_746_000 } as const

/** Limits the cache of boundaries. Windows need only a few at a time. */
const MAX_STARTS = 10_000

export interface CalendarOptions {
  readonly zone: string
  readonly unit: keyof typeof UNIT_MS
  /** The length of a window, and the distance between the starts of two, in units. */
  readonly size: number
  readonly every: number
  /** The start of one of the windows. Default: local midnight of 1970-01-01. */
  readonly alignMs?: number | undefined
}

/**
 * Windows that follow the calendar and the clocks of a time zone, so that their length varies. They consist of
 * *periods* of one unit, which are numbered from the aligned start. The start of each period is computed only once,
 * because that takes far longer than a record does.
 */
export class CalendarWindows implements WindowBounds {
  private readonly options: CalendarOptions
  private readonly zone: string
  /** The local time at which period 0 starts. */
  private readonly origin: Temporal.PlainDateTime
  private readonly originMs: number
  private readonly unitMs: number
  private readonly starts = new Map<number, number>()

  /** Throws a `RangeError` if there is no such zone. */
  constructor(options: CalendarOptions) {
    const { zone, unit, alignMs } = options
    this.options = options
    // `Intl` also knows legacy names such as PST, which `Temporal` refuses.
    this.zone = new Intl.DateTimeFormat('en', { timeZone: zone }).resolvedOptions().timeZone
    const aligned = Temporal.Instant.fromEpochMilliseconds(alignMs ?? 0)
    this.origin = aligned.toZonedDateTimeISO(alignMs === undefined ? 'UTC' : this.zone).toPlainDateTime()
    this.unitMs = UNIT_MS[unit]
    this.originMs = this.start(0)
  }

  lastStart(time: number): number {
    return this.start(this.firstPeriod(this.periodOf(time)))
  }

  startBefore(start: number): number {
    const { every } = this.options
    let period = this.firstPeriod(this.periodOf(start)) - every
    // A period that the clocks skip has no length, and no window.
    while (this.start(period) >= start) period -= every
    return this.start(period)
  }

  endOf(start: number): number {
    return this.start(this.firstPeriod(this.periodOf(start)) + this.options.size)
  }

  startOf(end: number): number {
    const { size, every } = this.options
    let last = this.periodOf(end - 1)
    // A stored end is no longer a boundary if the rules of the zone have changed since. It means the nearest one.
    if (end - this.start(last) < this.start(last + 1) - end) last--
    return this.start(this.firstPeriod(last + every - size))
  }

  /** Returns the first period of the latest window that contains a period. */
  private firstPeriod(period: number): number {
    return Math.floor(period / this.options.every) * this.options.every
  }

  private periodOf(time: number): number {
    let period = Math.floor((time - this.originMs) / this.unitMs)
    while (this.start(period) > time) period--
    while (this.start(period + 1) <= time) period++
    return period
  }

  private start(period: number): number {
    const known = this.starts.get(period)
    if (known !== undefined) return known
    if (this.starts.size >= MAX_STARTS) this.starts.clear()
    const start = firstTime(this.origin.add({ [this.options.unit]: period }), this.zone)
    this.starts.set(period, start)
    return start
  }
}

/** Returns when the clocks of a zone first show a local time, or when they skip it. */
function firstTime(local: Temporal.PlainDateTime, zone: string): number {
  const earlier = local.toZonedDateTime(zone, { disambiguation: 'earlier' })
  const skipping = earlier.toPlainDateTime().equals(local) ? null : earlier.getTimeZoneTransition('next')
  return (skipping ?? earlier).epochMilliseconds
}
