import { ErrorCode, LIMITS } from '@millrace/base'
import type { Done, IoError } from '@millrace/base'
import type { Replica, ReplicaSlice } from '@millrace/broker'
import type { HandlerDeps } from '../handler-deps.ts'
import { Deadline } from '../timing-wheel.ts'
import { type FetchMemory, maxResponseBytes } from './fetch-memory.ts'
import type { FetchPartition, PartitionFetch } from './fetch-partition.ts'

export interface PendingFetchInit {
  readonly version: number
  readonly maxWaitMs: number
  readonly minBytes: number
  readonly maxBytes: number
  /** The partitions, in read order. */
  readonly partitions: readonly FetchPartition[]
  /** The memory that the records are read into. The owner of the response releases it. */
  readonly memory: FetchMemory
  /** Called once when all reads have finished, unless the fetch is cancelled. */
  done(): void
  /** Runs callbacks on behalf of the client: an error closes its connection. */
  guard(run: () => void): void
  /** Reports an error from a callback that could not run inside `guard`. */
  failed(error: unknown): void
}

/** The state of a fetch. `ready` means that enough records are available and will be read at the end of this turn. */
type State = 'new' | 'waiting' | 'ready' | 'reading' | 'ended'

/**
 * A fetch in progress. While fewer than `min.bytes` are available, the fetch waits until a partition changes or the
 * timeout expires. Only changed partitions are rechecked. Reading is deferred to the end of the event loop turn, so
 * that it covers all changes of that turn.
 *
 * Empty batches left by compaction do not count as a result. The fetch reads past them, and waits again if no records
 * follow.
 */
export class PendingFetch extends Deadline implements PartitionFetch {
  private readonly deps: HandlerDeps
  private readonly init: PendingFetchInit
  /** When the fetch last stopped waiting for records, or 0 if it has not waited. */
  waitedUntilUs = 0
  private state: State = 'new'
  /** How many bytes must be available before the fetch reads. */
  private wantedBytes = 0
  private deadlineUs = 0
  private availableBytes = 0
  /** Whether a partition needs an immediate response, because it has an error or a preferred read replica. */
  private needsResponse = false
  private remainingBytes = 0
  /** The bytes charged to the response budget while this fetch reads. */
  private chargedBytes = 0
  private activeReads = 0
  /** Whether a partition has already been allowed to exceed the limits with its first batch. */
  private firstBatchGiven = false
  /**
   * A batch that was left out because it exceeds its partition's size limit. Only the first batch of a response may
   * exceed that limit, so this batch is sent only if the fetch finds no other records.
   */
  private oversized: { partition: FetchPartition; slice: ReplicaSlice } | null = null
  /** Whether batches without records were skipped since the last `refresh`. */
  private skippedBatches = false
  /** Whether a read has failed since the response size was divided among the partitions. */
  private hasFailedRead = false
  /** The partitions whose read from the remote tier has failed. */
  private unavailable: FetchPartition[] | null = null

  constructor(deps: HandlerDeps, init: PendingFetchInit) {
    super()
    this.deps = deps
    this.init = init
  }

  start(): void {
    const { partitions, maxWaitMs, minBytes, maxBytes } = this.init
    let maxAvailableBytes = 0
    for (const partition of partitions) {
      partition.fetch = this
      maxAvailableBytes += partition.maxAvailableBytes
    }
    // Cap `min.bytes` at what the response can hold, or the fetch would always time out.
    this.wantedBytes = Math.min(minBytes, maxBytes, maxAvailableBytes, maxResponseBytes())
    this.deadlineUs = this.nowUs + maxWaitMs * 1000
    this.refresh()
    if (maxWaitMs <= 0 || partitions.length === 0 || this.isSatisfied) this.read()
    else this.wait(maxWaitMs)
  }

  /** Cancels the fetch when the client disconnects or a newer request for its session arrives. */
  abort(): void {
    if (this.state === 'waiting' || this.state === 'ready') this.stopWaiting()
    this.releaseBudget()
    this.state = 'ended'
  }

  expire(): void {
    if (this.state === 'waiting') this.init.guard(() => this.stopWaitingAndRead())
  }

  /** Rechecks a changed partition. It must not throw, because other fetches are notified after this one. */
  partitionChanged(partition: FetchPartition): void {
    if (this.state !== 'waiting') return
    try {
      this.refreshOne(partition)
    } catch (error) {
      this.init.failed(error)
    }
  }

