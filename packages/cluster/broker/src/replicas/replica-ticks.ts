import type { BrokerConfig } from '../types.ts'

const MAX_INTERVAL_MS = 100
const MIN_INTERVAL_MS = 5
/** An idle replica gets a tick at this interval, or more often if `replica.lag.time.max.ms` is short. */
const IDLE_INTERVAL_MS = 5_000
/** A follower may seem to lag by the time between two ticks of its idle leader. */
const IDLE_TICKS_PER_LAG_TIME = 6
const MIN_BUCKETS = 10

/** What a replica needs to get ticks. */
export interface Tickable {
  /** While this is above 0 the replica gets every tick. It counts them down. */
  readonly dueTicks: number
  tick(nowUs: number): void
}

/**
 * Gives replicas their ticks: each tick while something happens to them, and else one per interval. That interval is a time, not a number of ticks: on an
 * overloaded host ticks are late, and a leader whose ticks are too far apart takes them for pauses and removes no follower from the ISR.
 */
export class ReplicaTicks {
  /** The time between two ticks. */
  readonly intervalUs: number
  private readonly busy = new Set<Tickable>()
  /** All replicas. An idle one gets a tick when its set has its turn. */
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

  /** To be called when `dueTicks` rises from 0. */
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
