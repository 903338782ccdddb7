import { ErrorCode } from '@millrace/base'
import type { StartPosition } from '../cluster/list-offsets.ts'
import { KafkaError } from '../errors.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import { LeaderEpochs } from './leader-epochs.ts'
import { type MemoryBudget, type Position, RecordQueue } from './queue.ts'

/** The placeholder for an unknown committed offset. It equals no real offset, so the next commit is always sent. */
export const UNKNOWN_OFFSET = -2

/** The topic was deleted, or a broker does not know it yet. */
export const UNKNOWN_TOPIC_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
])

/** What a cursor reads. */
export interface FetchRange {
  /** `ZERO_UUID` while the topic has no id. */
  readonly topicId: string
  readonly start: Position
  /** What must be looked up before `start` is valid: a position in the log, or the group's committed offset. */
  readonly unresolvedStart: StartPosition | 'committed' | null
  /** Reading stops before this offset. */
  readonly end: number
  /** Reading also stops at the end offset that the log had at the start. */
  readonly untilEnd: boolean
}

/** The range of a cursor that follows a log from its first record. */
export const WHOLE_LOG: Omit<FetchRange, 'topicId'> = {
  start: { offset: 0, epoch: -1 },
  unresolvedStart: 'earliest',
  end: Number.POSITIVE_INFINITY,
  untilEnd: false,
}

/**
 * The state of reading one partition of one topic from a given position. To seek, its owner replaces it. Late responses and handlers then change only
 * the old cursor, which is no longer read. Times are milliseconds of the client's clock.
 */
export class Cursor {
  readonly owner: OwnedPartition
  readonly range: FetchRange
  readonly queue: RecordQueue
  /** Changes only from `ZERO_UUID` to the first id of the topic. */
  topicId: string
  /** The end of the readable records according to the last response; -1 before the first. */
  logEnd = -1
  logEndAt = Number.NEGATIVE_INFINITY
  highWatermark = -1
  /** A request for it is in flight. */
  inFlight = false
  /** A format is loading what the next records need. */
  isLoading = false
  /** A batch handler has failed, and its records wait for their next attempt. */
  awaitsRetry = false
  /** The end of the backoff. */
  notBefore = 0
  failures = 0
  failingSince: number | null = null
  /** Since when every failure has said that the topic does not exist. */
  private unknownSince: number | null = null
  /** The last failure was a storage error. A broker sends empty responses while it retries its remote storage, so these do not end it. */
  isUnreadable = false
  /** The leader at the last attempt. */
  lastLeader = -1

  constructor(owner: OwnedPartition, range: FetchRange, budget: MemoryBudget) {
    this.owner = owner
    this.range = range
    this.topicId = range.topicId
    this.queue = new RecordQueue(range.start, budget, owner.epochs)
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
    return offset > this.range.start.offset || offset <= this.logEnd
  }

  /** The offset of the first unhandled record, or null while the start has yet to be looked up. */
  get knownOffset(): number | null {
    const start = this.range.unresolvedStart
    if (start === null) return this.queue.handled
    return typeof start === 'object' && 'offset' in start ? start.offset : null
  }

  /** Whether the last fetch has reached the end of the log. */
  get isCaughtUp(): boolean {
    return this.logEnd >= 0 && this.queue.fetched.offset >= this.logEnd
  }

  /** Whether it is the current cursor of a partition that the consumer still owns. */
  get isLive(): boolean {
    return this.owner.cursor === this && this.owner.isHeld
  }

  /** Returns for how long fetches have failed, and for how long the topic has been unknown; null after any other error. */
  recordFailure(error: Error, nowMs: number): { readonly failingMs: number; readonly unknownTopicMs: number | null } {
    const code = error instanceof KafkaError ? error.code : ErrorCode.NONE
    this.failingSince ??= nowMs
    this.isUnreadable = code === ErrorCode.KAFKA_STORAGE_ERROR
    if (!UNKNOWN_TOPIC_ERRORS.has(code)) this.unknownSince = null
    else if (this.unknownSince === null || this.failures === 0) this.unknownSince = nowMs
    const unknownTopicMs = this.unknownSince === null ? null : nowMs - this.unknownSince
    return { failingMs: nowMs - this.failingSince, unknownTopicMs }
  }
}