  private get nowUs(): number {
    return this.deps.broker.world.clock.monotonicUs()
  }

  private get isSatisfied(): boolean {
    return this.needsResponse || this.availableBytes >= this.wantedBytes
  }

  private refresh(): void {
    this.availableBytes = 0
    this.needsResponse = false
    for (const partition of this.init.partitions) {
      partition.refresh()
      this.include(partition)
    }
  }

  private refreshOne(partition: FetchPartition): void {
    this.availableBytes -= partition.availableBytes
    partition.refresh()
    this.include(partition)
    if (!this.isSatisfied) return
    this.state = 'ready'
    this.deps.broker.world.timers.endOfTurn(() => {
      if (this.state === 'ready') this.init.guard(() => this.stopWaitingAndRead())
    })
  }

  private include(partition: FetchPartition): void {
    this.availableBytes += partition.availableBytes
    if (partition.needsResponse) this.needsResponse = true
  }

  private wait(waitMs: number): void {
    this.state = 'waiting'
    this.deps.wheel.add(this, waitMs)
    for (const partition of this.init.partitions)
      if (partition.replica !== null) this.deps.watches.add(partition.replica, partition)
  }

  private stopWaiting(): void {
    this.cancel()
    for (const partition of this.init.partitions) partition.stopWaiting()
  }

  private stopWaitingAndRead(): void {
    this.stopWaiting()
    this.waitedUntilUs = this.nowUs
    this.refresh()
    this.read()
  }

  /**
   * Reads the partitions. The reads run in parallel, so each partition is given its share of the response size first.
   */
  private read(): void {
    const { responseBudget } = this.deps
    this.state = 'reading'
    this.hasFailedRead = false
    const maxBytes = responseBudget.allowance(Math.max(0, this.init.maxBytes))
    this.remainingBytes = Math.min(maxBytes, this.init.memory.allowance)
    this.chargedBytes = Math.min(this.remainingBytes, this.availableBytes)
    responseBudget.charge(this.chargedBytes)
    this.activeReads = 1
    for (const partition of this.init.partitions) {
      if (partition.availableBytes > 0 && partition.error === ErrorCode.NONE) this.readPartition(partition)
    }
    this.readEnded()
  }

  private readPartition(partition: FetchPartition): void {
    const isFirst = !this.firstBatchGiven
    const maxBytes = Math.min(partition.limits.maxBytes, this.remainingBytes)
    if (!isFirst && maxBytes === 0) return
    this.firstBatchGiven = true
    partition.maxBytes = maxBytes
    partition.mayExceedLimit = isFirst
    this.activeReads++
    if (this.readPieces(partition)) {
      this.remainingBytes = Math.max(0, this.remainingBytes - partition.bytes)
      // This partition returned nothing, so the next partition's first batch may exceed the limits instead.
      if (isFirst && partition.bytes === 0) this.firstBatchGiven = false
      this.activeReads--
    } else this.remainingBytes -= Math.min(maxBytes, partition.availableBytes)
  }

  /** Reads the partition piece by piece. Returns false when a read is asynchronous; its callback then continues. */
  private readPieces(partition: FetchPartition): boolean {
    const { memory } = this.init
    for (;;) {
      const maxBytes = Math.min(partition.remainingBytes, LIMITS.fetchPieceBytes)
      memory.readStarted()
      const later: Done<ReplicaSlice> = (error, slice) => {
        if (error?.code === 'EAGAIN') memory.abandon()
        memory.readEnded()
        if (this.state === 'ended') return
        this.init.guard(() => {
          if (this.addPiece(partition, error, slice) || this.readPieces(partition)) this.readEnded()
        })
      }
      const { currentLeaderEpoch, isolation } = partition.limits
      const limits = { maxBytes, currentLeaderEpoch, isolation, memory }
      const slice = (partition.replica as Replica).read(partition.nextOffset, limits, later)
      partition.isFromFile ||= slice === null
      if (slice === null) return false
      memory.readEnded()
      if (this.addPiece(partition, null, slice)) return true
    }
  }

