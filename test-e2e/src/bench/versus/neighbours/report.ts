import { BAR_STYLE } from '../../../harness/report/bar-style.ts'
import { markdownTable } from '../../../harness/report/markdown-table.ts'
import { figure } from '../report.ts'
import type { DiskModel } from './model-disk.ts'
import { NEIGHBOURS, type Neighbour } from './neighbours.ts'

/** One round: the latencies of the small producer, and the rate of its neighbour. */
export interface Measurement {
  readonly sends: number
  readonly medianMs: number
  readonly p99Ms: number
  readonly maxMs: number
  readonly rate: number
}

/** One cell of a table. */
export interface Result {
  readonly disk: DiskModel
  readonly megabytes: number
  readonly system: string
  readonly neighbour: string
  readonly rounds: Measurement[]
  failure?: string
}

const LAYOUT = { width: 860, systemsRight: 310, latencyLeft: 320, latencyWidth: 270, rateLeft: 640, rateWidth: 130 }
const ROW_HEIGHT = 14

/** A table in Markdown for each disk. */
export function tables(results: readonly Result[]): string {
  const table = (own: readonly Result[]): string => {
    const systems = [...new Set(own.map(({ system }) => system))]
    const rows = byNeighbour(own).map(([{ title, unit }, cells]) => [
      unit === '' ? title : `${title} (${unit})`,
      ...systems.map((name) => cellText(cells.find(({ system }) => system === name))),
    ])
    const legend = "The small producer's p99 in ms, and in parentheses the neighbour's rate"
    return `${caption(own[0] as Result)}. ${legend}:\n\n${markdownTable(['Beside it', ...systems], rows)}`
  }
  return byDisk(results).map(table).join('\n\n')
}

/** Draws the results of the first disk as SVG. All latencies share a logarithmic scale that begins at 1 ms. */
export function picture(results: readonly Result[]): string {
  const [own = []] = byDisk(results)
  const { width, systemsRight, latencyLeft, latencyWidth, rateLeft, rateWidth } = LAYOUT
  const maxMs = Math.max(10, ...own.map((result) => median(result, 'p99Ms')))
  const shapes = [
    `<text class="small" y="12">${own[0] === undefined ? '' : caption(own[0])}</text>`,
    '<text class="title" y="36">Beside a producer of 100 records/s</text>',
    `<text class="title" x="${latencyLeft}" y="36">Its p99 in ms (logarithmic; less is better)</text>`,
    `<text class="title" x="${rateLeft}" y="36">The neighbour's rate</text>`,
  ]
  let top = 50
  for (const [{ title, unit }, cells] of byNeighbour(own)) {
    const maxRate = Math.max(...cells.map((result) => median(result, 'rate')))
    shapes.push(`<text y="${top + 10}">${title}</text>`)
    for (const result of cells) {
      const [p99Ms, rate] = [median(result, 'p99Ms'), median(result, 'rate')]
      const bar = (left: number, length: number, label: string): string =>
        `<rect class="${result.system === 'Millrace' ? 'bar own' : 'bar'}" x="${left}" y="${top}" width="${Math.max(1, length).toFixed(1)}" height="11" rx="2"/>` +
        `<text class="small" x="${(left + Math.max(1, length) + 5).toFixed(1)}" y="${top + 10}">${label}</text>`
      const label = result.failure === undefined ? figure(p99Ms) : 'failed'
      shapes.push(
        `<text class="small" x="${systemsRight}" y="${top + 10}" text-anchor="end">${result.system}</text>`,
        bar(latencyLeft, (latencyWidth * Math.log(p99Ms)) / Math.log(maxMs), label),
      )
      if (rate > 0) shapes.push(bar(rateLeft, (rateWidth * rate) / maxRate, `${figure(rate)} ${unit}`))
      top += ROW_HEIGHT
    }
    top += ROW_HEIGHT
  }
  const box = `width="${width}" height="${top}" viewBox="0 0 ${width} ${top}"`
  const title = '<title>The latency of a small producer beside other workloads</title>'
  return `<svg xmlns="http://www.w3.org/2000/svg" ${box} role="img">\n${title}\n<style>${BAR_STYLE}\n</style>\n${shapes.join('\n')}\n</svg>\n`
}

function byDisk(results: readonly Result[]): readonly (readonly Result[])[] {
  return [...Map.groupBy(results, caption).values()]
}

function byNeighbour(results: readonly Result[]): readonly (readonly [Neighbour, readonly Result[]])[] {
  const cellsOf = ({ name }: Neighbour): Result[] => results.filter(({ neighbour }) => neighbour === name)
  return NEIGHBOURS.map((neighbour) => [neighbour, cellsOf(neighbour)] as const).filter(([, cells]) => cells.length > 0)
}

function caption({ disk, megabytes }: Result): string {
  return `${megabytes.toLocaleString('en-US')} MB on a disk with ${figure(disk.iops)} IOPS, ${disk.mebibytesPerSecond} MiB/s and ${disk.latencyMs} ms`
}

function cellText(result: Result | undefined): string {
  if (result === undefined) return ''
  if (result.failure !== undefined) return 'failed'
  const rate = median(result, 'rate')
  return `${figure(median(result, 'p99Ms'))}${rate > 0 ? ` (${figure(rate)})` : ''}`
}

function median({ rounds }: Result, field: keyof Measurement): number {
  const sorted = rounds.map((round) => round[field]).toSorted((a, b) => a - b)
  const middle = (sorted.length - 1) / 2
  return ((sorted[Math.floor(middle)] ?? 0) + (sorted[Math.ceil(middle)] ?? 0)) / 2
}
