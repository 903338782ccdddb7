import { momentText, timeText } from '@millrace/base'
import type { Series } from '@millrace/diagnostics'

const MINUTE = 60_000
const DAY = 1_440 * MINUTE
const STEPS = [1, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1_440].map((minutes) => minutes * MINUTE)
const MAX_TICKS = 5
/** The fraction of the chart's width that a label needs. */
const TEXT = 0.12

export interface Span {
  readonly fromMs: number
  readonly toMs: number
  readonly nowMs: number
}

const SHORT_PASTS = [5, 15]

/**
 * Returns the start time and caption for a history chart, which normally covers the last hour. If the console started
 * recently and has less history, the span is shortened so that the lines fill the chart.
 */
export function historyWindow(
  lines: readonly Series[],
  nowMs: number,
): { readonly fromMs: number; readonly text: string } {
  const starts = lines.flatMap(({ startMs, stepMs, values }) => {
    const first = Array.from(values).findIndex((value) => !Number.isNaN(value))
    return first < 0 ? [] : [startMs + first * stepMs]
  })
  const minutes = SHORT_PASTS.find((span) => starts.every((startMs) => startMs >= nowMs - span * MINUTE))
  return {
    fromMs: nowMs - (minutes ?? 60) * MINUTE,
    text: minutes === undefined ? 'last hour' : `last ${minutes} minutes`,
  }
}

/**
 * Returns the ticks of the x axis, which fall on round times. A chart that extends into the future also gets a tick
 * labeled `now`.
 */
export function timeTicks({ fromMs, toMs, nowMs }: Span): readonly { readonly atMs: number; readonly text: string }[] {
  const length = toMs - fromMs
  const step = STEPS.find((candidate) => length / candidate <= MAX_TICKS) ?? Math.ceil(length / MAX_TICKS / DAY) * DAY
  const first = Math.ceil(fromMs / step) * step
  const isAhead = toMs - nowMs > TEXT * length
  const round = Array.from({ length: Math.floor((toMs - first) / step) + 1 }, (_, at) => first + at * step)
    .filter((atMs) => !isAhead || Math.abs(atMs - nowMs) > TEXT * length)
    .map((atMs, at) => ({ atMs, text: at === 0 ? momentText(atMs, nowMs) : laterText(atMs, step) }))
  return isAhead ? [{ atMs: nowMs, text: 'now' }, ...round] : round
}

/** Formats a tick as a time of day, or as the day's name at midnight. */
function laterText(ms: number, step: number): string {
  if (ms % DAY !== 0) return timeText(ms).slice(0, 5)
  const parts = step > DAY ? ({ day: 'numeric', month: 'short' } as const) : ({ weekday: 'short' } as const)
  return new Date(ms).toLocaleDateString('en-GB', { ...parts, timeZone: 'UTC' })
}
