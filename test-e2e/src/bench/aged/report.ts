// The tables of `npm run e2e -- aged`.
import { countText } from '@millrace/base'
import { markdownTable } from '../../harness/report/markdown-table.ts'
import { CLICK_PARTITIONS, CLICKS, FUTURE_PARTITION, MIB } from './contents.ts'
import type { Usage } from './probed-node.ts'
import type { AgedRun, Phase, Measurement } from './run.ts'

const count = (value: number): string => countText(Math.round(value))
const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`
const mebibytes = (bytes: number): string => `${bytes < 100 * MIB ? (bytes / MIB).toFixed(1) : count(bytes / MIB)} MiB`

export function bytesRead({ readBytes }: Usage): number {
  return Object.values(readBytes).reduce((sum, bytes) => sum + bytes, 0)
}

/** Returns the most bytes read from any one `clicks` partition, excluding the one with a future timestamp. */
export function bytesReadOfWritten({ readBytes }: Usage): number {
  const rising = CLICK_PARTITIONS.filter((partition) => partition !== FUTURE_PARTITION)
  return Math.max(...rising.map((partition) => readBytes[`${CLICKS}-${partition}`] ?? 0))
}

/** Returns the bytes read from the `clicks` partition that has a future timestamp. */
function bytesReadOfFuture({ readBytes }: Usage): number {
  return readBytes[`${CLICKS}-${FUTURE_PARTITION}`] ?? 0
}

/** Formats a step's measurement as a progress line. */
export function describeStep({ phase, step, wallMs, usage, failure }: Measurement): string {
  const used =
    usage === null
      ? ''
      : `, CPU ${seconds(usage.cpuMs)}, stall ${count(usage.stallMs)} ms (${count(usage.stallWallMs)} ms on the clock), ` +
        `read ${mebibytes(bytesRead(usage))}, memory ${mebibytes(usage.residentBytes)}`
  return `${phase}, ${step}: ${seconds(wallMs)}${used}${failure === null ? '' : `; FAILED: ${failure}`}`
}

type Row = readonly [name: string, cell: (run: AgedRun) => string]

function ofStart(phase: Phase, cell: (usage: Usage, wallMs: number) => string): Row[1] {
  return ({ steps }) => {
    const start = steps.find((step) => step.phase === phase)
    if (start === undefined || start.failure !== null || start.usage === null) return 'fails'
    return cell(start.usage, start.wallMs)
  }
}

function startRows(phase: Phase): Row[] {
  return [
    [`start ${phase}`, ofStart(phase, ({ cpuMs }, wallMs) => `${seconds(wallMs)} (CPU ${seconds(cpuMs)})`)],
    ['… bytes read', ofStart(phase, (usage) => mebibytes(bytesRead(usage)))],
  ]
}

/** Builds a table cell from the largest value of `field` among the successful steps. */
function largestCell(field: 'stallMs' | 'peakBytes', cell: (value: number, step: string) => string): Row[1] {
  const valueOf = ({ usage }: Measurement): number => usage?.[field] ?? 0
  return ({ steps }) => {
    const [largest] = steps.filter(({ failure }) => failure === null).sort((a, b) => valueOf(b) - valueOf(a))
    return largest === undefined ? 'fails' : cell(valueOf(largest), largest.step)
  }
}

const SUMMARY: readonly Row[] = [
  ['size of the logs', ({ logBytes }) => mebibytes(logBytes)],
  ...startRows('after a clean stop'),
  ['… memory', ofStart('after a clean stop', ({ residentBytes }) => mebibytes(residentBytes))],
  ...startRows('after a kill'),
  ['… of a partition that was being written', ofStart('after a kill', (usage) => mebibytes(bytesReadOfWritten(usage)))],
  ['… if its timestamps do not rise', ofStart('after a kill', (usage) => mebibytes(bytesReadOfFuture(usage)))],
  ['longest stall', largestCell('stallMs', (ms, step) => `${count(ms)} ms (${step})`)],
  ['most memory', largestCell('peakBytes', mebibytes)],
  ['failed steps', ({ steps }) => `${steps.filter(({ failure }) => failure !== null).length} of ${steps.length}`],
]

/** Formats a step's worst result across the phases that include it. */
function stepCell(name: string, { steps }: AgedRun): string {
  const same = steps.filter(({ step }) => step === name)
  if (same.length === 0) return 'not run'
  const failure = same.find((measured) => measured.failure !== null)?.failure
  if (typeof failure === 'string') return failure.replaceAll('|', '/').slice(0, 160)
  const max = (field: 'cpuMs' | 'stallMs'): number => Math.max(...same.map(({ usage }) => usage?.[field] ?? 0))
  return `${count(max('stallMs'))} ms of ${seconds(max('cpuMs'))}`
}

/** Formats the results with one column per run. `runs` is keyed by column title. */
export function tables(runs: ReadonlyMap<string, AgedRun>): string {
  const all = [...runs.values()]
  const table = (corner: string, rows: readonly Row[]): string =>
    markdownTable(
      [corner, ...runs.keys()],
      rows.map(([name, cell]) => [name, ...all.map(cell)]),
    )
  const names = new Set(all.flatMap(({ steps }) => steps.map(({ step }) => step)))
  const steps = [...names].map((name): Row => [name, (run) => stepCell(name, run)])
  return `${table('', SUMMARY)}\n\n${table('longest stall, of the CPU time of the step', steps)}`
}
