import { isWithinTolerance, ClockHistory, type LatePeriod } from './clock-history.ts'

/** How long a step of the observed time must last before it is accepted. */
export const TRUST_DELAY_MS = 3_600_000

/** Both clocks of this machine at one moment. */
export interface ClockSample {
  readonly monotonicMs: number
  readonly wallMs: number
}

/** The clocks of a node. One that is no broker, or has just started with empty disks, has no established time. */
export interface NodeClock {
  readonly nodeId: number
  readonly wallMs: number
  readonly establishedMs: number | null
}

/** A difference between the observed and the established time: its smallest size so far, and for how long it has lasted. */
interface ClockStep {
  readonly byMs: number
  readonly lastedMs: number
}

/** What outlasts a restart. */
export interface ClockCheckpoint {
  readonly establishedMs: number
  readonly step: ClockStep | null
  readonly late: readonly LatePeriod[]
  /** The first established time of a broker that began with empty disks. */
  readonly firstMs?: number | undefined
}

/** The bounds of the true time, as offsets from the monotonic clock. */
export interface TimeBounds {
  readonly earliestMs: number
  readonly latestMs: number
  /** The observed time; null if no majority of the clocks agrees. */
  readonly observedMs: number | null
  /** The nodes whose clocks are not in the majority. */
  readonly wrongNodes: readonly number[]
}

/**
 * The rule for trusting the wall clock (docs/internals/clocks.md). The *observed* time is what a majority of the wall clocks shows. The
 * *established* time runs with the monotonic clock, and continues after a restart where it stopped. While they differ, things expire by the
 * earlier one and get timestamps from the later one. The observed time becomes established when the difference has lasted for an hour, or
 * when the peers have established it already.
 *
 * All times in the state are offsets from the monotonic clock, so they stay constant while time passes.
 */
export class ClockTrust {
  readonly history = new ClockHistory()
  private readonly nodeId: number
  private peers: readonly NodeClock[] = []
  private establishedMs: number | null = null
  private step: ClockStep | null = null
  /** A date, not an offset. */
  private firstMs: number | undefined
  /** The monotonic time of the last comparison. */
  private comparedMs: number | null = null

  constructor(nodeId: number) {
    this.nodeId = nodeId
  }

  get hasCompared(): boolean {
    return this.comparedMs !== null
  }

  established({ monotonicMs }: ClockSample): number | null {
    return this.establishedMs === null ? null : monotonicMs + this.establishedMs
  }

  isNew(sample: ClockSample): boolean {
    return Math.abs((this.established(sample) ?? 0) - (this.firstMs ?? Infinity)) < TRUST_DELAY_MS
  }

  restore({ monotonicMs }: ClockSample, { establishedMs, step, late, firstMs }: ClockCheckpoint): void {
    this.establishedMs = establishedMs - monotonicMs
    this.step = step
    this.firstMs = firstMs
    this.history.restore(late)
  }

  /** Null until the first comparison. */
  checkpoint(sample: ClockSample): ClockCheckpoint | null {
    const late = this.history.latePeriods(this.observe(sample).latestMs)
    if (this.establishedMs === null || !this.hasCompared) return null
    return { establishedMs: sample.monotonicMs + this.establishedMs, step: this.step, late, firstMs: this.firstMs }
  }

  observe({ monotonicMs, wallMs }: ClockSample): TimeBounds {
    const ownMs = wallMs - monotonicMs
    const clocks = [...this.peers, { nodeId: this.nodeId, wallMs: ownMs }]
    const times = clocks.map((clock) => clock.wallMs)
    const majorityMs = majorityTime(times)
    const observedMs = majorityMs !== null && isWithinTolerance(majorityMs, ownMs) ? ownMs : majorityMs
    if (observedMs !== null && isWithinTolerance(observedMs, this.establishedMs ?? Infinity)) this.establish(observedMs)
    const establishedMs = this.establishedMs ?? observedMs ?? ownMs
    // A single peer that is ahead must not move our timestamps into the future.
    const latestMs = Math.max(establishedMs, observedMs ?? ownMs)
    for (const offsetMs of [...times, latestMs]) this.history.record(monotonicMs, offsetMs)
    const wrong = clocks.filter((clock) => majorityMs === null || !isWithinTolerance(clock.wallMs, majorityMs))
    return {
      earliestMs: Math.min(establishedMs, observedMs ?? Math.min(...times)),
      latestMs,
      observedMs,
      wrongNodes: wrong.map(({ nodeId }) => nodeId).sort((a, b) => a - b),
    }
  }

