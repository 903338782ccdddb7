import type { Logger } from '@millrace/base'
import type { BatchReader, Client } from '@millrace/client'
import type { ClientTimer, ClientWorld } from '@millrace/client/internal'
import type { CopiedPartition, CopyStatus } from './copied-partition.ts'
import { BacklogThrottle } from './backlog-throttle.ts'
import { PartitionCopy } from './partition-copy.ts'
import { SourceOffsets } from './source-offsets.ts'
import { RateLimiter } from './rate-limiter.ts'

export interface MirrorDeps {
  /** The cluster from which topics are copied. */
  readonly source: Client
  readonly clock: ClientWorld
  readonly log: Logger
  /**
   * Returns the mirror partitions that this node leads. Each call returns the same object for a partition, for as long
   * as the node remains its leader.
   */
  readonly partitions: () => Iterable<CopiedPartition>
  /** Returns the current read limit for all mirror partitions together, which may be infinite. */
  readonly bytesPerSecond: () => number
  /** Whether mirroring must currently yield to this cluster's clients. */
  readonly isThrottled: () => boolean
}

const POLL_MS = 500
const DENIAL_LOG_MS = 60_000

/** Copies the partitions that a node leads. */
export class Mirror {
  private readonly deps: MirrorDeps
  private readonly reader: BatchReader
  private readonly offsets: SourceOffsets
  private readonly limit: RateLimiter
  private readonly backlogThrottle: BacklogThrottle
  private readonly copies = new Map<CopiedPartition, PartitionCopy>()
  /** When a denial was last logged, by topic. */
  private readonly denials = new Map<string, number>()
  private readonly pollTimer: ClientTimer

  constructor(deps: MirrorDeps) {
    this.deps = deps
    this.reader = deps.source.batchReader()
    this.offsets = new SourceOffsets(deps.source.admin, deps.clock)
    this.limit = new RateLimiter(deps.clock, deps.bytesPerSecond)
    this.backlogThrottle = new BacklogThrottle(deps.clock, deps.isThrottled)
    this.pollTimer = deps.clock.every(POLL_MS, () => this.poll())
    this.poll()
  }

  status(): readonly CopyStatus[] {
    return [...this.copies.values()].map(({ status }) => status)
  }

  stop(): void {
    this.pollTimer.cancel()
    for (const copy of this.copies.values()) copy.end()
    this.copies.clear()
    this.reader.close()
  }

  private poll(): void {
    const led = new Set(this.deps.partitions())
    for (const [partition, copy] of this.copies) {
      if (led.has(partition)) continue
      copy.end()
      this.copies.delete(partition)
    }
    for (const partition of led) if (!this.copies.has(partition)) this.begin(partition)
  }

  /** Logs an access denial at most once a minute per topic, since each partition retries independently. */
  private logDenial(topic: string, problem: string): void {
    const nowMs = this.deps.clock.now()
    for (const [name, loggedMs] of this.denials) if (nowMs - loggedMs >= DENIAL_LOG_MS) this.denials.delete(name)
    if (this.denials.has(topic)) return
    this.denials.set(topic, nowMs)
    this.deps.log.error({ topic, problem }, `cannot copy topic ${topic} from the source cluster; retrying`)
  }

  private begin(local: CopiedPartition): void {
    const { reader, offsets, limit, backlogThrottle } = this
    const { clock, log } = this.deps
    const { topic, partition } = local
    const warn = (warning: string): void => log.warn({ topic, partition }, `copy of ${topic}-${partition}: ${warning}`)
    const denied = (problem: string): void => this.logDenial(topic, problem)
    const copy = new PartitionCopy({ local, clock, reader, offsets, limit, backlogThrottle, warn, denied })
    this.copies.set(local, copy)
    void copy.run().then(() => {
      const { state, endOffset, problem } = copy.status
      if (state !== 'stopped' || !this.copies.has(local)) return
      // Do not log an error if the topic has just been promoted. Clients write to a promoted topic, so it is normal for
      // the local log to be longer than the source's.
      this.poll()
      if (this.copies.has(local))
        log.error({ topic, partition, endOffset, problem }, `the copy of ${topic}-${partition} has stopped: ${problem}`)
    })
  }
}
