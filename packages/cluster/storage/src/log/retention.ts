import { type Done, type Steps } from '@millrace/base'
import { tryIo, eachLimited } from '../disk/flow.ts'
import type { Segment } from '../segment/segment.ts'
import { CorruptLogError } from '../segment/segment-file.ts'
import { DEFAULT_LOG_CONFIG } from './config.ts'
import type { SegmentDeleter } from './deleter.ts'
import { cleanableBytes } from './dirty-part.ts'
import type { LogState } from './log-state.ts'
import type { LocalRetention, LogConfig, RetentionLimits, RetentionOptions, RetentionQuery } from '../types.ts'

/** The tolerated clock skew between record timestamps and the broker's clock. */
const TOLERANCE_MS = 10_000
/** The warning about timestamps in the future is repeated once a day. */
const WARN_AGAIN_MS = 24 * 60 * 60 * 1000

const LOWERED = 'retention.bytes, which was lowered to free space on the full disk'

/** The setting that causes a segment's deletion, or null if the segment is entirely below the log start. */
type Reason = 'retention.ms' | 'retention.bytes' | typeof LOWERED | null

/**
 * A segment's status under time-based retention. `unread`: the segment has expired according to its batch headers, but
 * its records must still be read to confirm this. `future`: the file is old enough to expire, but contains a record
 * with a future timestamp.
 */
type Age = 'young' | 'expired' | 'unread' | 'future'

/** The parameters of one retention check. */
interface RetentionCheck extends RetentionLimits {
  /** Whether this is a leader that must free space on a full disk. */
  readonly mustFreeSpace: boolean
  /** Whether the check must stop reading segment ages when its time slice is used up. */
  readonly isTimeSliced: boolean
  /** Whether the limits are the local retention of a tiered log. */
  readonly isLocal: boolean
}

type RollableLog = LogState & { rollEmpty(nowMs: number): void }

const UNLIMITED: RetentionLimits = { retentionMs: -1, retentionBytes: -1 }

/**
 * Deletes the oldest segments of a log. Segments below the log start offset are always deleted. The `delete` policy
 * also deletes segments that exceed `retention.bytes` or whose newest record is older than `retention.ms`. Deletion
 * covers only whole segments below the high watermark, and stops at the first segment that must be kept.
 *
 * Size-based retention normally leaves at least `retention.bytes`, so a large segment stays until enough new data
 * follows it. On a full disk no new data arrives, and lowering the setting would free nothing. In that case, the leader
 * keeps deleting while the log is more than twice the limit.
 *
 * A tiered log uses its local retention limits, and deletes only below `deletableEnd`. Followers of a tiered log adopt
 * the leader's log start offset. They apply the limits themselves only when a full disk has stopped replication.
 *
 * A segment's age must be read from its files. If that takes more than one time slice, a background scan caches the
 * ages for the next check.
 */
export class LogRetention implements RetentionQuery {
  private readonly log: RollableLog
  private readonly deleter: SegmentDeleter
  /** Whether `retention.bytes` was lowered while the disk was full, which is taken as a request to free space. */
  private mustShrink = false
  /**
   * The base offset of the segment that was active when the log was opened, or -1 if that segment was empty. An earlier
   * process created the segment, so its creation time is unknown.
   */
  private readonly recoveredBase: number
  private warnedMs = Number.NEGATIVE_INFINITY
  private correctTimestamp = (timestampMs: number): number => timestampMs
  private again: (() => void) | undefined
  private isScanning = false

  constructor(log: RollableLog, deleter: SegmentDeleter) {
    this.log = log
    this.deleter = deleter
    this.recoveredBase = log.active.size > 0 ? log.active.baseOffset : -1
  }

  get storedStart(): number {
    const { segments, dropped } = this.log.store
    let start = (segments[0] as Segment).baseOffset
    for (const { baseOffset } of dropped) start = Math.min(start, baseOffset)
    return start
  }

