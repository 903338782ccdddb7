import type { Clock, Logger, World } from '@millrace/base'
import { type ClockCheckpoint, type ClockSample, ClockTrust, type NodeClock, type TimeBounds } from './clock-trust.ts'

/**
 * The time bounds are cached, because every append reads the clock. They are recomputed after this long, or if the wall
 * clock jumps by this much.
 */
const BOUNDS_CACHE_MS = 1000
/**
 * The maximum round trip for a usable clock reading. A longer delay would make the other clocks appear to be behind.
 */
const MAX_ROUND_TRIP_US = 10_000_000
const LOG_AGAIN_MS = 3_600_000

/** How far a broker trusts its wall clock. */
export interface ClockStatus {
  /**
   * How far our wall clock is ahead of the majority of the cluster's clocks. It is 0 if they agree or there is no
   * majority.
   */
  readonly offsetMs: number
  /** How much the uncertainty about the time may delay expiry. */
  readonly uncertaintyMs: number
  /** The nodes whose clocks disagree with the majority. */
  readonly wrongNodes: readonly number[]
}

/** The clock that all broker components use: the machine's clock, corrected by `ClockTrust`. */
export class TrustedClock implements Clock {
  private readonly machine: Clock
  private readonly log: Logger
  private readonly nodeId: number
  private readonly trust: ClockTrust
  private cached: { readonly atMs: number; readonly ownMs: number; readonly verdict: TimeBounds } | null = null
  private logged: { readonly problem: string | null; readonly atMs: number } = { problem: null, atMs: 0 }

  constructor({ clock, log }: Pick<World, 'clock' | 'log'>, nodeId: number) {
    this.machine = clock
    this.log = log
    this.nodeId = nodeId
    this.trust = new ClockTrust(nodeId)
  }

  /**
   * Whether the broker started with empty disks within the last hour, and so had no history to check its clock against.
   */
  get isNew(): boolean {
    return this.machine.isExact !== true && this.trust.isNew(this.sample())
  }

  monotonicUs(): number {
    return this.machine.monotonicUs()
  }

  /** An upper bound on the true time. Use it for timestamps. */
  wallMs(): number {
    return this.read('latestMs')
  }

  /**
   * A lower bound on the true time. Use it for expiry and deadlines. It is 0 until the clock has been compared with the
   * cluster's.
   */
  earliestMs(): number {
    return this.trust.hasCompared ? this.read('earliestMs') : 0
  }

  /**
   * The latest time that more than half of the cluster's clocks have reached, or 0 until we have received their
   * readings.
   *
   * This time decides when scheduled records are due. `earliestMs` is unsuitable, because it follows the local clock
   * even if that is slightly wrong. `earliestMs` also treats downtime as a clock jump, which would delay deliveries by
   * an hour.
   */
  reachedMs(): number {
    return this.trust.hasCompared ? this.trust.reached(this.sample()) : 0
  }

  /**
   * Returns a function that corrects timestamps from wrong clocks, so that they can be compared with the current
   * `earliestMs`.
   */
  timestampCorrection(): (timestampMs: number) => number {
    if (!this.trust.hasCompared) return (timestampMs) => timestampMs
    const sample = this.sample()
    const { earliestMs } = this.bounds(sample)
    return (timestampMs) => this.trust.history.correct(timestampMs, earliestMs, sample.monotonicMs + earliestMs)
  }

  restore(checkpoint: ClockCheckpoint): void {
    if (this.machine.isExact !== true) this.trust.restore(this.sample(), checkpoint)
    this.cached = null
  }

  checkpoint(): ClockCheckpoint | null {
    return this.trust.checkpoint(this.sample())
  }

  /** Returns the clock readings that this broker sends in a heartbeat. */
  reading(): NodeClock {
    const sample = this.sample()
    return { nodeId: this.nodeId, wallMs: sample.wallMs, establishedMs: this.trust.established(sample) }
  }

  /** Processes the clock readings in a heartbeat response. `sentUs` is when the heartbeat was sent. */
  compare(clocks: readonly NodeClock[], sentUs: number): void {
    if (this.monotonicUs() - sentUs > MAX_ROUND_TRIP_US) return
    this.trust.compare(this.sample(), this.machine.isExact === true ? [] : clocks)
    this.cached = null
    this.logProblem()
  }

  status(): ClockStatus {
    const sample = this.sample()
    const { earliestMs, latestMs, observedMs, wrongNodes } = this.trust.observe(sample)
    const offsetMs = observedMs === null ? 0 : sample.wallMs - sample.monotonicMs - observedMs
    return { offsetMs, uncertaintyMs: latestMs - earliestMs, wrongNodes }
  }

  private sample(): ClockSample {
    return { monotonicMs: Math.floor(this.monotonicUs() / 1000), wallMs: Math.floor(this.machine.wallMs()) }
  }

  private read(bound: 'earliestMs' | 'latestMs'): number {
    const sample = this.sample()
    const offsetMs = this.bounds(sample)[bound]
    return offsetMs === this.cached?.ownMs ? sample.wallMs : sample.monotonicMs + offsetMs
  }

  private bounds(sample: ClockSample): TimeBounds {
    const { cached } = this
    const atMs = sample.monotonicMs
    const ownMs = sample.wallMs - atMs
    if (cached !== null && atMs - cached.atMs + Math.abs(ownMs - cached.ownMs) < BOUNDS_CACHE_MS) return cached.verdict
    this.cached = { atMs, ownMs, verdict: this.trust.observe(sample) }
    return this.cached.verdict
  }

  private logProblem(): void {
    const sample = this.sample()
    const bounds = this.bounds(sample)
    const problem = describeProblem(bounds)
    const isRepeatDue = problem !== null && sample.monotonicMs - this.logged.atMs >= LOG_AGAIN_MS
    if (problem === this.logged.problem && !isRepeatDue) return
    this.logged = { problem, atMs: sample.monotonicMs }
    if (problem === null) this.log.info({}, 'the wall clock is trusted again')
    else this.log[bounds.wrongNodes.includes(this.nodeId) ? 'error' : 'warn']({ ...this.status() }, problem)
  }
}

function describeProblem({ earliestMs, latestMs, observedMs, wrongNodes }: TimeBounds): string | null {
  const nodes = wrongNodes.join(', ')
  if (observedMs === null)
    return `the clocks of nodes ${nodes} differ by more than a minute, and no majority agrees: data expires by the earliest one; synchronize them with NTP`
  if (wrongNodes.length > 0)
    return `the clock of node ${nodes} differs from the majority by more than a minute, and is ignored; synchronize it with NTP`
  if (earliestMs === latestMs) return null
  return observedMs === latestMs
    ? 'the broker was down, or its clock was set forward: the skipped time counts for retention after an hour; if the date is wrong, correct it before then'
    : 'the clock was set back: timestamps continue from the previous time for an hour; if the date is wrong, correct it before then'
}
