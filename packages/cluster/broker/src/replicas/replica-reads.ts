import { type Done, ErrorCode, firstIndex, type IoError, type World } from '@millrace/base'
import type { EpochEnd, LogSlice, TimestampHit } from '@millrace/storage'
import type { CheckedReplica, OutOfRangeCheck } from '../controller-link/out-of-range-check.ts'
import type { BrokerCounters } from '../metrics.ts'
import type { EpochEndResult, FetchState, OffsetResult, OffsetLimits, ReadLimits, ReplicaSelector } from '../types.ts'
import type { ReplicaState } from './replica-state.ts'

/**
 * Reads of consumers. They get no records at or above the high watermark, and an error if they expect another leader epoch. With isolation `read_committed` they
 * get none at or above the last stable offset, where the oldest transaction begins that is open or whose marker is not committed.
 */
export class ReplicaReads {
  private readonly world: World
  private readonly counters: BrokerCounters
  private readonly outOfRangeCheck: OutOfRangeCheck

  constructor(world: World, counters: BrokerCounters, outOfRangeCheck: OutOfRangeCheck) {
    this.world = world
    this.counters = counters
    this.outOfRangeCheck = outOfRangeCheck
  }

  /** Checks in Kafka's order: leader epoch and role, preferred replica, divergence, range. */
  fetchState(replica: ReplicaState & CheckedReplica, offset: number, limits: ReadLimits): FetchState {
    const { machine, log } = replica
    const error = readError(replica, limits.currentLeaderEpoch, limits.leaderOnly)
    if (error !== ErrorCode.NONE) return unreadable(error)
    const { highWatermark, logStart } = machine
    const lastStableOffset = readableEnd(replica, 1)
    const end = limits.isolation === 1 ? lastStableOffset : highWatermark
    const preferredReplica = preferred(replica, offset, limits.selector)
    const elsewhere = preferredReplica >= 0
    const { lastFetchedEpoch = -1 } = limits
    let diverging: EpochEnd | null = null
    if (!elsewhere && lastFetchedEpoch >= 0) {
      const ending = this.epochEnd(replica, lastFetchedEpoch, -1, limits.leaderOnly)
      if (offset < logStart) return below(replica)
      if (ending.endOffset < 0) return this.beyond(replica)
      if (ending.epoch < lastFetchedEpoch || ending.endOffset < offset)
        diverging = { epoch: ending.epoch, endOffset: ending.endOffset }
    }
    const idle = elsewhere || diverging !== null
    if (!idle && offset < logStart) return below(replica)
    if (!idle && offset > log.endOffset) return this.beyond(replica)
    return {
      error,
      highWatermark,
      lastStableOffset,
      logStart,
      availableBytes: idle || offset >= end ? 0 : estimatedBytes(replica, end - offset),
      diverging,
      preferredReplica,
    }
  }

  /** The offset is above the end of the log. Until the controller has confirmed that this broker leads, there is just nothing to read. */
  private beyond(replica: ReplicaState & CheckedReplica): FetchState {
    const error = this.outOfRangeCheck.errorFor(replica)
    if (error !== ErrorCode.NONE) return unreadable(error)
    const { highWatermark, logStart } = replica.machine
    return { error, highWatermark, lastStableOffset: readableEnd(replica, 1), logStart, ...NOTHING_TO_READ }
  }

