import { BAR_STYLE } from '../../harness/report/bar-style.ts'
import { highestRate, LIMIT_MS, rampSteps } from './ramp.ts'
import { figure } from './report.ts'
import { byCluster, isComparable, nameOf, type Result } from './results.ts'
import { SYSTEMS } from './systems.ts'

const WIDTH = 875
const HEIGHT = 380
const PLOT = { left: 55, right: 640, top: 55, bottom: 330 }
const TICKS_MS = [1, 3, 10, 30, 100, 300, 1_000]
const MAX_MS = 1_000
const MAX_RATE_TICKS = 8
const LEGEND_STEP = 44

const STYLE = `${BAR_STYLE}
.grid { stroke: #8c959f; opacity: 0.25 }
.threshold { stroke: #bf8700; stroke-dasharray: 5 4 }
polyline { fill: none; stroke: currentColor; stroke-width: 2 }
circle { fill: currentColor }
.Kafka { color: #8c959f }
.before { color: #6fdd8b; stroke-dasharray: 5 3 }
.Millrace { color: #1f883d }
.limit { color: #54aeff }`

/** Draws the p99 latency over the offered rate as SVG, for the largest cluster. Null if the ramp has not run. */
export function curve(all: readonly Result[]): string | null {
  const ramped = all.filter((result) => rampSteps(result).length > 0).toSorted((a, b) => b.nodes - a.nodes)
  const [cluster, results] = byCluster(ramped)[0] ?? []
  if (results === undefined) return null
  const drawn = SYSTEMS.flatMap((system) => results.find((result) => result.system === system) ?? [])
  const ticks = rateTicks(Math.max(...drawn.flatMap(rampSteps).map(({ rate }) => rate)))
  const x = (rate: number): number => Math.round(PLOT.left + (rate / Math.max(...ticks)) * (PLOT.right - PLOT.left))
  const title = `p99 latency under a rising rate: ${cluster}`
  const shapes = [
    `<text class="title" x="${PLOT.left}" y="18">${title}</text>`,
    label(PLOT.left, 36, 'ms until the acknowledgment, logarithmic; less is better'),
    ...TICKS_MS.flatMap((ms) => [
      `<path class="${ms === LIMIT_MS ? 'threshold' : 'grid'}" d="M${PLOT.left} ${y(ms)}H${PLOT.right}"/>`,
      label(PLOT.left - 8, y(ms) + 4, `${ms === MAX_MS ? '≥ ' : ''}${ms.toLocaleString('en-US')}`, 'end'),
    ]),
    ...ticks.map((rate) => label(x(rate), PLOT.bottom + 18, figure(rate), 'middle')),
    label((PLOT.left + PLOT.right) / 2, PLOT.bottom + 38, 'records of 1 KB offered per second', 'middle'),
    ...drawn.map((result, at) => `<g class="${result.system}">${line(result, x)}${legend(result, at)}</g>`),
  ]
  const box = `width="${WIDTH}" height="${HEIGHT}" viewBox="0 0 ${WIDTH} ${HEIGHT}"`
  return `<svg xmlns="http://www.w3.org/2000/svg" ${box} role="img">\n<title>${title}</title>\n<style>${STYLE}\n</style>\n${shapes.join('\n')}\n</svg>\n`
}

function y(ms: number): number {
  const share = Math.log(Math.min(MAX_MS, Math.max(1, ms))) / Math.log(MAX_MS)
  return Math.round(PLOT.bottom - share * (PLOT.bottom - PLOT.top))
}

function rateTicks(maxRate: number): readonly number[] {
  const steps = [1e3, 1e4, 1e5, 1e6].flatMap((power) => [power, 2 * power, 5 * power])
  const step = steps.find((one) => one * MAX_RATE_TICKS >= maxRate) ?? maxRate
  return Array.from({ length: Math.ceil(maxRate / step) + 1 }, (_, at) => at * step)
}

function line(result: Result, x: (rate: number) => number): string {
  const points = rampSteps(result)
    .filter((step) => isComparable(result, step))
    .map(({ rate, p99Ms }) => [x(rate), y(p99Ms)])
  const circles = points.map(([left, top]) => `<circle cx="${left}" cy="${top}" r="3"/>`)
  return `<polyline points="${points.join(' ')}"/>${circles.join('')}`
}

function legend(result: Result, at: number): string {
  const [left, top] = [PLOT.right + 25, PLOT.top + at * LEGEND_STEP]
  const rate = highestRate(result)
  const missing = result.loads['ramp']?.failure === undefined ? 'not warm' : 'failed'
  return [
    `<polyline points="${left},${top} ${left + 22},${top}"/>`,
    `<text x="${left + 30}" y="${top + 4}">${nameOf(result)}</text>`,
    label(left + 30, top + 20, rate === null ? missing : `${figure(rate)}/s within ${LIMIT_MS} ms`),
  ].join('')
}

function label(left: number, top: number, text: string, anchor = 'start'): string {
  return `<text class="small" x="${left}" y="${top}" text-anchor="${anchor}">${text}</text>`
}
