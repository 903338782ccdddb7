import { BAR_STYLE } from '../../harness/report/bar-style.ts'
import type { Load } from './loads.ts'
import { figure, loadsOf } from './report.ts'
import { byCluster, type Figures, computeFigures, isCold, nameOf, type Result } from './results.ts'
import { type SystemName, SYSTEMS } from './systems.ts'

const NAME_WIDTH = 230
const PANEL_WIDTH = 215
const BAR_WIDTH = 150
const BAR_HEIGHT = 10
const BAR_STEP = 12
const ROW_GAP = 12
const HEAD_HEIGHT = 70
const LEGEND_CHARACTER_WIDTH = 6

const COLORS: Readonly<Record<SystemName, string>> = {
  Kafka: 'bar',
  before: 'bar earlier',
  Millrace: 'bar own',
  limit: 'bar least',
}
const STYLE = `${BAR_STYLE}
.earlier { fill: #aceebb }
.least { fill: #d0d7de }
.lost { fill: #bf8700 }
@media (prefers-color-scheme: dark) { .earlier { fill: #1b4721 } .least { fill: #373e47 } .lost { fill: #d29922 } }`

interface Panel {
  readonly title: string
  readonly hint: string
  readonly value: (figures: Figures) => number
  readonly isWorse: (own: Figures, kafka: Figures) => boolean
}

const PANELS: readonly Panel[] = [
  {
    title: 'done in a second',
    hint: 'more is better',
    value: ({ perSecond }) => perSecond,
    isWorse: (own, kafka) => !own.keepsRate && own.perSecond < kafka.perSecond,
  },
  lessIsBetter('CPU for each: µs', ({ cpuMicroseconds }) => cpuMicroseconds),
  lessIsBetter('99th percentile: ms', ({ p99Ms }) => p99Ms),
]
const WIDTH = NAME_WIDTH + PANELS.length * PANEL_WIDTH

/** Draws all loads of the first column, on the largest cluster, as SVG. Each load has its own scale. */
export function picture(all: readonly Result[]): string {
  const [size = '', results = []] = byCluster(all.toSorted((a, b) => b.nodes - a.nodes))[0] ?? []
  const drawn = SYSTEMS.flatMap((system) => results.find((result) => result.system === system) ?? [])
  const shapes = [
    ...legend(drawn),
    `<text class="title" x="${NAME_WIDTH - 10}" y="${HEAD_HEIGHT - 26}" text-anchor="end">${size}</text>`,
    ...PANELS.map(({ title }, at) => `<text class="title" x="${leftOf(at)}" y="${HEAD_HEIGHT - 26}">${title}</text>`),
    ...PANELS.map(({ hint }, at) => `<text class="small" x="${leftOf(at)}" y="${HEAD_HEIGHT - 12}">${hint}</text>`),
  ]
  let top = HEAD_HEIGHT
  for (const load of loadsOf(drawn)) {
    const players = drawn.filter(({ loads }) => load.name in loads)
    const height = players.length * BAR_STEP
    shapes.push(`<text x="${NAME_WIDTH - 10}" y="${top + height / 2 + 3}" text-anchor="end">${load.title}</text>`)
    for (const [at, panel] of PANELS.entries())
      shapes.push(`<g transform="translate(${leftOf(at)} ${top})">${bars(panel, load, players).join('')}</g>`)
    top += height + ROW_GAP
  }
  const box = `width="${WIDTH}" height="${top}" viewBox="0 0 ${WIDTH} ${top}"`
  const title = 'Apache Kafka and Millrace: speed, processor time and latency in each load'
  return `<svg xmlns="http://www.w3.org/2000/svg" ${box} role="img">\n<title>${title}</title>\n<style>${STYLE}\n</style>\n${shapes.join('\n')}\n</svg>\n`
}

function lessIsBetter(title: string, value: Panel['value']): Panel {
  return { title, hint: 'less is better', value, isWorse: (own, kafka) => value(own) > value(kafka) }
}

function leftOf(panel: number): number {
  return NAME_WIDTH + panel * PANEL_WIDTH
}

function legend(drawn: readonly Result[]): readonly string[] {
  const entries = drawn.map((result) => [
    COLORS[result.system],
    result.system === 'limit' ? 'baseline program' : nameOf(result),
  ])
  let next = NAME_WIDTH
  return [...entries, ['bar lost', 'Millrace, worse than Kafka']].map(([color, name = '']) => {
    const left = next
    next += 32 + name.length * LEGEND_CHARACTER_WIDTH
    return `<rect class="${color}" x="${left}" y="4" width="11" height="11" rx="2"/><text class="small" x="${left + 16}" y="14">${name}</text>`
  })
}

function bars({ value, isWorse }: Panel, load: Load, players: readonly Result[]): readonly string[] {
  const figures = players.map((result) => computeFigures(result, load))
  const max = Math.max(...figures.map((one) => (one === null ? 0 : value(one))))
  const kafka = figures[players.findIndex(({ system }) => system === 'Kafka')] ?? null
  return players.map((result, at) => {
    const { system, loads } = result
    const [own = null, top] = [figures[at], at * BAR_STEP]
    const label = (left: number, text: string): string =>
      `<text class="small" x="${left.toFixed(1)}" y="${top + 9}">${text}</text>`
    if (own === null) return label(0, isCold(result, load) ? 'not warm' : 'failed')
    if (max === 0) return ''
    const width = Math.max(1, (value(own) / max) * BAR_WIDTH)
    const color = system === 'Millrace' && kafka !== null && isWorse(own, kafka) ? 'bar lost' : COLORS[system]
    const text = `${figure(value(own))}${loads[load.name]?.failure === undefined ? '' : ', failed'}`
    return `<rect class="${color}" y="${top}" width="${width.toFixed(1)}" height="${BAR_HEIGHT}" rx="2"/>${label(width + 5, text)}`
  })
}
