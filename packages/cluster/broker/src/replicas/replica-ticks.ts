import type { BrokerConfig } from '../types.ts'

const MAX_INTERVAL_MS = 100
const MIN_INTERVAL_MS = 5
/** An idle replica gets a tick at this interval, or more often if `replica.lag.time.max.ms` is short. */
const IDLE_INTERVAL_MS = 5_000
/**
 * The minimum number of ticks that an idle leader receives within `replica.lag.time.max.ms`. Several are needed,
 * because the leader can overestimate a follower's lag by the time between two ticks.
 */
const IDLE_TICKS_PER_LAG_TIME = 6
const MIN_BUCKETS = 10

export interface Tickable {
  /** The remaining number of ticks for which the replica counts as busy. A busy replica receives every tick. */
  readonly dueTicks: number
  tick(nowUs: number): void
}

/**
 * Delivers timer ticks to the replicas. Busy replicas receive every tick, and idle replicas receive one per idle
 * interval.
 *
 * The idle interval is measured in elapsed time. If it were a number of ticks, late timers on an overloaded host would
 * stretch it. An idle leader would then mistake each long gap for a process pause, and never remove a follower from the
 * ISR.
 */
export class ReplicaTicks {
  /** The time between two ticks. */
  readonly intervalUs: number
  private readonly busy = new Set<Tickable>()
  /** All replicas, spread over buckets that are ticked in rotation, so that idle replicas are ticked too. */
  private readonly buckets: readonly Set<Tickable>[]
  private readonly bucketByReplica = new Map<Tickable, Set<Tickable>>()
  private added = 0
  private lastBucket: number

  constructor({ replicaLagTimeMaxMs, sessionTimeoutMs }: BrokerConfig, nowUs: number) {
    const maxMs = Math.min(MAX_INTERVAL_MS, replicaLagTimeMaxMs / 50, sessionTimeoutMs / 20)
    this.intervalUs = Math.max(MIN_INTERVAL_MS, Math.floor(maxMs)) * 1000
    const idleUs = Math.min(IDLE_INTERVAL_MS, replicaLagTimeMaxMs / IDLE_TICKS_PER_LAG_TIME) * 1000
    const buckets = Math.max(MIN_BUCKETS, Math.floor(idleUs / this.intervalUs))
    this.buckets = Array.from({ length: buckets }, () => new Set())
    this.lastBucket = this.bucketAt(nowUs)
  }

  /** The replicas that have been active recently. */
  get busyReplicas(): ReadonlySet<Tickable> {
    return this.busy
  }

  add(replica: Tickable): void {
    const bucket = this.buckets[this.added++ % this.buckets.length] as Set<Tickable>
    this.bucketByReplica.set(replica, bucket.add(replica))
    this.busy.add(replica)
  }

  remove(replica: Tickable): void {
    this.bucketByReplica.get(replica)?.delete(replica)
    this.bucketByReplica.delete(replica)
    this.busy.delete(replica)
  }

  /** Marks a replica as busy. Call it when its `dueTicks` rises from 0. */
  wake(replica: Tickable): void {
    this.busy.add(replica)
  }

  tick(nowUs: number): void {
    const now = this.bucketAt(nowUs)
    const first = Math.max(this.lastBucket, now - this.buckets.length) + 1
    this.lastBucket = now
    for (let bucket = first; bucket <= now; bucket++)
      for (const replica of this.buckets[bucket % this.buckets.length] ?? [])
        if (!this.busy.has(replica)) replica.tick(nowUs)
    for (const replica of this.busy) {
      replica.tick(nowUs)
      if (replica.dueTicks === 0) this.busy.delete(replica)
    }
  }

  private bucketAt(nowUs: number): number {
    return Math.floor(nowUs / this.intervalUs)
  }
}
