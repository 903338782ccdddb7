import type { StartPosition } from '../cluster/list-offsets.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import { type Budget, type Position, RecordQueue } from './queue.ts'

/** The committed offset of a partition while it is not known. It equals no offset, so the next commit is sent in any case. */
export const UNCERTAIN = -2

/** What a lease is begun with. */
export interface Terms {
  /** `ZERO_UUID` while the cluster has given the topic none. */
  readonly topicId: string
  readonly start: Position
  /** What has to be looked up before `start` counts: a place in the log, or the group's committed offset. */
  readonly search: StartPosition | 'committed' | null
  /** Reading stops before this offset. */
  readonly end: number
  /** Reading also stops where the log ended at the start. */
  readonly untilEnd: boolean
}

/** The terms of a lease that follows a log from its first record. */
export const FOLLOWING: Omit<Terms, 'topicId'> = {
  start: { offset: 0, epoch: -1 },
  search: 'earliest',
  end: Number.POSITIVE_INFINITY,
  untilEnd: false,
}

/**
 * The right to read one topic's partition from one position on. To go on elsewhere, its owner replaces it. Late responses and handlers then change only
 * the old lease, which is no longer read. Times are milliseconds of the client's clock.
 */
export class Lease {
  readonly owner: Ownership
  readonly terms: Terms
  readonly queue: RecordQueue
  /** Changes only from `ZERO_UUID` to the first id of the topic. */
  topicId: string
  /** Where the records that can be read end, as the last answer said; -1 before the first. */
  logEnd = -1
  logEndAt = Number.NEGATIVE_INFINITY
  /** A request for it has not been answered yet. */
  isAsking = false
  /** A format loads what the next records need. */
  isLoading = false
  notBefore = 0
  failures = 0
  failingSince: number | null = null
  /** The leader at the last attempt. */
  lastLeader = -1

  constructor(owner: Ownership, terms: Terms, budget: Budget) {
    this.owner = owner
    this.terms = terms
    this.topicId = terms.topicId
    this.queue = new RecordQueue(terms.start, budget)
  }

  get topic(): string {
    return this.owner.topic
  }

  get partition(): number {
    return this.owner.partition
  }

  /** Whether it is the present lease of a partition that the consumer still has. */
  get isLive(): boolean {
    return this.owner.lease === this && this.owner.isHeld
  }
}

/** A partition that a consumer has, from when it gets it until it gives it up or loses it: what outlasts its leases. */
export class Ownership implements TopicPartition {
  readonly topic: string
  readonly partition: number
  lease: Lease
  /** While `draining`, only records are handed out that others have overtaken. The last two states are final. */
  state: 'reading' | 'draining' | 'stopped' | 'released' | 'lost' = 'reading'
  isPaused = false
  /** The last `seek`, while it looks up its offset. */
  seeking: Promise<unknown> | null = null
  /** Nothing is handed out until the group has committed where it begins. */
  mustCommitStart = false
  /** Tasks that the program is handling, also of earlier leases, and their keys. */
  running = 0
  readonly runningKeys = new Set<string>()
  /** Rises when the partition gets records: others then come before it. */
  turn = 0
  /** What the group has committed; -1 for nothing. */
  committed = UNCERTAIN
  /** Offsets below this are of an earlier ownership: others have read on since. */
  lowest = 0
  /** Where the records begin that were handed out since the last transaction; null if there are none. */
  unsettled: Position | null = null
  private readonly budget: Budget
  private readonly losing = new AbortController()

  constructor({ topic, partition }: TopicPartition, terms: Terms, budget: Budget) {
    this.topic = topic
    this.partition = partition
    this.budget = budget
    this.lease = new Lease(this, terms, budget)
  }

  /** Aborted when the partition is lost, so that what the program does with its records no longer counts. */
  get signal(): AbortSignal {
    return this.losing.signal
  }

  get isHeld(): boolean {
    return this.state !== 'released' && this.state !== 'lost'
  }

  /** Replaces the lease, and discards its records. Terms that are not given stay. */
  renew(changed: Partial<Terms>): void {
    const old = this.lease
    old.queue.discard()
    this.lease = new Lease(this, { ...old.terms, topicId: old.topicId, ...changed }, this.budget)
    this.lowest = Math.min(this.lowest, this.lease.queue.handled)
    if (this.lease.topicId !== old.topicId) return
    this.lease.logEnd = old.logEnd
    this.lease.logEndAt = old.logEndAt
  }

  end(state: 'released' | 'lost'): void {
    if (!this.isHeld) return
    this.state = state
    this.lease.queue.discard()
    if (state === 'released') return
    // A commit of the records under way has to fail.
    if (this.running > 0) this.committed = UNCERTAIN
    this.losing.abort()
  }
}