  /** Call this before applying new settings to the log. */
  onReconfigure(config: LogConfig): void {
    const { retentionBytes: before } = this.log.config.local ?? this.log.config
    const { retentionBytes: after } = config.local ?? config
    // The first configuration of a newly opened log does not count as lowering a limit.
    const isKnown = this.log.config !== DEFAULT_LOG_CONFIG
    const isLowered = isKnown && after >= 0 && (before < 0 || after < before)
    if (isLowered && this.log.deps.space.full) this.mustShrink = true
  }

  /** Applies retention and returns the new log start. Throws `IoError`. */
  apply(
    highWatermark: number,
    nowMs: number,
    { correctTimestamp, isLeader = true, deletableEnd = 0, again }: RetentionOptions = {},
  ): number {
    const { log } = this
    const { space, background } = log.deps
    this.correctTimestamp = correctTimestamp ?? ((timestampMs) => timestampMs)
    if (again !== undefined && !background.mayContinue()) {
      background.enqueue(again)
      return log.logStart
    }
    const { full } = space
    this.again = again
    this.mustShrink &&= full
    const rejected = tryIo(() => log.store.writeBuffered())
    // Continue on a full disk, because deleting segments frees space.
    if (rejected !== null && rejected.code !== 'ENOSPC') throw rejected
    const { local } = log.config
    const { retentionMs, retentionBytes } = local === undefined ? log.config : isLeader || full ? local : UNLIMITED
    const check = {
      retentionMs,
      retentionBytes,
      mustFreeSpace: this.mustShrink && isLeader,
      isTimeSliced: again !== undefined,
      isLocal: local !== undefined,
    }
    const committed = Math.min(highWatermark, log.writtenEnd)
    const below = local === undefined ? committed : Math.min(committed, Math.max(deletableEnd, log.logStart))
    const reasons = this.findDeletable(below, nowMs, check)
    if (log.quarantined !== null) return log.logStart
    if (reasons.length === log.segments.length && !this.tryRoll(Math.max(nowMs, log.deps.world.clock.wallMs())))
      reasons.pop()
    const first = log.segments[reasons.length]
    if (reasons.length > 0 && first !== undefined) {
      this.deleter.advanceLogStart(first.baseOffset)
      this.logDeletion(reasons)
    }
    // Whether the active segment holds deletable records. On a follower it often does: replicas roll at different
    // offsets, so the leader's log start can fall inside the follower's active segment.
    const hasExcess = (): boolean =>
      log.logStart > log.active.baseOffset ||
      (log.segments.length === 1 && this.findDeletable(committed, nowMs, check).length === 1)
    if (local !== undefined) this.rollTiered(isLeader ? local : { ...local, rollMs: Infinity }, hasExcess)
    return log.logStart
  }

  expiredEnd(
    limits: RetentionLimits & Pick<RetentionOptions, 'correctTimestamp'>,
    highWatermark: number,
    nowMs: number,
  ): number {
    const { log } = this
    this.correctTimestamp = limits.correctTimestamp ?? this.correctTimestamp
    const below = Math.min(highWatermark, log.active.baseOffset)
    const expired = log.isUsable
      ? this.findDeletable(below, nowMs, { ...limits, mustFreeSpace: false, isTimeSliced: true, isLocal: false })
      : []
    return Math.max(log.logStart, log.segments[expired.length]?.baseOffset ?? 0)
  }

  private rollTiered({ rollMs, minRollMs }: LocalRetention, hasExcess: () => boolean): void {
    const { size, baseOffset, createdMs, firstTimestamp } = this.log.active
    if (size === 0) return
    const wallMs = this.log.deps.world.clock.wallMs()
    const isRecovered = baseOffset === this.recoveredBase && firstTimestamp >= 0
    // Use the absolute difference, so that a clock that was set back does not postpone the roll.
    const ageMs = Math.abs(wallMs - (isRecovered ? Math.min(createdMs, firstTimestamp) : createdMs))
    if ((ageMs >= rollMs || (ageMs >= minRollMs && hasExcess())) && this.log.isUsable) this.tryRoll(wallMs)
  }

