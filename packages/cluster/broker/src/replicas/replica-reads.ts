import { type Done, ErrorCode, firstIndex, IoError, type World } from '@millrace/base'
import { NO_TIER_HEAD } from '@millrace/metadata'
import type { EpochEnd, LogSlice, TimestampHit } from '@millrace/storage'
import { pendingSlice } from '@millrace/tiering'
import type { CheckedReplica, OutOfRangeCheck } from '../controller-link/out-of-range-check.ts'
import type { BrokerCounters } from '../metrics.ts'
import { isRemote, localStart, type ReadReplica, type RemoteReads } from '../tiering/remote-reads.ts'
import type {
  EpochEndResult,
  FetchState,
  OffsetResult,
  OffsetLimits,
  ReadLimits,
  ReplicaSlice,
  TierBoundary,
} from '../types.ts'
import type { ReplicaState } from './replica-state.ts'
import { ScheduledDeliveries } from './scheduled-deliveries.ts'

type Found = (error: ErrorCode, hit: TimestampHit | null) => void

/**
 * Serves consumer reads. Reads stop at the high watermark, or at the last stable offset with `read_committed`, and fail
 * if the consumer's leader epoch does not match. The leader serves offsets below the local log from the remote tier.
 */
export class ReplicaReads {
  private readonly world: World
  private readonly counters: BrokerCounters
  private readonly outOfRangeCheck: OutOfRangeCheck
  private readonly remote: RemoteReads | null
  private readonly deliveries = new ScheduledDeliveries()

  constructor(
    { world, counters }: { world: World; counters: BrokerCounters },
    outOfRangeCheck: OutOfRangeCheck,
    remote: RemoteReads | null,
  ) {
    this.remote = remote
    this.world = world
    this.counters = counters
    this.outOfRangeCheck = outOfRangeCheck
  }

  /** Checks in Kafka's order: leader epoch and role, preferred replica, divergence, range. */
  fetchState(replica: ReadReplica & CheckedReplica, offset: number, limits: ReadLimits): FetchState {
    const { machine, log } = replica
    const error = readError(replica, limits.currentLeaderEpoch, limits.leaderOnly)
    if (error !== ErrorCode.NONE) return errorState(error)
    const { highWatermark } = machine
    const logStart = reportedStart(replica)
    const first = machine.role === 'leader' ? logStart : localStart(replica)
    const lastStableOffset = readableEnd(replica, 1)
    const end = limits.isolation === 1 ? lastStableOffset : this.deliveries.readableEnd(replica)
    const preferredReplica = preferredReadReplica(replica, offset, limits)
    const elsewhere = preferredReplica >= 0
    const { lastFetchedEpoch = -1 } = limits
    let diverging: EpochEnd | null = null
    if (!elsewhere && lastFetchedEpoch >= 0) {
      const ending = this.epochEnd(replica, lastFetchedEpoch, -1, limits.leaderOnly)
      if (offset < first) return belowLogStart(replica)
      if (ending.endOffset < 0) return this.aboveLogEnd(replica)
      if (ending.epoch < lastFetchedEpoch || ending.endOffset < offset)
        diverging = { epoch: ending.epoch, endOffset: ending.endOffset }
    }
    const idle = elsewhere || diverging !== null
    if (!idle && offset < first) return belowLogStart(replica)
    if (!idle && offset > log.endOffset) return this.aboveLogEnd(replica)
    if (replica.settings.closure !== null)
      return { error, highWatermark, lastStableOffset, logStart, ...NOTHING_TO_READ, isClosed: true }
    return {
      error,
      highWatermark,
      lastStableOffset,
      logStart,
      readableEnd: end,
      availableBytes:
        idle || offset >= end || limits.offsetsOnly === true ? 0 : this.availableBytes(replica, offset, end),
      diverging,
      preferredReplica,
    }
  }

  /**
   * Estimates the bytes available to a fetch. Remote records do not count until they are downloaded, so a fetch waits
   * for them just as it waits for new records.
   */
  private availableBytes(replica: ReadReplica, offset: number, end: number): number {
    if (!isRemote(replica, offset)) return estimatedBytes(replica, end - offset)
    const isReady = this.remote?.reader.prepare(this.remote.remoteLog(replica), offset) ?? true
    return isReady ? Math.max(1, (replica.tierHead?.bytes ?? 0) + replica.log.sizeBytes) : 0
  }

