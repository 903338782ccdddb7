import { ErrorCode } from '@millrace/base'
import type { StartPosition } from '../cluster/list-offsets.ts'
import { KafkaError } from '../errors.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import { LeaderEpochs } from './leader-epochs.ts'
import { type MemoryBudget, type Position, RecordQueue } from './queue.ts'

/** The placeholder for an unknown committed offset. It equals no real offset, so the next commit is always sent. */
export const UNKNOWN_OFFSET = -2

/** The errors that mean that a topic was deleted, or that a broker does not know it yet. */
export const UNKNOWN_TOPIC_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
])

/** The part of a partition's log that a cursor reads. */
export interface FetchRange {
  /** `ZERO_UUID` while the topic has no id. */
  readonly topicId: string
  readonly start: Position
  /**
   * Where to start, if the offset has yet to be looked up. `committed` means the group's committed offset. Null once
   * `start` is valid.
   */
  readonly unresolvedStart: StartPosition | 'committed' | null
  /** Reading stops before this offset. */
  readonly end: number
  /** Whether to stop at the end offset that the partition had when reading began, if that comes before `end`. */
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
 * The state of reading one partition from a given position. A seek replaces the cursor, so late responses and handlers
 * can only change the old cursor, which is no longer used. Times are in milliseconds on the client's clock.
 */
export class Cursor {
  readonly owner: OwnedPartition
  readonly range: FetchRange
  readonly queue: RecordQueue
  /** The topic ID. It changes only when a topic without an ID (`ZERO_UUID`) is given its first one. */
  topicId: string
  /** The end of the readable records according to the last response; -1 before the first. */
  logEnd = -1
  logEndAt = Number.NEGATIVE_INFINITY
  highWatermark = -1
  /** Whether the start offset stands for `earliest`, so that the application has not asked for that very offset. */
  startsAtEarliest = false
  /** Whether a request for this cursor is in flight. */
  inFlight = false
  /** Whether a key or value format is loading data, such as a schema, to decode the next records. */
  isLoading = false
  /** Whether a failed batch is waiting for its next attempt. */
  awaitsRetry = false
  /** The last failed handler call, if a dependency was at fault. It no longer counts once `offset` is handled. */
  wait: { readonly offset: number; readonly reason: string } | null = null
  /** The time at which the retry backoff ends. */
  notBefore = 0
  failures = 0
  failingSince: number | null = null
  /** Why the last attempt to fetch or decode records failed, or null if it succeeded. */
  lastError: Error | null = null
  /** The start time of the current run of unknown-topic errors. */
  private unknownSince: number | null = null
  /**
   * Whether the last failure was a storage error. An empty fetch response does not clear this flag, because a broker
   * also returns empty responses while it is still retrying a read from remote storage.
   */
  isUnreadable = false
  /** The partition's leader at the time of the last fetch attempt. */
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

  /**
   * Whether the fetch position is known to have existed in this log. That is certain if the consumer reached the
   * position by reading, or has seen the log extend that far. A start offset that was merely given to the consumer may
   * stem from a different log.
   */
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

  /** Whether this is the current cursor of a partition that the consumer still owns. */
  get isLive(): boolean {
    return this.owner.cursor === this && this.owner.isHeld
  }

