import { ErrorCode } from '@millrace/base'
import type { FetchRequest } from '@millrace/protocol'
import type { EpochEnd, LogSlice } from '@millrace/storage'
import type { AbortedRange, FetchState, ReadLimits, Replica, ReplicaSelector, ReplicaSlice } from '@millrace/broker'
import type { TopicError } from '../connections/exchange.ts'
import { lastEmptyBatch, withoutAdjacentEmpty } from './empty-batches.ts'
import type { FetchedPartition } from './fetch-response.ts'
import { PartitionWaiter } from './partition-watches.ts'

type RequestedPartition = FetchRequest['topics'][number]['partitions'][number]

type Mutable<T> = { -readonly [Key in keyof T]: T[Key] }

const NO_PARTS: readonly Uint8Array[] = Object.freeze([])
const NONE_ABORTED: readonly AbortedRange[] = Object.freeze([])

/** The fetch that a partition belongs to. */
export interface PartitionFetch {
  partitionChanged(partition: FetchPartition): void
}

/** What applies to all partitions of one fetch. */
export interface FetchOptions {
  readonly isolation: 0 | 1
  /** Whether only the leader may serve the request. Clients can read from followers from version 11. */
  readonly leaderOnly: boolean
  readonly hasRack: boolean
  /** Chooses the replica that the client should read from. If null, the local replica is always used. */
  readonly selector: ReplicaSelector | null
  /** Whether the request identifies topics by id. */
  readonly byId: boolean
  /** Returns the authorization error for a topic. Null if the client may read all topics. */
  readonly topicError: TopicError | null
}

/** One partition of a fetch: what was requested, the state of the replica, and the records that were read. */
export class FetchPartition extends PartitionWaiter implements FetchedPartition {
  readonly index: number
  offset = -1
  replica: Replica | null = null
  fetch: PartitionFetch | null = null
  error: ErrorCode = ErrorCode.NONE
  highWatermark = -1
  lastStableOffset = -1
  logStart = -1
  diverging: EpochEnd | null = null
  preferredReplica = -1
  parts: readonly Uint8Array[] = NO_PARTS
  aborted: readonly AbortedRange[] = NONE_ABORTED
  bytes = 0
  /** Whether some records were read from a file because they were too old for the tail cache. */
  isFromFile = false
  /** Bytes that can be read now, at most the requested limit. */
  availableBytes = 0
  /** This partition's share of the response size. */
  maxBytes = 0
  /** Whether the first batch is returned even if it is larger than `maxBytes`. */
  mayExceedLimit = false
  /** Where the next read starts. */
  nextOffset = -1
  /** The last empty batch that was skipped. Kept only until a batch with records is read. */
  private skipped: Uint8Array | null = null
  private readonly readLimits: Mutable<ReadLimits> = {
    maxBytes: 0,
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
    isolation: 0,
    leaderOnly: true,
    hasRack: false,
    selector: null,
  }
  private byId = false
  /**
   * The replica's revision when the client was last found to be caught up, or null if the client is behind. While the
   * revision is unchanged, the partition need not be rechecked. This matters because most partitions of a large session
   * are idle.
   */
  private idleRevision: number | null = null

  constructor(requested: RequestedPartition) {
    super()
    this.index = requested.partition
    this.setRequest(requested)
  }

  get limits(): ReadLimits {
    return this.readLimits
  }

  /**
   * Whether the fetch must respond at once, because this partition has an error, a diverging epoch or a preferred read
   * replica.
   */
  get needsResponse(): boolean {
    return this.error !== ErrorCode.NONE || this.diverging !== null || this.preferredReplica >= 0
  }

  /** Sets the offset and limits for the next fetch. */
  setRequest(requested: RequestedPartition): void {
    this.offset = requested.fetchOffset
    this.idleRevision = null
    const limits = this.readLimits
    limits.maxBytes = Math.max(0, requested.partitionMaxBytes)
    limits.currentLeaderEpoch = requested.currentLeaderEpoch
    limits.lastFetchedEpoch = requested.lastFetchedEpoch
  }

  /** Starts a fetch with the local replica, or with the error that says why there is none. */
  startFetch(found: Replica | ErrorCode, { isolation, leaderOnly, hasRack, selector, byId }: FetchOptions): void {
    const limits = this.readLimits
    if (leaderOnly !== limits.leaderOnly || selector !== null) this.idleRevision = null
    limits.isolation = isolation
    limits.leaderOnly = leaderOnly
    limits.hasRack = hasRack
    limits.selector = selector
    this.byId = byId
    this.error = ErrorCode.NONE
    this.diverging = null
    this.preferredReplica = -1
    this.availableBytes = 0
    this.dropRecords()
    if (typeof found === 'number') {
      this.replica = null
      this.fail(found)
    } else this.replica = found
  }

  /** Gets the current offsets and available bytes from the replica. Call it before reading. */
  refresh(): void {
    if (this.replica === null) return
    const { revision } = this.replica
    if (revision !== null && revision === this.idleRevision) return
    const state: FetchState = this.replica.fetchState(this.offset, this.limits)
    if (state.error !== ErrorCode.NONE) {
      const topicDeleted = this.byId && state.error === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      this.fail(topicDeleted ? ErrorCode.UNKNOWN_TOPIC_ID : state.error)
      return
    }
    this.highWatermark = state.highWatermark
    this.lastStableOffset = state.lastStableOffset
    this.logStart = state.logStart
    this.diverging = state.diverging
    this.preferredReplica = state.preferredReplica
    // Start over if the log was truncated below the empty batches that we have skipped.
    if (state.highWatermark < this.nextOffset) this.dropRecords()
    const continuesAfterSkipped = this.skipped !== null && state.availableBytes > 0
    const bytes = continuesAfterSkipped ? this.availableFrom(this.nextOffset) : state.availableBytes
    this.availableBytes = Math.min(bytes, this.maxAvailableBytes)
    const isAtEnd = this.offset === state.highWatermark && this.offset === state.lastStableOffset
    // If there is a replica selector, never mark the partition as idle. The preferred read replica depends on other
    // brokers too, so it can change while this replica does not.
    this.idleRevision = isAtEnd && !this.needsResponse && this.limits.selector === null ? revision : null
  }

