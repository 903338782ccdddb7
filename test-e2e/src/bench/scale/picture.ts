import { BAR_STYLE } from '../../harness/report/bar-style.ts'
import { duration, figure } from './figures.ts'
import { EVENTS, type EventId } from './jobs.ts'
import type { Results } from './report.ts'

const COLUMNS = 3
const PANEL = { width: 300, height: 190, left: 44, right: 60, top: 56, bottom: 44 }
const TITLE_HEIGHT = 30
const STYLE = `${BAR_STYLE}
.curve { fill: none; stroke: #1f883d; stroke-width: 2 }
.axis { stroke: #8c959f }
.bound { stroke: #cf222e; stroke-dasharray: 4 3 }
.missed { fill: #cf222e }`

interface Curve {
  readonly event: EventId
  readonly what: string
  readonly boundMs: number
  /** `ms` is null if the event did not end. */
  readonly points: { readonly partitions: number; readonly brokers: number; readonly ms: number | null }[]
}

/** One curve for each time that an event measures. */
function buildCurves({ sizes }: Results): readonly Curve[] {
  const curves = new Map<string, Curve>()
  for (const { partitions, brokers, events } of sizes.toSorted((a, b) => a.partitions - b.partitions))
    for (const { event, checks } of events) {
      if (checks.length === 0)
        for (const curve of curves.values())
          if (curve.event === event) curve.points.push({ partitions, brokers, ms: null })
      for (const { what, bound, value } of checks.filter(({ unit }) => unit === 'ms')) {
        const curve = curves.get(event + what) ?? { event, what, boundMs: bound, points: [] }
        curve.points.push({ partitions, brokers, ms: value })
        curves.set(event + what, curve)
      }
    }
  return [...curves.values()]
}

/** Draws each event's time against the number of partitions, with its bound, as SVG. */
export function picture(results: Results): string {
  const curves = buildCurves(results)
  const width = COLUMNS * PANEL.width
  const height = TITLE_HEIGHT + Math.ceil(curves.length / COLUMNS) * PANEL.height
  const title = 'Simulated faults by cluster size (partitions on a logarithmic axis); the dashed line is the bound'
  const panels = curves.map((curve, at) => {
    const corner = `${(at % COLUMNS) * PANEL.width} ${TITLE_HEIGHT + Math.floor(at / COLUMNS) * PANEL.height}`
    return `<g transform="translate(${corner})">${panel(curve)}</g>`
  })
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img">`,
    `<title>${title}</title>`,
    `<style>${STYLE}\n</style>`,
    `<text class="title" x="8" y="18">${title}</text>`,
    ...panels,
    '</svg>\n',
  ].join('\n')
}

function panel({ event, what, boundMs, points }: Curve): string {
  const { width, height, left, right, top, bottom } = PANEL
  const logs = points.map(({ partitions }) => Math.log(partitions))
  const [min, span] = [Math.min(...logs), Math.max(...logs) - Math.min(...logs) || 1]
  const mostMs = Math.max(boundMs, ...points.map(({ ms }) => ms ?? 0))
  const xOf = (partitions: number): number =>
    Math.round(left + ((Math.log(partitions) - min) / span) * (width - left - right))
  const yOf = (ms: number): number => Math.round(height - bottom - (ms / mostMs) * (height - top - bottom))
  const label = (x: number, y: number, text: string): string =>
    `<text class="small" x="${x}" y="${y}" text-anchor="middle">${text}</text>`
  const line = (style: string, ms: number): string =>
    `<line class="${style}" x1="${left}" x2="${width - right}" y1="${yOf(ms)}" y2="${yOf(ms)}"/>`
  const marks = points.map(({ partitions, brokers, ms }) => {
    const x = xOf(partitions)
    const y = yOf(ms ?? mostMs)
    const dot = `<circle class="${ms === null || ms > boundMs ? 'missed' : 'own'}" cx="${x}" cy="${y}" r="3.5"/>`
    const size = label(x, yOf(0) + 16, figure(partitions)) + label(x, yOf(0) + 29, `on ${brokers}`)
    // Left of the point, because the curve rises on its right.
    return dot + label(x - 14, y - 8, ms === null ? 'did not end' : duration(ms)) + size
  })
  return [
    `<text class="title" x="8" y="16">${EVENTS[event]}</text>`,
    `<text class="small" x="8" y="30">${what}</text>`,
    line('axis', 0),
    line('bound', boundMs),
    label(width - right + 28, yOf(boundMs) + 4, duration(boundMs)),
    `<polyline class="curve" points="${points.flatMap(({ partitions, ms }) => (ms === null ? [] : `${xOf(partitions)},${yOf(ms)}`)).join(' ')}"/>`,
    ...marks,
  ].join('')
}
