import { countText, html, type Markup } from '@millrace/base'
import { lineChart } from '../../charts/line-chart.ts'

const MINUTE_MS = 60_000
const POINTS = 60
const STEPS = [
  { unit: 'minute', minutes: 1 },
  { unit: 'hour', minutes: 60 },
  { unit: 'day', minutes: 1_440 },
] as const

/**
 * Charts the dead letters of the last 60 minutes, 60 hours or 60 days, whichever is the shortest span that contains a
 * dead letter. Returns null if there are no dead letters in any of these spans.
 */
export function failureChart(perMinute: ReadonlyMap<number, number>, nowMs: number): Markup | null {
  for (const { unit, minutes } of STEPS) {
    const stepMs = minutes * MINUTE_MS
    const first = Math.floor(nowMs / stepMs) - POINTS + 1
    const values = new Float64Array(POINTS)
    for (const [minute, count] of perMinute) {
      const at = Math.floor(minute / minutes) - first
      if (at >= 0 && at < POINTS) values[at] = (values[at] ?? 0) + count
    }
    const top = Math.max(...values)
    if (top === 0) continue
    const startMs = first * stepMs
    const chart = lineChart({
      says: `Failed records in the last ${POINTS} ${unit}s: at most ${countText(top)} per ${unit}`,
      fromMs: startMs,
      toMs: nowMs,
      nowMs,
      scale: { top, levels: [{ value: top, text: countText(top) }] },
      lines: [{ series: { startMs, stepMs, values }, text: `${countText(values.at(-1) ?? 0)} per ${unit}`, tone: 'e' }],
    })
    return html`<section class="gap low">
      <h2>Failed records <small>per ${unit}</small></h2>
      ${chart}
    </section>`
  }
  return null
}