  /**
   * Records a failed fetch. Returns how long fetches have been failing, and how long the topic has been unknown (null
   * unless this is an unknown-topic error).
   */
  recordFailure(error: Error, nowMs: number): { readonly failingMs: number; readonly unknownTopicMs: number | null } {
    const code = error instanceof KafkaError ? error.code : ErrorCode.NONE
    this.failingSince ??= nowMs
    this.lastError = error
    this.isUnreadable = code === ErrorCode.KAFKA_STORAGE_ERROR
    if (!UNKNOWN_TOPIC_ERRORS.has(code)) this.unknownSince = null
    else if (this.unknownSince === null || this.failures === 0) this.unknownSince = nowMs
    const unknownTopicMs = this.unknownSince === null ? null : nowMs - this.unknownSince
    return { failingMs: nowMs - this.failingSince, unknownTopicMs }
  }
}

/**
 * The state of a partition from its assignment to this consumer until it is revoked or lost. Unlike the partition's
 * cursor, this state survives a seek.
 */
export class OwnedPartition implements TopicPartition {
  readonly topic: string
  readonly partition: number
  cursor: Cursor
  /**
   * The ownership state. `released` and `lost` are final. `draining` means that the partition is being revoked, and
   * records are dispatched only to fill gaps. For example, if offset 7 has been dispatched, 6 is dispatched too, so
   * that 7 can be committed.
   */
  state: 'reading' | 'draining' | 'stopped' | 'released' | 'lost' = 'reading'
  isPaused = false
  /** The most recent `seek`, while its offset lookup is in progress. */
  seeking: Promise<unknown> | null = null
  /** If set, no records are dispatched until the partition's start offset is committed. */
  mustCommitStart = false
  /**
   * Whether handler calls are still running from before this consumer lost and regained the partition. No records are
   * dispatched while this is set.
   */
  awaitsAbortedCalls = false
  /** The number of running tasks, including those of earlier cursors. */
  running = 0
  readonly runningKeys = new Set<string>()
  /** The partition's place in the fetch order. A partition that has received records moves to the back. */
  turn = 0
  /** The group's committed offset; -1 for none. */
  committed = UNKNOWN_OFFSET
  /** The first known position after the group assigned the partition. */
  startOffset: number | null = null
  /**
   * The lowest offset that the application may commit. A lower offset can only come from an earlier assignment of the
   * partition to this consumer. Committing it would undo the progress that other members have made since.
   */
  lowest = 0
  /**
   * The offset that this consumer had reached when it previously lost the partition. It can be ahead of the current
   * position if the cluster has since been restored from a backup.
   */
  lostAt = 0
  epochs = new LeaderEpochs()
  /** The first offset dispatched since the last transaction; null if there is none. */
  firstUncommitted: Position | null = null
  /** The offset after the last record that a loop has returned. Records that `onUndecodable` skips do not count. */
  delivered = 0
  /** The offset at which the last failed batch is retried; -1 for none. */
  failedOffset = -1
  /** How many handler calls have failed because of a dependency. */
  waits = 0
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

  /** The highest position that any of the partition's cursors has reached, including records in progress. */
  get reached(): number {
    return Math.max(this.reachedEarlier, this.cursor.queue.reached)
  }

  /**
   * Whether an offset that the application commits is left over from an earlier time when this consumer owned the
   * partition. For example:
   *
   * 1. The application buffers records up to offset 100, and the partition moves to another member.
   * 2. That member commits 500 and leaves. The partition returns to this consumer, which resumes at 500.
   * 3. The application flushes its buffer and commits 100. The coordinator would accept this, and rewind the group.
   */
  isStale(offset: number): boolean {
    return offset < this.lowest || (offset > this.reached && offset <= this.lostAt)
  }

  /**
   * Replaces the cursor, and discards the buffered records. Fields that `changed` omits are copied from the old
   * cursor's range.
   */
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

  /** Whether every record below the end of the range has been handled. */
  get isAtEnd(): boolean {
    const { range, queue } = this.cursor
    return this.seeking === null && range.unresolvedStart === null && queue.fetched.offset >= range.end && queue.isEmpty
  }

  end(state: 'released' | 'lost'): void {
    if (!this.isHeld) return
    this.state = state
    this.cursor.queue.discard()
    if (state === 'released') return
    // If a handler that is still running commits for this lost partition, it must get an error. Forget the committed
    // offset, so that such a commit is not silently skipped as redundant.
    if (this.running > 0) this.committed = UNKNOWN_OFFSET
    this.lossController.abort()
  }
}