  /**
   * Handles a fetch above the log end offset. The fetch returns neither records nor OFFSET_OUT_OF_RANGE until the
   * controller has confirmed that this broker is still the leader.
   */
  private aboveLogEnd(replica: ReplicaState & CheckedReplica): FetchState {
    const error = this.outOfRangeCheck.errorFor(replica)
    if (error !== ErrorCode.NONE) return errorState(error)
    const { highWatermark } = replica.machine
    const logStart = reportedStart(replica)
    return { error, highWatermark, lastStableOffset: readableEnd(replica, 1), logStart, ...NOTHING_TO_READ }
  }

  read(replica: ReadReplica, offset: number, limits: ReadLimits, done: Done<ReplicaSlice>): ReplicaSlice | null {
    if (isRemote(replica, offset)) return this.readRemote(replica, offset, limits, done)
    const { maxBytes, memory, isolation } = limits
    const served = (slice: LogSlice): ReplicaSlice =>
      this.countFetched(
        isolation === 1 ? withAborted(replica, offset, slice) : this.deliveries.filter(replica, offset, slice),
      )
    const callback: Done<LogSlice> = (error, late) => {
      // Local retention deleted this offset during the read, so retry from the remote tier. Do so even if the read
      // succeeded, because the replica can no longer tell which of these records were aborted.
      if (this.remote !== null && offset < replica.machine.logStart && error?.code !== 'EAGAIN') {
        replica.touch()
        return done(null, pendingSlice(offset))
      }
      if (error === null) return done(null, served(late))
      this.readFailed(replica, error)
      done(error, late)
    }
    const { log, directory } = replica
    const end = readableEnd(replica, isolation)
    if (directory.stalled && log.peek(offset, maxBytes, end) === null) {
      directory.refuse(done)
      return null
    }
    let ended = callback
    const slice = log.read(offset, maxBytes, end, (error, late) => ended(error, late), memory)
    if (slice !== null) return served(slice)
    ended = directory.failOnStall(callback)
    return null
  }

  private readRemote(
    replica: ReadReplica,
    offset: number,
    { maxBytes, memory, isolation }: ReadLimits,
    done: Done<ReplicaSlice>,
  ): ReplicaSlice | null {
    const { remote } = this
    // Only the leader serves remote reads. A follower may delete local records before its metadata shows that they were
    // uploaded, so they would seem to be missing from both tiers.
    if (remote === null || replica.leaderError() !== ErrorCode.NONE) {
      const reason = remote === null ? 'remote.log.storage.url is not set' : 'this broker does not lead the partition'
      const error = new IoError(
        'EIO',
        `${replica.topic}-${replica.partition}`,
        `offset ${offset} is in remote storage, but ${reason}`,
      )
      this.world.timers.after(0, () => done(error, pendingSlice(offset)))
      return null
    }
    const served = (slice: ReplicaSlice): ReplicaSlice =>
      this.countFetched(isolation === 1 || slice.bytes === 0 ? slice : this.deliveries.filter(replica, offset, slice))
    const slice = remote.reader.read(remote.remoteLog(replica), { offset, maxBytes, memory }, (error, late) =>
      done(error, served(late)),
    )
    return slice === null ? null : served(slice)
  }

  private countFetched(slice: ReplicaSlice): ReplicaSlice {
    this.counters.fetchedBytes += slice.bytes
    return slice
  }

  /** Estimates the timestamp of a remote record without downloading it. `found` is not called if that fails. */
  estimateTimestamp(replica: ReadReplica, offset: number, found: (timestamp: number) => void): void {
    this.remote?.reader.estimateTimestamp(this.remote.remoteLog(replica), offset, (error, timestamp) => {
      if (error === null) found(timestamp)
    })
  }

  /**
   * Reads a few batches from the remote tier in the background. It also works on a follower. `arrived` is not called on
   * failure.
   */
  readRemoteBlock(replica: ReadReplica, offset: number, arrived: (slice: ReplicaSlice) => void): void {
    this.remote?.reader.readBlock(this.remote.remoteLog(replica), offset, (error, slice) => {
      if (error === null) arrived(slice)
    })
  }

