// The results as Markdown.
import { markdownTable } from '../../harness/report/markdown-table.ts'
import { type Load, LOADS } from './loads.ts'
import { highestRate, LIMIT_MS, rampSteps } from './ramp.ts'
import {
  byCluster,
  type Counts,
  computeFigures,
  isCold,
  isComparable,
  median,
  nameOf,
  type Result,
  findResult,
  type Window,
} from './results.ts'
import { COLUMNS } from './systems.ts'

const NOT_WARM = 'A cell is empty if Kafka was not warm: its JIT compilers took more than 5% of its CPU time.'
const NONE = '–'
const FAILURE_CHARACTERS = 160

type Row = readonly string[]

/**
 * Formats all result tables: ratios to Kafka, absolute figures, the ramp, counts, memory, startup and failover. Empty
 * tables are omitted.
 */
export function tables(all: readonly Result[]): string {
  return byCluster(all)
    .flatMap(([size, results]) => [ratios, times, distance, ramp, counts, others].map((table) => table(size, results)))
    .filter((table) => table !== '')
    .join('\n\n')
}

/** Formats a measurement window for a progress line. */
export function summary({ done, seconds, cpuMs, compilerMs, p99Ms }: Window): string {
  const speed = `${figure(done / seconds)} a second, ${figure((cpuMs * 1_000) / done)} µs of CPU each`
  return `${speed}, p99 ${figure(p99Ms)} ms, compiling ${percent(compilerMs / Math.max(1, cpuMs + compilerMs))}`
}

/** Formats a number with two or three significant digits, always keeping the whole integer part. */
export function figure(value: number): string {
  const digits = value === 0 || value >= 100 ? 0 : value >= 10 ? 1 : value >= 0.1 ? 2 : 3
  return value.toLocaleString('en-US', { minimumFractionDigits: digits, maximumFractionDigits: digits })
}

/** Returns the measured loads, excluding the ramp. */
export function loadsOf(results: readonly Result[]): readonly Load[] {
  return LOADS.filter(({ name, isRamp }) => !isRamp && results.some(({ loads }) => name in loads))
}

function ratios(size: string, results: readonly Result[]): string {
  const pairs = COLUMNS.flatMap((column) =>
    (['before', 'Millrace'] as const).flatMap((system) => {
      const [own, kafka] = [findResult(results, system, column.Millrace), findResult(results, 'Kafka', column.Kafka)]
      return own === undefined || kafka === undefined ? [] : [{ system, own, kafka, title: column.title }]
    }),
  ).filter(
    (pair, at, all) => pair.system === 'Millrace' || at === all.findIndex(({ system }) => system === pair.system),
  )
  const loads = loadsOf(results)
  if (pairs.length === 0 || loads.length === 0) return ''
  const hasVariants = pairs.some(({ title }) => title !== COLUMNS[0].title)
  const heads = pairs.map(({ system, own, title }) =>
    system === 'Millrace' && hasVariants ? title : versionedName(own),
  )
  const rows = loads.map((load) => [capitalize(load.title), ...pairs.map(({ own, kafka }) => ratio(own, kafka, load))])
  const legend = [
    "Each cell is throughput / CPU time / p99 latency, as multiples of Kafka's. Bold is worse than Kafka.",
    '"=" is a fixed rate that both keep.',
    ...(rows.flat().some((cell) => cell === '') ? [NOT_WARM] : []),
  ]
  return `${markdownTable([size, ...heads], rows)}\n\n${legend.join(' ')}`
}

function ratio(own: Result, kafka: Result, load: Load): string {
  if (!(load.name in own.loads)) return NONE
  const [ours, theirs] = [computeFigures(own, load), computeFigures(kafka, load)]
  const failed = [own, kafka].find(({ loads }) => loads[load.name]?.failure !== undefined)
  const note = failed === undefined ? null : failed === own ? '**failed**' : 'Kafka failed'
  if (ours === null || theirs === null) return note ?? (isCold(kafka, load) ? '' : NONE)
  const multiple = (value: number, isWorse: (shown: number) => boolean): string => {
    const shown = value.toFixed(value < 10 ? 2 : 0)
    return isWorse(Number(shown)) ? `**${shown}**` : shown
  }
  const parts = [
    ours.keepsRate && theirs.keepsRate ? '=' : multiple(ours.perSecond / theirs.perSecond, (shown) => shown < 1),
    multiple(ours.cpuMicroseconds / theirs.cpuMicroseconds, (shown) => shown > 1),
    theirs.p99Ms === 0 ? NONE : multiple(ours.p99Ms / theirs.p99Ms, (shown) => shown > 1),
  ]
  return `${parts.join(' / ')}${note === null ? '' : `, then ${note}`}`
}