  read(replica: ReplicaState, offset: number, limits: ReadLimits, done: Done<LogSlice>): LogSlice | null {
    const { maxBytes, memory, isolation } = limits
    const callback: Done<LogSlice> = (error, late) => {
      if (error === null) this.counters.fetchedBytes += late.bytes
      else this.readFailed(replica, error)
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
    if (slice === null) ended = directory.untilStalled(callback)
    else this.counters.fetchedBytes += slice.bytes
    return slice
  }

  latestOffset(replica: ReplicaState, currentLeaderEpoch: number, isolation: 0 | 1): OffsetResult {
    const { machine } = replica
    const error = readError(replica, currentLeaderEpoch)
    if (error !== ErrorCode.NONE) return { error, offset: -1, leaderEpoch: -1 }
    if (!machine.latestKnown) return { error: ErrorCode.OFFSET_NOT_AVAILABLE, offset: -1, leaderEpoch: -1 }
    return { error, offset: readableEnd(replica, isolation), leaderEpoch: machine.leaderEpoch }
  }

  earliestOffset(replica: ReplicaState, currentLeaderEpoch: number): OffsetResult {
    const error = readError(replica, currentLeaderEpoch)
    if (error !== ErrorCode.NONE) return { error, offset: -1, leaderEpoch: -1 }
    const { logStart } = replica.machine
    return { error, offset: logStart, leaderEpoch: epochAt(replica, logStart) }
  }

  /** Searches the log for a record. One that the client may not read yet is treated as not found. */
  find(
    replica: ReplicaState,
    { currentLeaderEpoch, isolation }: OffsetLimits,
    search: (callback: Done<TimestampHit | null>) => void,
    done: (error: ErrorCode, hit: TimestampHit | null) => void,
  ): void {
    const error = readError(replica, currentLeaderEpoch)
    if (error !== ErrorCode.NONE) return void this.world.timers.after(0, () => done(error, null))
    const found: Done<TimestampHit | null> = (failure, hit) => {
      // The leadership may have changed during the search.
      const now = failure === null ? readError(replica, currentLeaderEpoch) : ErrorCode.KAFKA_STORAGE_ERROR
      if (failure !== null) this.readFailed(replica, failure)
      if (now !== ErrorCode.NONE) return done(now, null)
      if (hit !== null && hit.offset < readableEnd(replica, isolation)) return done(now, hit)
      // A new leader doesn't know yet whether the records above its high watermark are committed.
      done(replica.machine.latestKnown ? now : ErrorCode.OFFSET_NOT_AVAILABLE, null)
    }
    if (replica.directory.stalled) replica.directory.refuse(found)
    else search(replica.directory.untilStalled(found))
  }

  epochEnd(replica: ReplicaState, epoch: number, currentLeaderEpoch: number, leaderOnly = true): EpochEndResult {
    const error = readError(replica, currentLeaderEpoch, leaderOnly)
    if (error !== ErrorCode.NONE) return { error, epoch: -1, endOffset: -1 }
    const { machine, log } = replica
    // The leader's epoch counts even before it has written anything.
    const newest = machine.role === 'leader' ? machine.leaderEpoch : log.lastEpoch
    if (epoch < 0 || epoch > newest) return { error, epoch: -1, endOffset: -1 }
    if (epoch === newest) return { error, epoch, endOffset: log.endOffset }
    // An epoch whose records were all deleted ends at the log start. So a consumer that is there doesn't truncate.
    return { error, ...(log.epochEnd(epoch) ?? { epoch, endOffset: log.logStart }) }
  }

  private readFailed(replica: ReplicaState, error: IoError): void {
    // The stall has been logged already.
    if (replica.directory.stalled) return
    this.world.log.error(
      { topic: replica.topic, partition: replica.partition, error },
      'log not readable: fetches of these records fail',
    )
  }
}

/** Why a consumer can't read here: out of service, another leader epoch than it expects (74, 75), or not the leader (6). */
function readError(replica: ReplicaState, currentLeaderEpoch: number, leaderOnly = true): ErrorCode {
  const error = replica.serviceError()
  if (error !== ErrorCode.NONE) return error
  const { leaderEpoch, role } = replica.machine
  if (currentLeaderEpoch !== -1 && currentLeaderEpoch < leaderEpoch) return ErrorCode.FENCED_LEADER_EPOCH
  if (currentLeaderEpoch > leaderEpoch) return ErrorCode.UNKNOWN_LEADER_EPOCH
  const serves = role === 'leader' || (!leaderOnly && followsInSync(replica))
  return serves ? ErrorCode.NONE : ErrorCode.NOT_LEADER_OR_FOLLOWER
}

/**
 * Only such a follower serves consumers. Another one may lack committed records, so it would report their offsets as out of range, or let consumers wait for
 * records that it does not get.
 */
function followsInSync({ image, machine, unfit }: ReplicaState): boolean {
  return image.leader !== -1 && image.isr.includes(machine.brokerId) && !unfit
}

/** The offset is below the start of this log. Each replica applies retention by itself, so only the leader knows whether the records are gone. */
function below({ machine }: ReplicaState): FetchState {
  return unreadable(machine.role === 'leader' ? ErrorCode.OFFSET_OUT_OF_RANGE : ErrorCode.NOT_LEADER_OR_FOLLOWER)
}

/**
 * Where the readable part of the log ends: at the high watermark, or with `read_committed` (1) at the last stable offset. That is never below the log start, also
 * when the first records of an open transaction were deleted: a consumer that begins at the end would get OFFSET_OUT_OF_RANGE.
 */
function readableEnd({ machine, producers }: ReplicaState, isolation: 0 | 1): number {
  const { highWatermark, logStart } = machine
  if (isolation === 0) return highWatermark
  return Math.min(highWatermark, Math.max(logStart, producers.firstUnstableOffset(highWatermark)))
}

/** The follower that the selector chooses among those that have the offset; -1 if the consumer is to read from the leader. */
function preferred({ machine }: ReplicaState, offset: number, selector: ReplicaSelector | null | undefined): number {
  if (selector === null || selector === undefined || machine.role !== 'leader') return -1
  return selector.choose(
    machine.followers.filter(
      ({ inSync, durableEnd, logStart }) => inSync && durableEnd >= offset && logStart <= offset,
    ),
  )
}

const NOTHING_TO_READ = { availableBytes: 0, diverging: null, preferredReplica: -1 } as const

function unreadable(error: ErrorCode): FetchState {
  return { error, highWatermark: -1, lastStableOffset: -1, logStart: -1, ...NOTHING_TO_READ }
}

/** Estimated from the average size of the records: enough to decide whether `min.bytes` may be reached. */
function estimatedBytes(replica: ReplicaState, records: number): number {
  const { sizeBytes, endOffset, logStart } = replica.log
  const span = Math.max(1, endOffset - logStart)
  return Math.max(1, Math.ceil((sizeBytes * Math.min(records, span)) / span))
}

/** The epoch of the record at `offset`: the smallest one that ends above it. */
function epochAt(replica: ReplicaState, offset: number): number {
  const { log, machine } = replica
  if (offset >= log.endOffset) return machine.leaderEpoch
  const epoch = firstIndex(machine.leaderEpoch, (each) => (log.epochEnd(each)?.endOffset ?? 0) > offset)
  return log.epochEnd(epoch)?.epoch ?? -1
}
