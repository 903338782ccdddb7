// The results as Markdown.
import { markdownTable } from '../../harness/report/markdown-table.ts'
import { type Load, LOADS } from './loads.ts'
import { bySize, type Counts, figuresOf, median, nameOf, type Result, resultOf, type Window } from './results.ts'
import { COLUMNS } from './systems.ts'

export const NOT_WARM = '† Kafka was not warm: its compilers took more than 5 % of its processor time.'

const NONE = '–'
const FAILURE_CHARACTERS = 160

type Row = readonly string[]

/** Multiples of Kafka's figures, the figures themselves, the counts, and memory, start and failover. A table without rows is left out. */
export function tables(all: readonly Result[]): string {
  return bySize(all)
    .flatMap(([size, results]) => [ratios, times, counts, others].map((table) => table(size, results)))
    .filter((table) => table !== '')
    .join('\n\n')
}

/** A window in a line of progress. */
export function summary({ done, seconds, cpuMs, compilerMs, p99Ms }: Window): string {
  const speed = `${figure(done / seconds)} a second, ${figure((cpuMs * 1_000) / done)} µs of CPU each`
  return `${speed}, p99 ${figure(p99Ms)} ms, compiling ${percent(compilerMs / Math.max(1, cpuMs + compilerMs))}`
}

/** Two or three significant digits, and all of an integer. */
export function figure(value: number): string {
  const digits = value === 0 || value >= 100 ? 0 : value >= 10 ? 1 : value >= 0.1 ? 2 : 3
  return value.toLocaleString('en-US', { minimumFractionDigits: digits, maximumFractionDigits: digits })
}

export function loadsOf(results: readonly Result[]): readonly Load[] {
  return LOADS.filter(({ name }) => results.some(({ loads }) => name in loads))
}

function ratios(size: string, results: readonly Result[]): string {
  const pairs = COLUMNS.flatMap((column) =>
    (['before', 'Millrace', 'limit'] as const).flatMap((system) => {
      const [own, kafka] = [resultOf(results, system, column.Millrace), resultOf(results, 'Kafka', column.Kafka)]
      return own === undefined || kafka === undefined ? [] : [{ system, own, kafka, title: column.title }]
    }),
  ).filter(
    (pair, at, all) => pair.system === 'Millrace' || at === all.findIndex(({ system }) => system === pair.system),
  )
  const loads = loadsOf(results)
  if (pairs.length === 0 || loads.length === 0) return ''
  const heads = pairs.map(({ system, title }) => (system === 'Millrace' ? title : nameOf({ system, flush: 'durable' })))
  const rows = loads.map((load) => [load.title, ...pairs.map(({ own, kafka }) => ratio(own, kafka, load))])
  const legend = [
    "Each cell is speed / processor time / 99th percentile, as multiples of Kafka's. Bold is worse than Kafka.",
    '"=" is a fixed rate that both keep.',
    ...(rows.flat().some((cell) => cell.endsWith('†')) ? [NOT_WARM] : []),
  ]
  return `${markdownTable([size, ...heads], rows)}\n\n${legend.join(' ')}`
}

function ratio(own: Result, kafka: Result, load: Load): string {
  if (!(load.name in own.loads)) return NONE
  const [ours, theirs] = [figuresOf(own, load), figuresOf(kafka, load)]
  const failed = [own, kafka].find(({ loads }) => loads[load.name]?.failure !== undefined)
  const note = failed === undefined ? null : failed === own ? '**failed**' : 'Kafka failed'
  if (ours === null || theirs === null) return note ?? NONE
  const multiple = (value: number, isWorse: (shown: number) => boolean): string => {
    const shown = value.toFixed(value < 10 ? 2 : 0)
    return isWorse(Number(shown)) ? `**${shown}**` : shown
  }
  const parts = [
    ours.keepsRate && theirs.keepsRate ? '=' : multiple(ours.perSecond / theirs.perSecond, (shown) => shown < 1),
    multiple(ours.cpuMicroseconds / theirs.cpuMicroseconds, (shown) => shown > 1),
    theirs.p99Ms === 0 ? NONE : multiple(ours.p99Ms / theirs.p99Ms, (shown) => shown > 1),
  ]
  return `${parts.join(' / ')}${note === null ? '' : `, then ${note}`}${theirs.isWarm ? '' : ' †'}`
}