  /** The date that more than half of the wall clocks have reached. */
  reached({ monotonicMs, wallMs }: ClockSample): number {
    return lowerMedian([wallMs, ...this.peers.map((peer) => monotonicMs + peer.wallMs)])
  }

  /** Takes the current clocks of the cluster. Only this accepts a step, so an isolated broker never does. */
  compare(sample: ClockSample, clocks: readonly NodeClock[]): void {
    const { monotonicMs } = sample
    const elapsedMs = monotonicMs - (this.comparedMs ?? monotonicMs)
    this.comparedMs = monotonicMs
    this.peers = clocks.filter(({ nodeId }) => nodeId !== this.nodeId).map((clock) => toOffsets(clock, monotonicMs))
    const { observedMs, earliestMs, latestMs } = this.observe(sample)
    this.history.discardAfter(monotonicMs + latestMs)
    const hasHistory = this.establishedMs !== null
    // A broker without a clock history adopts that of its peers. Otherwise it would confirm a time that they distrust.
    this.establishedMs ??= Math.min(earliestMs, ...this.peers.flatMap(({ establishedMs }) => establishedMs ?? []))
    if (observedMs === null || isWithinTolerance(observedMs, this.establishedMs)) this.step = null
    else if (observedMs === sample.wallMs - monotonicMs && this.isConfirmed(observedMs)) this.establish(observedMs)
    else {
      this.step = extendStep(this.step, observedMs - this.establishedMs, elapsedMs)
      if (this.step.lastedMs >= TRUST_DELAY_MS) this.establish(this.establishedMs + this.step.byMs)
    }
    if (!hasHistory) this.firstMs = monotonicMs + this.establishedMs
  }

  /** Whether the brokers that have established this time are a majority together with this one. */
  private isConfirmed(observedMs: number): boolean {
    const times = this.peers.flatMap(({ establishedMs }) => establishedMs ?? [])
    const confirming = times.filter((timeMs) => isWithinTolerance(timeMs, observedMs)).length
    return confirming > 0 && 2 * confirming >= times.length
  }

  private establish(offsetMs: number): void {
    this.establishedMs = offsetMs
    this.step = null
  }
}

function lowerMedian(times: readonly number[]): number {
  return times.toSorted((a, b) => a - b)[(times.length - 1) >> 1] as number
}

/** The median, if more than half of the times agree with it. */
function majorityTime(times: readonly number[]): number | null {
  const medianMs = lowerMedian(times)
  return 2 * times.filter((timeMs) => isWithinTolerance(timeMs, medianMs)).length > times.length ? medianMs : null
}

/** A step that grows, as it does with each restart, keeps its size: the rest has not lasted as long, and waits for an hour of its own. */
function extendStep(step: ClockStep | null, byMs: number, elapsedMs: number): ClockStep {
  if (step === null || Math.sign(step.byMs) !== Math.sign(byMs)) return { byMs, lastedMs: 0 }
  return { byMs: Math.abs(byMs) < Math.abs(step.byMs) ? byMs : step.byMs, lastedMs: step.lastedMs + elapsedMs }
}

function toOffsets({ nodeId, wallMs, establishedMs }: NodeClock, monotonicMs: number): NodeClock {
  return {
    nodeId,
    wallMs: wallMs - monotonicMs,
    establishedMs: establishedMs === null ? null : establishedMs - monotonicMs,
  }
}