  /** Adds the result of one read to the partition. Returns true if the partition needs no further reads. */
  private addPiece(partition: FetchPartition, error: IoError | null, slice: ReplicaSlice): boolean {
    const isFirstPiece = partition.bytes === 0
    // Return what was read so far. The next fetch starts at this piece and reports any error.
    if (!isFirstPiece && (error !== null || !partition.isContinuedBy(slice))) return true
    if (error !== null) {
      partition.fail(ErrorCode.KAFKA_STORAGE_ERROR)
      this.hasFailedRead = true
      // Remember failed reads from the remote tier. They have `slice.isPending` set, whereas a failed local read passes
      // no slice at all.
      if ((slice as ReplicaSlice | undefined)?.isPending === true) (this.unavailable ??= []).push(partition)
      return true
    }
    if (partition.skipIfEmpty(slice)) {
      this.skippedBatches = true
      return !partition.hasMore
    }
    this.addRecords(partition, slice)
    const isFull = partition.remainingBytes < LIMITS.fetchPieceBytes / 2
    return slice.bytes === 0 || partition.bytes === 0 || isFull || !partition.hasMore
  }

  private addRecords(partition: FetchPartition, slice: ReplicaSlice): void {
    if (partition.mayExceedLimit || slice.bytes <= partition.remainingBytes) partition.addRecords(slice)
    else this.oversized ??= { partition, slice }
  }

  private readEnded(): void {
    if (--this.activeReads > 0) return
    this.releaseBudget()
    const { partitions, version } = this.init
    const { oversized } = this
    const foundNothing = partitions.every(({ bytes }) => bytes === 0)
    if (foundNothing && oversized !== null) oversized.partition.addRecords(oversized.slice)
    else if (foundNothing && (this.continueAfterFailed() || this.continueAfterSkipped())) return
    if (!foundNothing || oversized !== null) this.withholdRemoteErrors()
    this.state = 'ended'
    for (const partition of partitions) {
      partition.endReading()
      partition.error = errorForVersion(partition.error, version)
    }
    this.init.done()
  }

  /**
   * Clears the errors of failed remote reads. kafkajs discards the whole response if any partition has an error, so a
   * bucket outage would otherwise also stall local partitions.
   */
  private withholdRemoteErrors(): void {
    if (this.unavailable === null) return
    for (const partition of this.unavailable) {
      partition.error = ErrorCode.NONE
      partition.refresh()
    }
  }

  /**
   * After a failed read, reads the healthy partitions again with the response space that was reserved for the failed
   * partitions. Otherwise an unreadable partition could starve the partitions after it. Returns false if there is
   * nothing more to read.
   */
  private continueAfterFailed(): boolean {
    if (!this.hasFailedRead) return false
    const others = this.init.partitions.filter(({ error }) => error === ErrorCode.NONE)
    for (const partition of others) partition.refresh()
    if (others.every(({ availableBytes }) => availableBytes === 0)) return false
    this.firstBatchGiven = false
    this.init.memory.clear()
    this.read()
    return true
  }

  /**
   * Continues a fetch that found only empty batches, by reading further or waiting again. Returns false if the response
   * must be sent without records.
   */
  private continueAfterSkipped(): boolean {
    if (!this.skippedBatches || this.init.partitions.some(({ error }) => error !== ErrorCode.NONE)) return false
    this.skippedBatches = false
    this.firstBatchGiven = false
    this.init.memory.clear()
    this.refresh()
    const remainingMs = (this.deadlineUs - this.nowUs) / 1000
    if (!this.isSatisfied && remainingMs > 0) this.wait(remainingMs)
    else if (this.availableBytes > 0) this.read()
    else return false
    return true
  }

  private releaseBudget(): void {
    this.deps.responseBudget.release(this.chargedBytes)
    this.chargedBytes = 0
  }
}

/**
 * Replaces an error that the request's version does not define, because clients treat unknown errors as fatal.
 * KAFKA_STORAGE_ERROR was added in version 6, and OFFSET_NOT_AVAILABLE in version 11.
 */
function errorForVersion(error: ErrorCode, version: number): ErrorCode {
  if (error === ErrorCode.KAFKA_STORAGE_ERROR && version < 6) return ErrorCode.NOT_LEADER_OR_FOLLOWER
  if (error === ErrorCode.OFFSET_NOT_AVAILABLE && version < 11) return ErrorCode.NOT_LEADER_OR_FOLLOWER
  return error
}