  latestOffset(replica: ReplicaState, currentLeaderEpoch: number, isolation: 0 | 1): OffsetResult {
    const { machine } = replica
    const error = readError(replica, currentLeaderEpoch)
    if (error !== ErrorCode.NONE) return { error, offset: -1, leaderEpoch: -1 }
    if (!machine.canServeLatest) return { error: ErrorCode.OFFSET_NOT_AVAILABLE, offset: -1, leaderEpoch: -1 }
    return { error, offset: readableEnd(replica, isolation), leaderEpoch: machine.leaderEpoch }
  }

  earliestOffset(replica: ReplicaState, currentLeaderEpoch: number): OffsetResult {
    const error = readError(replica, currentLeaderEpoch)
    if (error !== ErrorCode.NONE) return { error, offset: -1, leaderEpoch: -1 }
    const { logStart } = replica
    return { error, offset: logStart, leaderEpoch: epochAt(replica, logStart) }
  }

  logBoundary(replica: ReplicaState, boundary: 'start' | 'end', currentLeaderEpoch: number): OffsetResult {
    const error = readError(replica, currentLeaderEpoch, false)
    if (error !== ErrorCode.NONE) return { error, offset: -1, leaderEpoch: -1 }
    const offset = boundary === 'start' ? replica.logStart : replica.log.endOffset
    return { error, offset, leaderEpoch: epochAt(replica, offset) }
  }

  tierOffset(replica: ReplicaState, boundary: TierBoundary, currentLeaderEpoch: number): OffsetResult {
    const error = readError(replica, currentLeaderEpoch)
    const none = { error, offset: -1, leaderEpoch: -1 }
    if (error !== ErrorCode.NONE) return none
    const at = (offset: number): OffsetResult => ({ error, offset, leaderEpoch: epochAt(replica, offset) })
    if (boundary === 'earliestLocal') return at(localStart(replica))
    if (!replica.settings.config.remoteStorageEnable) return none
    const { endOffset, lastEpoch } = replica.tierHead ?? NO_TIER_HEAD
    if (boundary === 'earliestPendingUpload') return at(Math.max(endOffset, localStart(replica)))
    return { error, offset: endOffset - 1, leaderEpoch: lastEpoch }
  }

  /**
   * Finds a record by timestamp, ignoring records that the client may not read yet. The local log is searched before
   * the remote tier. In the opposite order, we could miss a record that moves to the remote tier between the two
   * searches.
   */
  find(
    replica: ReadReplica,
    timestamp: number | 'max',
    { currentLeaderEpoch, isolation }: OffsetLimits,
    done: Found,
  ): void {
    const { log, directory } = replica
    const error = readError(replica, currentLeaderEpoch)
    if (error !== ErrorCode.NONE) return void this.world.timers.after(0, () => done(error, null))
    const respond: Found = (failure, hit) => {
      // Check the leadership again, because it may have changed during the search.
      const now = failure === ErrorCode.NONE ? readError(replica, currentLeaderEpoch) : failure
      if (now !== ErrorCode.NONE) return done(now, null)
      if (hit !== null && hit.offset < replica.logStart) return done(ErrorCode.OFFSET_NOT_AVAILABLE, null)
      if (hit !== null && hit.offset < readableEnd(replica, isolation)) return done(now, hit)
      // No readable record matches, so report that nothing was found. A newly elected leader returns
      // OFFSET_NOT_AVAILABLE instead, because records above its high watermark may already be committed.
      done(replica.machine.canServeLatest ? now : ErrorCode.OFFSET_NOT_AVAILABLE, null)
    }
    const found: Done<TimestampHit | null> = (failure, hit) => {
      if (failure === null) return this.findRemote(replica, { timestamp, local: hit }, respond)
      this.readFailed(replica, failure)
      respond(ErrorCode.KAFKA_STORAGE_ERROR, null)
    }
    if (directory.stalled) directory.refuse(found)
    else if (timestamp === 'max') log.maxTimestamp(directory.failOnStall(found))
    else log.offsetForTimestamp(timestamp, directory.failOnStall(found))
  }

