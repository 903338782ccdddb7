import { html, type Markup } from '@millrace/base'
import type { Series } from '@millrace/diagnostics'
import { lineThrough } from './spark.ts'
import { timeTicks } from './time-ticks.ts'

/** The chart's size in SVG units. Lines stretch with the page, but labels keep their size. */
const WIDTH = 1_000
const HEIGHT = 100
/** The height of a label, in SVG units. */
const LABEL = 11
const MAX_POINTS = 250

export interface LineChart {
  /** The text alternative of the chart, for screen readers. */
  readonly says: string
  readonly fromMs: number
  readonly toMs: number
  readonly nowMs: number
  readonly scale: Scale
  readonly lines: readonly ChartLine[]
  readonly marks?: readonly Mark[]
}

/** A y axis from 0 to `top`, with labeled levels. */
export interface Scale {
  readonly top: number
  readonly levels: readonly { readonly value: number; readonly text: string }[]
}

export interface ChartLine {
  readonly series: Series
  /** The label at the end of the line. */
  readonly text: string
  /** The line's color: `a` highlights the subject of the chart, and `e` marks a problem. */
  readonly tone: 'a' | 'e' | ''
  /** Where the line is expected to go from its last value. */
  readonly forecast?: { readonly atMs: number; readonly value: number } | null
}

/** An event that is marked on the time axis. */
export interface Mark {
  readonly atMs: number
  /** The mark's label, or null if the time axis already labels it. */
  readonly text: string | null
}

/** Renders a time series chart. Each line ends in a label with its name and last value. */
export function lineChart(chart: LineChart): Markup {
  const { says, fromMs, toMs, nowMs, scale, marks = [] } = chart
  const { x, y } = projection(chart)
  const lines = drawnLines(chart)
  const grid = [0, ...scale.levels.map(({ value }) => value)].map((value) => `M0 ${y(value)}H${WIDTH}`).join('')
  return html`<figure class="c">
    <svg role="img" aria-label="${says}">
      <svg viewBox="0 0 ${WIDTH} ${HEIGHT}" preserveAspectRatio="none">
        <path class="grid" d="${grid}" />
        ${marks.map(({ atMs }) => html`<path class="tick" d="M${x(atMs)} 0V${HEIGHT}" />`)}
        ${lines.map(({ path, tone }) => html`<path class="${tone}" d="${path}" />`)}
        ${lines.map(({ ahead, tone }) => ahead !== null && html`<path class="${tone} dash" d="${ahead}" />`)}
      </svg>
      ${scale.levels.map(({ value, text }) => html`<text class="y" y="${y(value)}%" dx="-6" dy="4">${text}</text>`)}
      ${timeTicks({ fromMs, toMs, nowMs }).map(
        ({ atMs, text }) => html`<text class="x" x="${toPercent(x(atMs))}" y="100%" dy="16">${text}</text>`,
      )}
      ${marks.map(({ atMs, text }) => text !== null && markText(x(atMs), text))}
      ${lines.map(
        ({ text, tone, labelY }) => html`<text class="s ${tone}" x="100%" y="${labelY}%" dx="6" dy="4">${text}</text>`,
      )}
    </svg>
  </figure>`
}

/** Renders a mark's label on whichever side has more room. */
function markText(x: number, text: string): Markup {
  const isLate = x > WIDTH / 2
  return html`<text class="${isLate ? 'y' : ''}" x="${toPercent(x)}" dx="${isLate ? -5 : 5}" dy="12">${text}</text>`
}

interface DrawnLine extends Pick<ChartLine, 'text' | 'tone'> {
  readonly path: string
  /** The path of the forecast. */
  readonly ahead: string | null
  readonly labelY: number
}

function drawnLines(chart: LineChart): readonly DrawnLine[] {
  const { x, y } = projection(chart)
  const path = (points: readonly Point[]): string => lineThrough(points.map(([ms, value]) => [x(ms), y(value)]))
  const drawn = chart.lines.flatMap(({ series, text, tone, forecast = null }) => {
    const points = downsample(series).filter(([ms]) => ms >= chart.fromMs && ms <= chart.toMs)
    const last = points.findLast(([, value]) => !Number.isNaN(value))
    if (last === undefined) return []
    const ahead = forecast === null ? null : path([last, [forecast.atMs, forecast.value]])
    return [{ text, tone, path: path(points), ahead, endY: y(forecast?.value ?? last[1]) }]
  })
  const labels = spreadLabels(drawn.map(({ endY }) => endY))
  return drawn.map((line, at) => ({ ...line, labelY: labels[at] ?? 0 }))
}

/** Returns functions that map times and values to chart coordinates. */
function projection({ fromMs, toMs, scale }: LineChart): { x(ms: number): number; y(value: number): number } {
  return {
    x: (ms) => (WIDTH * (ms - fromMs)) / (toMs - fromMs),
    y: (value) => HEIGHT * (1 - Math.min(1, value / scale.top)),
  }
}

type Point = readonly [ms: number, value: number]

function toPercent(x: number): string {
  return `${Number(((100 * x) / WIDTH).toFixed(1))}%`
}

/** Downsamples to the visible resolution, keeping the max of each bucket so that peaks stay. */
function downsample({ startMs, stepMs, values }: Series): readonly Point[] {
  const size = Math.max(1, Math.ceil(values.length / MAX_POINTS))
  return Array.from({ length: Math.ceil(values.length / size) }, (_, at) => {
    const some = values.slice(at * size, (at + 1) * size)
    const known = Array.from(some).filter((value) => !Number.isNaN(value))
    return [startMs + (at * size + some.length - 1) * stepMs, known.length === 0 ? Number.NaN : Math.max(...known)]
  })
}

/** Moves labels up and down until none covers another. */
function spreadLabels(wanted: readonly number[]): readonly number[] {
  const order = wanted.map((y, at) => ({ y, at })).toSorted((a, b) => a.y - b.y)
  for (const [at, one] of order.entries()) one.y = Math.max(one.y, (order[at - 1]?.y ?? -Infinity) + LABEL)
  let below = HEIGHT + LABEL
  for (const label of order.toReversed()) below = label.y = Math.min(label.y, below - LABEL)
  return order.toSorted((a, b) => a.at - b.at).map(({ y }) => Number(y.toFixed(1)))
}