function times(size: string, results: readonly Result[]): string {
  const heads = [
    'a second',
    'CPU for each: µs',
    'CPU for a request: µs',
    'median: ms',
    '99 %: ms',
    'compiling',
    'rounds',
  ]
  return tableByLoad([size, '', ...heads], results, (result, load) => {
    const outcome = result.loads[load.name]
    const found = figuresOf(result, load)
    const failed = outcome?.failure === undefined ? null : failure(outcome.failure)
    if (found === null) return failed === null ? null : [failed, ...heads.slice(1).map(() => '')]
    const rounds = outcome?.rounds.length ?? 0
    return [
      `${figure(found.perSecond)}${rounds > 1 ? ` ± ${percent(found.spread)}` : ''}`,
      figure(found.cpuMicroseconds),
      figure(found.requestCpuMicroseconds),
      ...[found.medianMs, found.p99Ms].map((ms) => (ms === 0 ? NONE : figure(ms))),
      percent(found.compilerShare),
      failed === null ? `${rounds}` : `${rounds}, then ${failed}`,
    ]
  })
}

function counts(size: string, results: readonly Result[]): string {
  const heads = [
    'done in a request',
    'system calls',
    'context switches',
    'allocated: KB',
    'disk bytes for each byte produced',
  ]
  return tableByLoad([`${size}, for each request`, '', ...heads], results, (result, load) => {
    const found = result.loads[load.name]?.counts
    return found === undefined ? null : countCells(found)
  })
}

function countCells({
  done,
  requests,
  systemCalls,
  contextSwitches,
  allocatedBytes,
  diskBytes,
  producedBytes,
}: Counts): Row {
  const each = (count: number | null, of: number): string => (count === null || of === 0 ? NONE : figure(count / of))
  return [
    ...[done, systemCalls, contextSwitches, allocatedBytes / 1_000].map((count) => each(count, requests)),
    each(diskBytes, producedBytes),
  ]
}

/** A row for each load and each system that `cells` has something for. */
function tableByLoad(head: Row, results: readonly Result[], cells: (result: Result, load: Load) => Row | null): string {
  const rows = loadsOf(results).flatMap((load) =>
    results
      .flatMap((result) => {
        const found = cells(result, load)
        return found === null ? [] : [[nameOf(result), ...found]]
      })
      .map((row, at) => [at === 0 ? load.title : '', ...row]),
  )
  return rows.length === 0 ? '' : markdownTable(head, rows)
}

function others(size: string, results: readonly Result[]): string {
  // Kafka's two ways share their nodes.
  const kafka = results.find(({ system }) => system === 'Kafka')
  const rows = results
    .filter((result) => result.system !== 'Kafka' || result === kafka)
    .map((result) => [
      `${nameOf(result)}${result.failure === undefined ? '' : `: ${failure(result.failure)}`}`,
      result.peakMegabytes === undefined ? NONE : figure(result.peakMegabytes),
      result.startMs === undefined ? NONE : (result.startMs / 1_000).toFixed(1),
      result.failoversMs.length === 0 ? NONE : figure(median(result.failoversMs)),
    ])
  return markdownTable(
    [size, 'peak memory, all nodes: MB', 'start: s', 'a leader dies, no acknowledgement for: ms'],
    rows,
  )
}

function failure(text: string): string {
  return `failed (${text
    .replaceAll(/[\s|]+/g, ' ')
    .trim()
    .slice(0, FAILURE_CHARACTERS)})`
}

function percent(share: number): string {
  return `${(share * 100).toFixed(0)} %`
}