function times(size: string, results: readonly Result[]): string {
  const hasLink = results.some(({ link }) => link !== undefined)
  const heads = [
    'Per second',
    'CPU each (µs)',
    'CPU per request (µs)',
    'Median (ms)',
    'p99 (ms)',
    ...(hasLink ? ['Round trip (ms)', 'Proxy, of a core'] : []),
    'Compiling',
    'Rounds',
  ]
  return tableByLoad([size, '', ...heads], results, (result, load) => {
    const outcome = result.loads[load.name]
    const found = computeFigures(result, load)
    const failed = outcome?.failure === undefined ? null : failure(outcome.failure)
    const note = failed ?? (isCold(result, load) ? 'not warm' : null)
    if (found === null) return note === null ? null : [note, ...heads.slice(1).map(() => '')]
    const { rounds } = found
    return [
      `${figure(found.perSecond)}${rounds > 1 ? ` ± ${percent(found.spread)}` : ''}`,
      figure(found.cpuMicroseconds),
      figure(found.requestCpuMicroseconds),
      ...[found.medianMs, found.p99Ms].map((ms) => (ms === 0 ? NONE : figure(ms))),
      ...(hasLink ? [figure(found.roundTripMs), percent(found.proxyShare)] : []),
      percent(found.compilerShare),
      failed === null ? `${rounds}` : `${rounds}, then ${failed}`,
    ]
  })
}

function distance(_size: string, [first]: readonly Result[]): string {
  if (first?.link === undefined) return ''
  const { kind, roundTripMs } = first.link
  return `Without a load, a round trip between nodes takes ${figure(roundTripMs)} ms through ${kind === 'proxy' ? 'the proxy' : kind}.`
}

function ramp(size: string, results: readonly Result[]): string {
  const ramped = results.filter(({ loads }) => 'ramp' in loads)
  if (ramped.length === 0) return ''
  const rates = new Set(ramped.flatMap(rampSteps).map(({ rate }) => rate))
  const latency = (result: Result, rate: number): string => {
    const step = rampSteps(result).find((candidate) => candidate.rate === rate)
    if (step === undefined) return NONE
    return isComparable(result, step) ? figure(step.p99Ms) : ''
  }
  const rows = Array.from(rates, (rate) => [
    `${figure(rate)} records/s`,
    ...ramped.map((system) => latency(system, rate)),
  ])
  const highest = [`Highest rate within ${LIMIT_MS} ms`, ...ramped.map(highestRateCell)]
  return markdownTable([`${size}: p99 latency (ms)`, ...ramped.map(versionedName)], [...rows, highest])
}

function highestRateCell(result: Result): string {
  const [rate, failed] = [highestRate(result), result.loads['ramp']?.failure]
  if (failed !== undefined) return failure(failed)
  return rate === null ? '' : figure(rate)
}

function versionedName(result: Result): string {
  const { system, version } = result
  if (version === undefined) return nameOf(result)
  return system === 'Kafka'
    ? nameOf(result).replace(system, `${system} ${version}`)
    : `${nameOf(result)} (\`${version.slice(0, 9)}\`)`
}

/** Capitalizes a title unless it starts with a codec name. */
export function capitalize(title: string): string {
  return title.replace(/^(?!lz4|zstd)./, (first) => first.toUpperCase())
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

/** Builds a table with a row per load and system, skipping those for which `cells` returns null. */
function tableByLoad(head: Row, results: readonly Result[], cells: (result: Result, load: Load) => Row | null): string {
  const rows = loadsOf(results).flatMap((load) =>
    results
      .flatMap((result) => {
        const found = cells(result, load)
        return found === null ? [] : [[nameOf(result), ...found]]
      })
      .map((row, at) => [at === 0 ? capitalize(load.title) : '', ...row]),
  )
  return rows.length === 0 ? '' : markdownTable(head, rows)
}

function others(size: string, results: readonly Result[]): string {
  // List Kafka once, because its two flush modes share the same nodes.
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
    [size, 'Peak memory, all nodes (MB)', 'Startup (s)', 'Write pause when a leader is killed (ms)'],
    rows,
  )
}

function failure(text: string): string {
  return `failed (${text
    .replaceAll(/[\s|]+/g, ' ')
    .trim()
    .slice(0, FAILURE_CHARACTERS)})`
}

export function percent(share: number): string {
  return `${(share * 100).toFixed(0)}%`
}