  /**
   * Rolls the log to a new, empty segment. Returns false if the roll must wait, for example on a full disk. Throws
   * `IoError`.
   */
  private tryRoll(nowMs: number): boolean {
    if (this.log.hasUnsyncedTruncation) return false
    const rejected = tryIo(() => this.log.rollEmpty(nowMs))
    if (rejected !== null && rejected.code !== 'ENOSPC') throw rejected
    return rejected === null
  }

  /** Returns a reason for each deletable segment, oldest first. This can include the active segment. */
  private findDeletable(below: number, nowMs: number, check: RetentionCheck): Reason[] {
    const { retentionMs, retentionBytes, mustFreeSpace, isTimeSliced, isLocal } = check
    const { log } = this
    const { segments, config, deps } = log
    const deletes = config.cleanupPolicy.includes('delete')
    let excess = deletes && retentionBytes >= 0 ? this.countedBytes(nowMs, check) - retentionBytes : -1
    const reasons: Reason[] = []
    let reads = 0
    const mayRead = (): boolean => !isTimeSliced || reads++ === 0 || deps.background.mayContinue()
    for (const segment of segments) {
      const successor = segments[reasons.length + 1]
      const end = successor?.baseOffset ?? log.endOffset
      if (end > below || (successor === undefined && segment.size === 0)) break
      if (end <= log.logStart) reasons.push(null)
      else if (excess >= 0 && excess >= segment.size) reasons.push('retention.bytes')
      else if (mustFreeSpace && excess > retentionBytes) reasons.push(LOWERED)
      else if (deletes && retentionMs >= 0 && this.isExpired(segment, { nowMs, retentionMs, isLocal }, mayRead))
        reasons.push('retention.ms')
      else break
      excess -= segment.size
    }
    return reasons
  }

  /**
   * Returns the log size to compare with `retention.bytes`. With `compactsFirst`, segments awaiting compaction are
   * excluded, so that live keys are not deleted to make room for obsolete records.
   */
  private countedBytes(nowMs: number, { mustFreeSpace }: RetentionCheck): number {
    const { log } = this
    const waits = log.config.compactsFirst === true && !mustFreeSpace
    return log.sizeBytes - (waits ? cleanableBytes(log, nowMs) : 0)
  }

  private isExpired(
    segment: Segment,
    { nowMs, retentionMs, isLocal }: { nowMs: number; retentionMs: number; isLocal: boolean },
    mayRead: () => boolean,
  ): boolean {
    const age = segment.lastTimestamp !== null || mayRead() ? this.classifyAge(segment, nowMs, retentionMs) : null
    if (age === null || age === 'unread') this.scanAges(segment, nowMs)
    if (age !== 'future') return age === 'expired'
    // Local retention ignores timestamps in the future, because deleting a local copy loses no records.
    if (!isLocal) this.warnOfFuture(segment.readMaxTimestamp(this.log.deps.world.disk), nowMs)
    return isLocal
  }

  private classifyAge(segment: Segment, nowMs: number, retentionMs: number): Age {
    const { config, deps } = this.log
    const { disk } = deps.world
    const isOld = (timeMs: number): boolean => nowMs - this.correctTimestamp(timeMs) > retentionMs
    // A segment too small for an index entry is read in full by `lastTimestamp`, so its index is not needed.
    const isTiny = segment.index.offsets.count === 0 && segment.size <= config.indexIntervalBytes
    const last = isTiny && isOld(segment.modifiedMs) ? this.lastTimestamp(segment) : -1
    if (last === Number.POSITIVE_INFINITY) return 'young'
    const largest = last >= 0 ? last : segment.readMaxTimestamp(disk)
    // If the records have no timestamps, use the time of the last write.
    if (!isOld(largest >= 0 ? largest : segment.modifiedMs))
      return this.correctTimestamp(largest) > nowMs && isOld(segment.modifiedMs) ? 'future' : 'young'
    // If the max timestamp is in the future, it says nothing about the age of the other records. Keep the segment until
    // its file modification time has expired too.
    if (largest > nowMs && !isOld(segment.modifiedMs)) return 'young'
    // The index has no checksum, so confirm its timestamp with the log before records are deleted.
    if (!isOld(this.lastTimestamp(segment))) return 'young'
    const { compressed, modifiedMs, newestRecord, size } = segment
    if (!compressed || isOld(modifiedMs)) return 'expired'
    // The batch headers say that the segment has expired, but its file was written recently. Check the record
    // timestamps, unless the file is still growing or will soon be old enough anyway.
    if (newestRecord?.size === size)
      return newestRecord.timestamp >= 0 && isOld(newestRecord.timestamp) ? 'expired' : 'young'
    return modifiedMs - largest <= TOLERANCE_MS || nowMs - modifiedMs <= TOLERANCE_MS ? 'young' : 'unread'
  }

