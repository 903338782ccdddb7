import type { StartPosition } from '../cluster/list-offsets.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import { LeaderEpochs } from './leader-epochs.ts'
import { type Budget, type Position, RecordQueue } from './queue.ts'

/** The placeholder for an unknown committed offset. It equals no real offset, so the next commit is always sent. */
export const UNCERTAIN = -2

/** The parameters of a lease. */
export interface Terms {
  /** `ZERO_UUID` while the topic has no id. */
  readonly topicId: string
  readonly start: Position
  /** What must be looked up before `start` is valid: a position in the log, or the group's committed offset. */
  readonly search: StartPosition | 'committed' | null
  /** Reading stops before this offset. */
  readonly end: number
  /** Reading also stops at the end offset that the log had at the start. */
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
 * The claim to read one partition of one topic from a given position. To seek, its owner replaces it. Late responses and handlers then change only
 * the old lease, which is no longer read. Times are milliseconds of the client's clock.
 */
export class Lease {
  readonly owner: Ownership
  readonly terms: Terms
  readonly queue: RecordQueue
  /** Changes only from `ZERO_UUID` to the first id of the topic. */
  topicId: string
  /** The end of the readable records according to the last response; -1 before the first. */
  logEnd = -1
  logEndAt = Number.NEGATIVE_INFINITY
  /** A request for it is in flight. */
  isAsking = false
  /** A format is loading what the next records need. */
  isLoading = false
  notBefore = 0
  failures = 0
  failingSince: number | null = null
  /** Since when every failure has said that the topic does not exist. */
  unknownSince: number | null = null
  /** The last failure was a storage error. A broker sends empty responses while it retries its remote storage, so these do not end it. */
  isUnreadable = false
  /** The leader at the last attempt. */
  lastLeader = -1

  constructor(owner: Ownership, terms: Terms, budget: Budget) {
    this.owner = owner
    this.terms = terms
    this.topicId = terms.topicId
    this.queue = new RecordQueue(terms.start, budget, owner.epochs)
  }

  get topic(): string {
    return this.owner.topic
  }

  get partition(): number {
    return this.owner.partition
  }

  /** Whether this log is known to have reached the fetch position. An offset that was only given to the consumer may belong to any log. */
  get wasInLog(): boolean {
    const { offset } = this.queue.fetched
    return offset > this.terms.start.offset || offset <= this.logEnd
  }

  /** Whether it is the current lease of a partition that the consumer still owns. */
  get isLive(): boolean {
    return this.owner.lease === this && this.owner.isHeld
  }
}

/** A consumer's ownership of a partition, from assignment until it is revoked or lost: the state that outlives its leases. */
export class Ownership implements TopicPartition {
  readonly topic: string
  readonly partition: number
  lease: Lease
  /** While `draining`, only records that later ones have overtaken are dispatched. The last two states are final. */
  state: 'reading' | 'draining' | 'stopped' | 'released' | 'lost' = 'reading'
  isPaused = false
  /** The last `seek`, while it looks up its offset. */
  seeking: Promise<unknown> | null = null
  /** Nothing is dispatched until the group has committed its start offset. */
  mustCommitStart = false
  /** Tasks that the application is handling, including those of earlier leases, and their keys. */
  running = 0
  readonly runningKeys = new Set<string>()
  /** Increases when the partition is served, so that other partitions come first. */
  turn = 0
  /** The group's committed offset; -1 for none. */
  committed = UNCERTAIN
  /** Offsets below this belong to an earlier ownership: other members have consumed past them. */
  lowest = 0
  /** How far earlier ownerships had come when they were lost. The cluster may have been restored to an earlier point since. */
  lostAt = 0
  epochs = new LeaderEpochs()
  /** The first offset dispatched since the last transaction; null if there is none. */
  unsettled: Position | null = null
  private reachedEarlier = 0
  private readonly budget: Budget
  private readonly losing = new AbortController()

  constructor({ topic, partition }: TopicPartition, terms: Terms, budget: Budget) {
    this.topic = topic
    this.partition = partition
    this.budget = budget
    this.lease = new Lease(this, terms, budget)
  }

  /** Aborted when the partition is lost, after which the results for its records are ignored. */
  get signal(): AbortSignal {
    return this.losing.signal
  }

  get isHeld(): boolean {
    return this.state !== 'released' && this.state !== 'lost'
  }

  /** The highest position of its leases, including the records in progress. */
  get reached(): number {
    return Math.max(this.reachedEarlier, this.lease.queue.begun, this.lease.queue.handled)
  }

  /** Whether an offset that the application commits must have come from an earlier ownership. */
  isStale(offset: number): boolean {
    return offset < this.lowest || (offset > this.reached && offset <= this.lostAt)
  }

  /** Replaces the lease, and discards its records. Omitted terms are kept. */
  renew(changed: Partial<Terms>): void {
    const old = this.lease
    this.reachedEarlier = this.reached
    if ((changed.topicId ?? old.topicId) !== old.topicId) this.epochs = new LeaderEpochs()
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
    // A commit of the in-progress records must fail.
    if (this.running > 0) this.committed = UNCERTAIN
    this.losing.abort()
  }
}
