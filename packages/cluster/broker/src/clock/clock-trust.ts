import { isWithinTolerance, ClockHistory, type LatePeriod } from './clock-history.ts'

/** How long a clock jump must persist before it is trusted. */
export const TRUST_DELAY_MS = 3_600_000

/** A simultaneous reading of this machine's monotonic and wall clocks. */
export interface ClockSample {
  readonly monotonicMs: number
  readonly wallMs: number
}

/**
 * A node's clock readings. The established time (see `ClockTrust`) is null if the node is not a broker or has just
 * started with empty disks.
 */
export interface NodeClock {
  readonly nodeId: number
  readonly wallMs: number
  readonly establishedMs: number | null
}

/**
 * A clock jump that is not trusted yet. `byMs` is the size of the jump: the smallest gap seen so far between the
 * observed and established times (see `ClockTrust`). `lastedMs` is how long the gap has persisted.
 */
interface ClockStep {
  readonly byMs: number
  readonly lastedMs: number
}

/** The clock state that is persisted across restarts. */
export interface ClockCheckpoint {
  readonly establishedMs: number
  readonly step: ClockStep | null
  readonly late: readonly LatePeriod[]
  /** The established time (see `ClockTrust`) at which the broker first started with empty disks. */
  readonly firstMs?: number | undefined
}

/** The bounds of the true time, as offsets from the monotonic clock. */
export interface TimeBounds {
  readonly earliestMs: number
  readonly latestMs: number
  /** The time that a majority of the clocks agree on, or null if there is no such majority. */
  readonly observedMs: number | null
  /** The nodes whose clocks disagree with the majority. */
  readonly wrongNodes: readonly number[]
}

/**
 * Decides how far to trust the wall clock (docs/internals/clocks.md). It tracks two times:
 *
 * - The *observed* time is what a majority of the cluster's wall clocks show.
 * - The *established* time is the last accepted clock reading, plus the monotonic time elapsed since.
 *
 * The established time does not advance while the broker is down. While the two times differ, expiry uses the earlier
 * time and new timestamps use the later. We accept the observed time once the difference has lasted an hour, or once
 * the other brokers have accepted it.
 *
 * Times are stored as offsets from the monotonic clock, so the stored values stay constant as time passes.
 */
export class ClockTrust {
  readonly history = new ClockHistory()
  private readonly nodeId: number
  private peers: readonly NodeClock[] = []
  private establishedMs: number | null = null
  private step: ClockStep | null = null
  /**
   * The established time when this broker first started with empty disks. This is an absolute time, not an offset from
   * the monotonic clock.
   */
  private firstMs: number | undefined
  /** The monotonic time of the last comparison with the cluster's clocks. */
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

  /** Returns the state to persist, or null before the first comparison with the cluster's clocks. */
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

  /** Returns the latest time that more than half of the wall clocks have reached. */
  reached({ monotonicMs, wallMs }: ClockSample): number {
    return lowerMedian([wallMs, ...this.peers.map((peer) => monotonicMs + peer.wallMs)])
  }

  /**
   * Compares our clock with the cluster's clocks. A clock jump is accepted only here, so an isolated broker never
   * accepts one.
   */
  compare(sample: ClockSample, clocks: readonly NodeClock[]): void {
    const { monotonicMs } = sample
    const elapsedMs = monotonicMs - (this.comparedMs ?? monotonicMs)
    this.comparedMs = monotonicMs
    this.peers = clocks.filter(({ nodeId }) => nodeId !== this.nodeId).map((clock) => toOffsets(clock, monotonicMs))
    const { observedMs, earliestMs, latestMs } = this.observe(sample)
    this.history.discardAfter(monotonicMs + latestMs)
    const hasHistory = this.establishedMs !== null
    // A broker without clock history adopts its peers' established time. Otherwise it could help to confirm a clock
    // jump that the peers do not trust yet.
    this.establishedMs ??= Math.min(earliestMs, ...this.peers.flatMap(({ establishedMs }) => establishedMs ?? []))
    if (observedMs === null || isWithinTolerance(observedMs, this.establishedMs)) this.step = null
    else if (observedMs === sample.wallMs - monotonicMs && this.isConfirmed(observedMs)) this.establish(observedMs)
    else {
      this.step = extendStep(this.step, observedMs - this.establishedMs, elapsedMs)
      if (this.step.lastedMs >= TRUST_DELAY_MS) this.establish(this.establishedMs + this.step.byMs)
    }
    if (!hasHistory) this.firstMs = monotonicMs + this.establishedMs
  }

  /** Whether a majority of the brokers accept this time, counting this broker as one of them. */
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

/**
 * Records that an untrusted clock jump has persisted for another `elapsedMs`. Keeps the smallest `byMs` seen so far,
 * because only that much of the jump has persisted the whole time. Later measurements can be larger, because the
 * downtime of each restart looks like a further jump.
 */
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