  /**
   * Returns the max timestamp of a segment's last batches, or Infinity if the segment must be kept for now.
   *
   * Damage must not block retention forever. The result for a damaged segment is therefore the indexed max timestamp or
   * the file's modification time, whichever is later.
   */
  private lastTimestamp(segment: Segment): number {
    const { log } = this
    const { disk } = log.deps.world
    try {
      return segment.readLastTimestamp(disk)
    } catch (error) {
      if (!(error instanceof CorruptLogError)) throw error
      log.reportCorruption(error)
      return log.isUsable ? Math.max(segment.readMaxTimestamp(disk), segment.modifiedMs) : Number.POSITIVE_INFINITY
    }
  }

  /**
   * Reads segment ages in the background, from `first` up to the first unexpired segment. Then requests another
   * retention check.
   */
  private scanAges(first: Segment, nowMs: number): void {
    if (this.isScanning) return
    this.isScanning = true
    const { log } = this
    const { background, timestampScanner } = log.deps
    const read = (segment: Segment, done: Done<void>): void =>
      segment.removed ? done(null) : timestampScanner.find(log, segment, done)
    const ended: Done<void> = (error) => {
      this.isScanning = false
      if (error === null && log.isUsable && this.again !== undefined) background.enqueue(this.again)
    }
    const work = this.findUnread(log.segments.slice(log.segments.indexOf(first)), nowMs)
    background.enqueue(() => background.run(work, (unread) => eachLimited(unread, 1, read, ended)))
  }

  private *findUnread(segments: readonly Segment[], nowMs: number): Steps<Segment[]> {
    const unread: Segment[] = []
    for (const segment of segments) {
      if (segment.removed) continue
      if (!this.log.isUsable || segment.size === 0 || segment.bufferedBytes > 0) break
      const { retentionMs } = this.log.config.local ?? this.log.config
      const age = retentionMs < 0 ? 'young' : this.classifyAge(segment, nowMs, retentionMs)
      if (age === 'young') break
      if (age === 'unread') unread.push(segment)
      yield
    }
    return unread
  }

  private logDeletion(reasons: readonly Reason[]): void {
    const { topic, partition, logStart, deps, config } = this.log
    const settings = [...new Set(reasons)].filter((reason) => reason !== null)
    if (settings.length === 0) return
    const segments = reasons.length
    if (config.local !== undefined)
      return deps.world.log.debug({ topic, partition, segments, logStart }, 'local copies of segments deleted')
    deps.world.log.info(
      { topic, partition, segments, logStart },
      `${segments} old ${segments === 1 ? 'segment' : 'segments'} deleted by ${settings.join(' and ')}; the log now starts at ${logStart}`,
    )
  }

  private warnOfFuture(timestamp: number, nowMs: number): void {
    const { topic, partition, deps } = this.log
    // Compare with the wall clock instead of `nowMs`, the time that retention uses. After downtime, `nowMs` stays
    // behind the wall clock for a while, so correct timestamps would appear to be in the future.
    if (timestamp <= deps.world.clock.wallMs() || nowMs - this.warnedMs < WARN_AGAIN_MS) return
    this.warnedMs = nowMs
    const date = new Date(timestamp)
    const newestRecord = Number.isNaN(date.getTime()) ? `${timestamp} ms` : date.toISOString()
    deps.world.log.warn(
      { topic, partition, newestRecord },
      `a record dated in the future (${newestRecord}) keeps old segments from being deleted by retention.ms; delete them with kafka-delete-records or by retention.bytes, and lower message.timestamp.after.max.ms to reject such records`,
    )
  }
}
