// What a run saves as JSON, and the figures that the tables derive from it.
import type { WindowResult } from './java-clients.ts'
import type { Load } from './loads.ts'
import type { Deployment, Flush, Setup, SystemName } from './systems.ts'

/** JIT compilers are idle if they take at most this share of a system's CPU time. */
const RESTING_SHARE = 0.05
/** A system sustains a load if it reaches this fraction of the target rate. */
const KEPT_SHARE = 0.97

/** How traffic between nodes is delayed, and the median round-trip time of the idle link. */
export interface LinkDelay {
  readonly kind: 'netem' | 'proxy'
  readonly roundTripMs: number
}

/** Measurements of the link between nodes during a window. */
export interface LinkUsage {
  readonly roundTripMs: number
  readonly proxyCpuMs: number
}

/** One measurement window. CPU times are defined as in `Usage`. */
export interface Window extends WindowResult {
  readonly cpuMs: number
  readonly compilerMs: number
  readonly link?: LinkUsage
}

/** One measurement of the `ramp` load, whose rate rises in steps. `rate` is the target, in records per second. */
export interface Step extends Window {
  readonly rate: number
}

/** Counts for one window, summed over all nodes. A count is null if this machine cannot measure it. */
export interface Counts extends Pick<WindowResult, 'done' | 'requests' | 'producedBytes'> {
  readonly systemCalls: number | null
  readonly contextSwitches: number
  readonly allocatedBytes: number
  /** The bytes written to the block device, including those of other processes and the file system itself. */
  readonly diskBytes: number | null
}

/** The results of one load on one system. */
export interface Outcome {
  readonly rounds: Window[]
  /** The results per rate. The `ramp` load has these instead of `rounds`. */
  steps?: Step[]
  counts?: Counts
  failure?: string
}

/** All measurements of one system in one setup. */
export interface Result extends Setup {
  readonly system: SystemName
  /** Kafka's version, or the commit of the earlier Millrace version. */
  readonly version?: string | undefined
  /** The deployment, which defaults to `plain`. */
  readonly deployment?: Deployment
  link?: LinkDelay | undefined
  /** The outcomes, by load name. */
  readonly loads: Record<string, Outcome>
  readonly failoversMs: number[]
  startMs?: number | undefined
  peakMegabytes?: number
  /** Why the start or a failover has failed. */
  failure?: string
}

/** The medians of the rounds. */
export interface Figures {
  readonly perSecond: number
  /** Half the distance between the slowest and the fastest round, as a share of `perSecond`. */
  readonly spread: number
  readonly keepsRate: boolean
  /** The CPU time per record, transaction or commit. */
  readonly cpuMicroseconds: number
  readonly requestCpuMicroseconds: number
  readonly medianMs: number
  readonly p99Ms: number
  readonly compilerShare: number
  readonly rounds: number
  /** The round trip between nodes, or 0 in the plain deployment. */
  readonly roundTripMs: number
  /** The share of one core that the proxy between the nodes takes. */
  readonly proxyShare: number
}

export const compilerShare = ({ cpuMs, compilerMs }: Pick<Window, 'cpuMs' | 'compilerMs'>): number =>
  compilerMs / Math.max(1, cpuMs + compilerMs)

export function isResting(window: Window): boolean {
  return compilerShare(window) <= RESTING_SHARE
}

/**
 * Whether a window is a valid measurement. Kafka's windows count only if its JVM had warmed up. Millrace's windows
 * always count, and include its JIT time.
 */
export function isComparable({ system }: Pick<Result, 'system'>, window: Window): boolean {
  return system !== 'Kafka' || isResting(window)
}

/** Whether a system has run a load, but was never warm enough for a valid result. */
export function isCold(result: Result, load: Load): boolean {
  return (result.loads[load.name]?.rounds.length ?? 0) > 0 && computeFigures(result, load) === null
}

/** Returns the median. For an even count it averages the middle two, to avoid a bias in either direction. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  return ((sorted[(sorted.length - 1) >> 1] ?? 0) + (sorted[sorted.length >> 1] ?? 0)) / 2
}

/** Returns a system's summary figures for a load, or null if no round of that load gave a valid measurement. */
export function computeFigures(result: Result | undefined, load: Load): Figures | null {
  const rounds = result?.loads[load.name]?.rounds.filter((window) => isComparable(result, window)) ?? []
  if (rounds.length === 0) return null
  const middle = (value: (window: Window) => number): number => median(rounds.map(value))
  const speeds = rounds.map(({ done, seconds }) => done / seconds)
  const perSecond = median(speeds)
  return {
    perSecond,
    spread: (Math.max(...speeds) - Math.min(...speeds)) / 2 / perSecond,
    keepsRate: load.rate > 0 && perSecond >= KEPT_SHARE * load.rate,
    cpuMicroseconds: middle(({ cpuMs, done }) => (cpuMs * 1_000) / done),
    requestCpuMicroseconds: middle(({ cpuMs, requests }) => (cpuMs * 1_000) / Math.max(1, requests)),
    medianMs: middle(({ medianMs }) => medianMs),
    p99Ms: middle(({ p99Ms }) => p99Ms),
    compilerShare: middle(compilerShare),
    rounds: rounds.length,
    roundTripMs: middle(({ link }) => link?.roundTripMs ?? 0),
    proxyShare: middle(({ link, seconds }) => (link?.proxyCpuMs ?? 0) / 1_000 / seconds),
  }
}

export function findResult(results: readonly Result[], system: SystemName, flush: Flush): Result | undefined {
  return results.find((result) => result.system === system && result.flush === flush)
}

/** Returns a system's display name, with a suffix if its flush mode is not the default. */
export function nameOf({ system, flush }: Pick<Result, 'system' | 'flush'>): string {
  if (system === 'Kafka') return flush === 'durable' ? 'Kafka, synced' : system
  const name = { before: 'Millrace before', Millrace: 'Millrace' }[system]
  return flush === 'durable' ? name : `${name}, not synced`
}

/** The results for each number of nodes and deployment. */
export function byCluster(results: readonly Result[]): readonly (readonly [string, readonly Result[]])[] {
  return [
    ...Map.groupBy(
      results,
      ({ nodes, deployment = 'plain' }) => `${nodes === 1 ? 'one node' : `${nodes} nodes`}, ${deployment}`,
    ),
  ]
}
