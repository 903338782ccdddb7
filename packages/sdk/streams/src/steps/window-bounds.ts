import { DAY_MS, LocalDays } from './local-days.ts'

/** Where tumbling and hopping windows begin and end. */
export interface WindowBounds {
  /** Returns the start of the latest window that contains `time`. */
  lastStart(time: number): number
  /** The start of the window before the one that begins at `start`. */
  startBefore(start: number): number
  endOf(start: number): number
  startOf(end: number): number
}

/**
 * Returns the bounds of windows that are `sizeMs` long and start every `everyMs`. The windows are aligned so that one
 * starts at `alignMs`.
 */
export function evenWindows(sizeMs: number, everyMs: number, alignMs: number): WindowBounds {
  return {
    lastStart(time) {
      const since = (time - alignMs) % everyMs
      return time - (since < 0 ? since + everyMs : since)
    },
    startBefore: (start) => start - everyMs,
    endOf: (start) => start + sizeMs,
    startOf: (end) => end - sizeMs,
  }
}

/** Windows of whole days in a time zone. Their length varies with daylight saving time. */
export class DayWindows implements WindowBounds {
  private readonly days: LocalDays
  private readonly size: number
  private readonly every: number
  /** The first day of one of the windows. */
  private readonly first: number

  constructor(sizeMs: number, everyMs: number, { zone, alignMs }: { zone: string; alignMs: number | null }) {
    const aligned = alignMs === null ? 0 : new LocalDays(zone).clockAt(alignMs)
    this.first = Math.floor(aligned / DAY_MS)
    this.days = new LocalDays(zone, aligned - this.first * DAY_MS)
    this.size = sizeMs / DAY_MS
    this.every = everyMs / DAY_MS
  }

  lastStart(time: number): number {
    return this.days.start(this.firstDay(this.days.of(time)))
  }

  startBefore(start: number): number {
    const day = this.firstDay(this.days.of(start)) - this.every
    const before = this.days.start(day)
    // A time zone can skip a whole calendar day. That day has zero length and no window, so go back once more.
    return before < start ? before : this.days.start(day - this.every)
  }

  endOf(start: number): number {
    return this.days.start(this.firstDay(this.days.of(start)) + this.size)
  }

  startOf(end: number): number {
    return this.days.start(this.firstDay(this.days.of(end - 1) + this.every - this.size))
  }

  /** Returns the first day of the latest window that contains `day`. */
  private firstDay(day: number): number {
    return this.first + Math.floor((day - this.first) / this.every) * this.every
  }
}