  /** Searches the remote tier. A match there takes precedence over the `local` match, because it has a lower offset. */
  private findRemote(
    replica: ReadReplica,
    { timestamp, local }: { timestamp: number | 'max'; local: TimestampHit | null },
    done: Found,
  ): void {
    const { remote } = this
    if (!isRemote(replica, replica.logStart)) return done(ErrorCode.NONE, local)
    if (remote === null) return done(ErrorCode.KAFKA_STORAGE_ERROR, null)
    const found: Done<TimestampHit | null> = (failure, hit) =>
      failure === null ? done(ErrorCode.NONE, hit ?? local) : done(ErrorCode.KAFKA_STORAGE_ERROR, null)
    if (timestamp === 'max') remote.reader.maxTimestamp(remote.remoteLog(replica), local?.timestamp ?? 0, found)
    else remote.reader.offsetForTimestamp(remote.remoteLog(replica), timestamp, found)
  }

  private epochEnd(
    replica: ReplicaState,
    epoch: number,
    currentLeaderEpoch: number,
    leaderOnly = true,
  ): EpochEndResult {
    const error = readError(replica, currentLeaderEpoch, leaderOnly)
    if (error !== ErrorCode.NONE) return { error, epoch: -1, endOffset: -1 }
    const { machine, log } = replica
    // On a leader, the current epoch is valid even if it has no records yet.
    const newest = machine.role === 'leader' ? machine.leaderEpoch : log.lastEpoch
    if (epoch < 0 || epoch > newest) return { error, epoch: -1, endOffset: -1 }
    if (epoch === newest) return { error, epoch, endOffset: log.endOffset }
    // If all records of the epoch have left the local log, we do not know where the epoch ended. Report the local log
    // start, so that a consumer at or below that offset does not conclude that the log was truncated.
    return { error, ...(log.epochEnd(epoch) ?? { epoch, endOffset: log.logStart }) }
  }

  /**
   * Like `epochEnd`, but looks up epochs below the local log in the remote tier. Falls back to `epochEnd` if the bucket
   * does not respond.
   */
  findEpochEnd(
    replica: ReadReplica,
    epoch: number,
    currentLeaderEpoch: number,
    done: (result: EpochEndResult) => void,
  ): void {
    const { remote } = this
    const local = this.epochEnd(replica, epoch, currentLeaderEpoch)
    const endsInBucket = epoch < (replica.tierHead?.lastEpoch ?? -1) && isRemote(replica, local.endOffset - 1)
    if (remote === null || !endsInBucket) return done(local)
    remote.reader.epochEnd(remote.remoteLog(replica), epoch, (failure, endOffset) => {
      const now = this.epochEnd(replica, epoch, currentLeaderEpoch)
      if (failure !== null || endOffset === null || now.error !== ErrorCode.NONE) done(now)
      else done({ ...now, endOffset: Math.min(now.endOffset, Math.max(replica.logStart, endOffset)) })
    })
  }

  private readFailed(replica: ReplicaState, error: IoError): void {
    // Do not log read errors from a stalled disk, because the stall itself is already logged.
    if (replica.directory.stalled) return
    this.world.log.error(
      { topic: replica.topic, partition: replica.partition, error },
      'log not readable: fetches of these records fail',
    )
  }
}

/**
 * Returns the error for a consumer read if the replica is out of service, has a different leader epoch, or is not the
 * leader.
 */
function readError(replica: ReplicaState, currentLeaderEpoch: number, leaderOnly = true): ErrorCode {
  const error = replica.serviceError()
  if (error !== ErrorCode.NONE) return error
  if (replica.settings.closure === 'undeleting') return ErrorCode.NOT_LEADER_OR_FOLLOWER
  const { leaderEpoch, role } = replica.machine
  if (currentLeaderEpoch !== -1 && currentLeaderEpoch < leaderEpoch) return ErrorCode.FENCED_LEADER_EPOCH
  if (currentLeaderEpoch > leaderEpoch) return ErrorCode.UNKNOWN_LEADER_EPOCH
  const serves = role === 'leader' || (!leaderOnly && isInSyncFollower(replica))
  return serves ? ErrorCode.NONE : ErrorCode.NOT_LEADER_OR_FOLLOWER
}

/**
 * Whether the replica is an in-sync follower, the only kind that may serve consumers. Other followers may lack
 * committed records, so they would report valid offsets as out of range or leave consumers waiting.
 */
