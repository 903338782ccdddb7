import { markdownTable } from '../../../harness/report/markdown-table.ts'
import { figure } from '../report.ts'
import type { DiskModel } from './model-disk.ts'
import { NEIGHBOURS, type Neighbour } from './neighbours.ts'

/** The result of one round: the measured producer's latencies and the competing workload's throughput. */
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

/** A table in Markdown for each disk. */
export function tables(results: readonly Result[]): string {
  const table = (own: readonly Result[]): string => {
    const [head = [], ...rows] = tableRows(own)
    const legend = "The small producer's p99 in ms, and in parentheses the neighbour's rate"
    return `${caption(own[0] as Result)}. ${legend}:\n\n${markdownTable(head, rows)}`
  }
  return byDisk(results).map(table).join('\n\n')
}

/** Returns the header and a row for each neighbour. All results must be from the same disk. */
export function tableRows(results: readonly Result[]): string[][] {
  const systems = [...new Set(results.map(({ system }) => system))]
  const rows = byNeighbour(results).map(([{ title, unit }, cells]) => [
    unit === '' ? title : `${title} (${unit})`,
    ...systems.map((name) => cellText(cells.find(({ system }) => system === name))),
  ])
  return [['Neighbour', ...systems], ...rows]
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
  if (result === undefined) return '–'
  if (result.failure !== undefined) return 'failed'
  const rate = median(result, 'rate')
  return `${figure(median(result, 'p99Ms'))}${rate > 0 ? ` (${figure(rate)})` : ''}`
}

function median({ rounds }: Result, field: keyof Measurement): number {
  const sorted = rounds.map((round) => round[field]).toSorted((a, b) => a - b)
  const middle = (sorted.length - 1) / 2
  return ((sorted[Math.floor(middle)] ?? 0) + (sorted[Math.ceil(middle)] ?? 0)) / 2
}