/** A consumer's ownership of a partition, from assignment until it is revoked or lost: the state that outlives its cursors. */
export class OwnedPartition implements TopicPartition {
  readonly topic: string
  readonly partition: number
  cursor: Cursor
  /** While `draining`, only records that later ones have overtaken are dispatched. The last two states are final. */
  state: 'reading' | 'draining' | 'stopped' | 'released' | 'lost' = 'reading'
  isPaused = false
  /** The last `seek`, while it looks up its offset. */
  seeking: Promise<unknown> | null = null
  /** Nothing is dispatched until the group has committed its start offset. */
  mustCommitStart = false
  /** Nothing is dispatched while handler calls of a lost ownership are given time to end. */
  awaitsAbortedCalls = false
  /** Tasks that the application is handling, including those of earlier cursors, and their keys. */
  running = 0
  readonly runningKeys = new Set<string>()
  /** Increases when the partition is served, so that other partitions come first. */
  turn = 0
  /** The group's committed offset; -1 for none. */
  committed = UNKNOWN_OFFSET
  /** The first known position of a group's partition. */
  startOffset: number | null = null
  /** Offsets below this belong to an earlier ownership: other members have consumed past them. */
  lowest = 0
  /** How far earlier ownerships had come when they were lost. The cluster may have been restored to an earlier point since. */
  lostAt = 0
  epochs = new LeaderEpochs()
  /** The first offset dispatched since the last transaction; null if there is none. */
  firstUncommitted: Position | null = null
  private reachedEarlier = 0
  private readonly budget: MemoryBudget
  private readonly lossController = new AbortController()

  constructor({ topic, partition }: TopicPartition, range: FetchRange, budget: MemoryBudget) {
    this.topic = topic
    this.partition = partition
    this.budget = budget
    this.cursor = new Cursor(this, range, budget)
  }

  /** Aborted when the partition is lost, after which the results for its records are ignored. */
  get signal(): AbortSignal {
    return this.lossController.signal
  }

  get isHeld(): boolean {
    return this.state !== 'released' && this.state !== 'lost'
  }

  /** The highest position of its cursors, including the records in progress. */
  get reached(): number {
    return Math.max(this.reachedEarlier, this.cursor.queue.reached)
  }

  /**
   * Whether an offset that the application commits must have come from an earlier ownership.
   *
   * 1. The application buffers records up to offset 100, and the partition moves to another member.
   * 2. That member commits 500 and leaves. The partition returns, and this ownership starts at 500.
   * 3. The application flushes its buffer and commits 100. The coordinator would accept it, and rewind the group.
   */
  isStale(offset: number): boolean {
    return offset < this.lowest || (offset > this.reached && offset <= this.lostAt)
  }

  /** Replaces the cursor, and discards its records. Omitted fields are kept. */
  replaceCursor(changed: Partial<FetchRange>): void {
    const old = this.cursor
    this.reachedEarlier = this.reached
    if ((changed.topicId ?? old.topicId) !== old.topicId) this.epochs = new LeaderEpochs()
    old.queue.discard()
    this.cursor = new Cursor(this, { ...old.range, topicId: old.topicId, ...changed }, this.budget)
    if (this.cursor.range.unresolvedStart === null) this.startOffset ??= this.cursor.queue.handled
    this.lowest = Math.min(this.lowest, this.cursor.queue.handled)
    if (this.cursor.topicId !== old.topicId) return
    this.cursor.logEnd = old.logEnd
    this.cursor.logEndAt = old.logEndAt
  }

  end(state: 'released' | 'lost'): void {
    if (!this.isHeld) return
    this.state = state
    this.cursor.queue.discard()
    if (state === 'released') return
    // A commit of the in-progress records must fail.
    if (this.running > 0) this.committed = UNKNOWN_OFFSET
    this.lossController.abort()
  }
}