function isInSyncFollower({ image, machine, unwritable }: ReplicaState): boolean {
  return image.leader !== -1 && image.isr.includes(machine.brokerId) && !unwritable
}

/**
 * Returns the log start offset to report to clients. A follower of a tiered topic always reports the start of the
 * remote tier. The follower's own `logStart` could be too high, because it may delete local records before its metadata
 * shows that they were uploaded.
 */
function reportedStart({ machine, settings, tierHead, logStart }: ReplicaState): number {
  return machine.role !== 'leader' && settings.config.remoteStorageEnable ? (tierHead?.startOffset ?? 0) : logStart
}

/**
 * Handles a fetch below the log start. A follower sends the consumer to the leader, which may still have the records:
 * replicas apply retention independently, and only the leader reads the remote tier.
 */
function belowLogStart({ machine }: ReplicaState): FetchState {
  return errorState(machine.role === 'leader' ? ErrorCode.OFFSET_OUT_OF_RANGE : ErrorCode.NOT_LEADER_OR_FOLLOWER)
}

/**
 * Returns the end of the readable log: the high watermark, or the last stable offset for `read_committed` (1).
 *
 * If an open transaction's first records have been deleted, we raise the last stable offset to the local log start.
 * Otherwise a consumer that seeks to the end would get OFFSET_OUT_OF_RANGE. Raising it is safe for tiered topics too,
 * because records are uploaded only after their transaction has committed or aborted.
 */
function readableEnd(replica: ReplicaState, isolation: 0 | 1): number {
  const { machine, producers } = replica
  const { highWatermark } = machine
  if (isolation === 0) return highWatermark
  return Math.min(highWatermark, Math.max(localStart(replica), producers.firstUnstableOffset(highWatermark)))
}

function withAborted({ producers }: ReplicaState, offset: number, slice: LogSlice): ReplicaSlice {
  return { ...slice, aborted: producers.abortedWithin(offset, slice.nextOffset) }
}

/**
 * Returns the preferred read replica, or -1 for this replica. A leader lets the selector pick among the followers that
 * have the offset.
 *
 * A follower redirects reads of remote records to the leader, and all reads if the selector avoids it. It cannot return
 * an error instead, because kafkajs would rejoin its group and fetch from the same follower again.
 */
function preferredReadReplica(
  replica: ReplicaState,
  offset: number,
  { selector = null, hasRack = false }: ReadLimits,
): number {
  const { machine, settings, image } = replica
  if (machine.role !== 'leader') {
    const isRemoteRead = hasRack && settings.config.remoteStorageEnable && offset < localStart(replica)
    return isRemoteRead || selector?.avoids(machine.brokerId) === true ? image.leader : -1
  }
  if (selector === null || isRemote(replica, offset)) return -1
  return selector.choose(
    machine.followers.filter(
      ({ inSync, durableEnd, logStart }) => inSync && durableEnd >= offset && logStart <= offset,
    ),
  )
}

const NOTHING_TO_READ = { availableBytes: 0, diverging: null, preferredReplica: -1 } as const

function errorState(error: ErrorCode): FetchState {
  return { error, highWatermark: -1, lastStableOffset: -1, logStart: -1, ...NOTHING_TO_READ }
}

/**
 * Estimates the size of `records` records from the log's average record size, which is accurate enough for `min.bytes`.
 */
function estimatedBytes(replica: ReplicaState, records: number): number {
  const { sizeBytes, endOffset, logStart } = replica.log
  const span = Math.max(1, endOffset - logStart)
  return Math.max(1, Math.ceil((sizeBytes * Math.min(records, span)) / span))
}

/**
 * Returns the leader epoch of the record at `offset`. Returns -1 for a remote record, to avoid a request to the bucket.
 */
function epochAt(replica: ReplicaState, offset: number): number {
  const { log, machine } = replica
  if (isRemote(replica, offset)) return -1
  if (offset >= log.endOffset) return machine.leaderEpoch
  const epoch = firstIndex(machine.leaderEpoch, (each) => (log.epochEnd(each)?.endOffset ?? 0) > offset)
  return log.epochEnd(epoch)?.epoch ?? -1
}