  /**
   * An upper bound for `availableBytes`. It is at least 1, because a fetch returns one batch even if its size limit is
   * 0.
   */
  get maxAvailableBytes(): number {
    return Math.max(1, this.limits.maxBytes)
  }

  fail(error: ErrorCode): void {
    this.error = error
    this.idleRevision = null
    this.highWatermark = -1
    this.lastStableOffset = -1
    this.logStart = -1
    this.diverging = null
    this.preferredReplica = -1
    this.availableBytes = 0
    this.dropRecords()
  }

  /** Releases everything that is needed only during a fetch. */
  endFetch(): void {
    this.fetch = null
    this.replica = null
    this.dropRecords()
  }

  private dropRecords(): void {
    this.parts = NO_PARTS
    this.aborted = NONE_ABORTED
    this.bytes = 0
    this.isFromFile = false
    this.skipped = null
    this.nextOffset = this.offset
  }

  /**
   * Whether the slice may be appended to the records read so far. The slice must fit, and both reads must agree on the
   * aborted transactions that span the boundary between them.
   *
   * They can disagree if a restore or an unclean election has removed an abort marker in the meantime. The client would
   * then never see the marker, and would skip that producer's records for the rest of the response.
   */
  isContinuedBy({ bytes, aborted = NONE_ABORTED }: ReplicaSlice): boolean {
    if (bytes > this.remainingBytes) return false
    if (this.aborted.length === 0) return true
    const producers = new Map(aborted.map(({ lastOffset, producerId }) => [lastOffset, producerId]))
    return this.aborted.every(
      ({ lastOffset, producerId }) => lastOffset < this.nextOffset || producers.get(lastOffset) === producerId,
    )
  }

  /** Adds records to the response. */
  addRecords(slice: ReplicaSlice): void {
    this.parts = this.bytes === 0 ? slice.parts : [...this.parts, ...slice.parts]
    this.bytes += slice.bytes
    this.advancePast(slice)
    if (this.limits.isolation === 1 && slice.aborted !== undefined)
      this.aborted = mergeAborted(this.aborted, slice.aborted)
  }

  /**
   * Skips a slice that has only empty batches left by compaction, because kafkajs and other clients do not advance on a
   * response without records. Returns false, and changes nothing, for any other slice.
   */
  skipIfEmpty(slice: LogSlice): boolean {
    const last = this.bytes === 0 ? lastEmptyBatch(slice.parts) : null
    if (last === null) return false
    this.skipped = last
    this.advancePast(slice)
    return true
  }

  /**
   * Settles which empty batches the response has. If no records were read, it gets the last skipped one, so that
   * clients that track batch offsets can move past the gap.
   */
  endReading(): void {
    const read = this.parts
    if (this.bytes > 0) this.parts = withoutAdjacentEmpty(read)
    else if (this.skipped !== null && !this.needsResponse) this.parts = [this.skipped]
    if (this.parts !== read) this.bytes = this.parts.reduce((bytes, { length }) => bytes + length, 0)
  }

  private advancePast(slice: LogSlice): void {
    this.nextOffset = slice.nextOffset
    // The high watermark may have advanced since `refresh`. A response must not contain records above the watermark
    // that it reports.
    this.highWatermark = Math.max(this.highWatermark, slice.nextOffset)
    if (this.limits.isolation === 1) this.lastStableOffset = Math.max(this.lastStableOffset, slice.nextOffset)
  }

  get remainingBytes(): number {
    return Math.max(0, this.maxBytes - this.bytes)
  }

  /** Whether the replica has more records after those that were read, and is still valid for this fetch. */
  get hasMore(): boolean {
    return this.nextOffset < this.highWatermark && this.availableFrom(this.nextOffset) > 0
  }

  /**
   * Returns the bytes available from `offset`. It skips the `lastFetchedEpoch` check, which is valid only at the offset
   * that the client sent.
   */
  private availableFrom(offset: number): number {
    const limits = { ...this.limits, lastFetchedEpoch: -1, selector: null }
    const state = this.replica?.fetchState(offset, limits)
    return state === undefined || state.error !== ErrorCode.NONE ? 0 : state.availableBytes
  }

  partitionChanged(): void {
    this.fetch?.partitionChanged(this)
  }
}

/**
 * Merges the aborted transactions of two slices. Duplicates are removed, because a duplicate would make librdkafka skip
 * the producer's next transaction too. A transaction is identified by the offset of its abort marker. Its first offset
 * is unreliable, because a replica may know only the part of the transaction that is in its local log.
 */
function mergeAborted(earlier: readonly AbortedRange[], later: readonly AbortedRange[]): readonly AbortedRange[] {
  if (earlier.length === 0) return later
  const markers = new Set(earlier.map(({ lastOffset }) => lastOffset))
  return [...earlier, ...later.filter(({ lastOffset }) => !markers.has(lastOffset))].sort(
    (a, b) => a.lastOffset - b.lastOffset,
  )
}
