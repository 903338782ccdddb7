import { type Done, IoError, type Uuid } from '@millrace/base'
import { repairCompacted } from '@millrace/records'
import type {
  BatchObserver,
  EpochEnd,
  Generation,
  LogConfig,
  LogEvents,
  LogInspection,
  LogSlice,
  PartitionLog,
  ReadMemory,
  TimestampHit,
} from '../types.ts'
import { dirName, QUARANTINED } from '../disk/file-names.ts'
import { attempted, inOrder } from '../disk/flow.ts'
import type { Segment, SegmentSources } from '../segment/segment.ts'
import { LogDamage, Unreadable } from '../segment/segment-file.ts'
import { LogTail, OWN_MEMORY } from '../segment/tail-cache.ts'
import { journalKey } from '../journal/format.ts'
import { CompactionMarks } from './compaction-marks.ts'
import { DEFAULT_LOG_CONFIG } from './config.ts'
import type { LogEndCheck } from './end-check.ts'
import type { EpochHistory } from './epoch-history.ts'
import type { LogState } from './log-state.ts'
import type { ProducerSnapshots } from './producer-snapshots.ts'
import { lastCopyWarning, markQuarantined, type QuarantineMark } from './quarantine.ts'
import { LogReads } from './reads.ts'
import { LogRetention } from './retention.ts'
import type { RetentionOptions } from './retention-types.ts'
import { LogSearch } from './search.ts'
import type { LogServices } from './services.ts'
import { LogSync } from './sync.ts'
import { LogTruncation } from './truncation.ts'
import { LogWriter } from './writer.ts'

/**
 * A partition's log in Kafka's segment files; see {@link PartitionLog} for the contract. This class has the state. Writer, truncation,
 * reads, search and sync work on it.
 */
export class SegmentedLog implements PartitionLog {
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: number
  /** `<topic>-<partition>`, the log's name in the checkpoints. */
  readonly name: string
  /** The path of its directory, while the log is open. */
  readonly dir: string
  readonly services: LogServices
  readonly epochs: EpochHistory
  readonly segments: Segment[]
  readonly tail: LogTail
  readonly sync: LogSync
  readonly writer: LogWriter
  readonly truncation: LogTruncation
  readonly reads: LogReads
  readonly marks: CompactionMarks
  readonly retention: LogRetention
  config: LogConfig
  events: LogEvents = { durable: () => undefined, failed: () => undefined }
  logStart: number
  formerStart: number | null = null
  endOffset: number
  durableEnd: number
  /** The segments are synced up to here. With a journal the durable end can be higher. */
  syncedEnd: number
  /** Below this offset the log is compacted. */
  cleanedEnd: number
  /** Below this offset startup replays nothing from the journal. */
  settledEnd = 0
  /** The highest recovery point that may be on disk and that the journal does not lower. */
  highestRecoveryPoint = 0
  readonly journalKey: Uint8Array
  generation: Generation = 0
  sizeBytes: number
  highWatermark: number
  quarantined: string | null
  /** Null unless this process has found the damage. */
  quarantineMark: QuarantineMark | null
  repaired: boolean
  /** `retention.bytes` was lowered while the disk was full, to free space. */
  mustShrink = false
  closed = false
  /** Updates the owner's observer; null if there is none. */
  snapshots: ProducerSnapshots | null = null
  /** The check that the first read from the files waits for; null if none is pending. */
  endCheck: LogEndCheck | null = null
  private stopped = false
  private warnOfLastCopy: ((reason: string) => void) | null = null
  private readonly search: LogSearch

  constructor(services: LogServices, state: LogState, config: LogConfig) {
    this.services = services
    this.topic = state.topic
    this.topicId = state.topicId
    this.partition = state.partition
    this.name = dirName(state.topic, state.partition)
    this.dir = state.dir
    this.segments = state.segments
    this.epochs = state.epochs
    this.logStart = state.logStart
    this.endOffset = state.endOffset
    this.durableEnd = state.durableEnd
    this.syncedEnd = state.durableEnd
    this.journalKey = journalKey(state.topicId, state.partition)
    this.highWatermark = state.highWatermark
    this.cleanedEnd = state.cleanedEnd ?? 0
    this.quarantined = state.quarantined
    this.quarantineMark = state.quarantineMark ?? null
    this.repaired = state.repaired ?? false
    this.config = config
    this.sizeBytes = state.segments.reduce((sum, segment) => sum + segment.size, 0)
    this.tail = new LogTail(services.tails)
    this.sync = new LogSync(this)
    this.writer = new LogWriter(this)
    this.truncation = new LogTruncation(this)
    this.reads = new LogReads(this)
    this.marks = new CompactionMarks(this, state.marks ?? null)
    this.retention = new LogRetention(this)
    this.search = new LogSearch(this)
    this.active.writable = true
  }

  get active(): Segment {
    return this.segments.at(-1) as Segment
  }

  get lastEpoch(): number {
    return this.epochs.lastEpoch
  }

  get purgedEnd(): number {
    return this.marks.purgedEnd
  }

  get compactionMark(): EpochEnd {
    return this.marks.compaction
  }

  get observer(): BatchObserver | null {
    return this.snapshots?.observer ?? null
  }

  get truncating(): boolean {
    return this.truncation.mayBeUndone && this.services.failed === null
  }

  get isUsable(): boolean {
    return !this.closed && this.quarantined === null && this.services.failed === null
  }

  get inspection(): LogInspection {
    return this
  }

  get delayed(): readonly Uint8Array[] {
    return this.writer.delayedAppends
  }

  /**
   * The segments are synced up to this offset, so missing records below it are damage. The files are truncated below it only after the
   * journal has the truncation. Page-cache mode has no journal, so there it is limited by the high watermark, below which a log is normally
   * not truncated.
   */
  get recoveryPoint(): number {
    if (this.sync.restartUnsynced) return 0
    const onDisk = Math.min(this.syncedEnd, this.durableEnd)
    return Math.max(this.services.flushMode === 'fsync' ? onDisk : Math.min(onDisk, this.highWatermark), 0)
  }

  /** Call this before a checkpoint with this recovery point is written. */
  willCheckpoint(recoveryPoint: number): void {
    if (recoveryPoint > this.highestRecoveryPoint) this.highestRecoveryPoint = recoveryPoint
  }

  /** The high watermark for the checkpoint. */
  get highWatermarkForCheckpoint(): number {
    return this.sync.restartUnsynced ? 0 : Math.max(this.highWatermark, 0)
  }

  get sources(): SegmentSources {
    const { world, files } = this.services
    return { disk: world.disk, files, indexIntervalBytes: this.config.indexIntervalBytes }
  }

  configure(config: LogConfig): void {
    const { retentionBytes: before } = this.config.local ?? this.config
    const { retentionBytes: after } = config.local ?? config
    // A log that was just opened gets its settings for the first time: they were not lowered.
    const isKnown = this.config !== DEFAULT_LOG_CONFIG
    const isLowered = isKnown && after >= 0 && (before < 0 || after < before)
    if (isLowered && this.services.space.full) this.mustShrink = true
    this.config = config
    if (this.isUsable) this.writer.completeIndexes()
  }

  attach(events: LogEvents): void {
    this.events = events
  }

  append(batches: readonly Uint8Array[], nowMs: number, atOnce = false): void {
    this.checkServed()
    if (this.services.space.full)
      throw new IoError('ENOSPC', this.dir, 'the disk has less free space than log.dir.min.free.bytes')
    // A leader of an older release may send such batches to its followers.
    for (const batch of batches) repairCompacted(batch, 0)
    this.writer.append(batches, nowMs, atOnce)
  }

  writeOut(): void {
    this.checkServed()
    this.writer.writeOut()
  }

  beginEpoch(epoch: number): void {
    this.epochs.assign(epoch, this.endOffset)
  }

  epochEnd(epoch: number): EpochEnd | null {
    return this.epochs.epochEnd(epoch, this.endOffset)
  }

  // oxlint-disable-next-line max-params -- the seam's signature.
  read(from: number, maxBytes: number, below: number, done: Done<LogSlice>, memory?: ReadMemory): LogSlice | null {
    return this.reads.read({ from, maxBytes, below, done, proven: false, memory: memory ?? OWN_MEMORY })
  }

  readProven(from: number, maxBytes: number, below: number, done: Done<LogSlice>): LogSlice | null {
    return this.reads.read({ from, maxBytes, below, done, proven: true, memory: OWN_MEMORY })
  }

  readPinned(from: number, maxBytes: number, below: number, done: Done<LogSlice>): LogSlice | null {
    return this.reads.read({ from, maxBytes, below, done, proven: true, isPinned: true, memory: OWN_MEMORY })
  }

  peek(from: number, maxBytes: number, below: number): LogSlice | null {
    return this.reads.peek(from, maxBytes, below)
  }

  truncate(offset: number): void {
    this.checkServed()
    this.truncation.truncate(offset)
  }

  restart(offset: number): void {
    this.checkServed()
    this.truncation.restart(offset)
  }

  advanceLogStart(offset: number): void {
    this.checkServed()
    this.truncation.advanceLogStart(offset)
  }

  applyRetention(highWatermark: number, nowMs: number, options?: RetentionOptions): number {
    this.checkServed()
    return this.retention.apply(highWatermark, nowMs, options)
  }

  offsetForTimestamp(timestamp: number, done: Done<TimestampHit | null>): void {
    this.search.offsetForTimestamp(timestamp, done)
  }

  maxTimestamp(done: Done<TimestampHit | null>): void {
    this.search.maxTimestamp(done)
  }

  adoptPurge(mark: EpochEnd, done: Done<void>): void {
    this.marks.adoptPurge(mark, (error) => done(this.closed ? null : error))
  }

  adoptCompaction(mark: EpochEnd, done: Done<void>): void {
    this.marks.adoptCompaction(mark, (error) => done(this.closed ? null : error))
  }

  checkpointHighWatermark(offset: number): void {
    this.highWatermark = offset
  }

  acceptRepair(done: Done<void>): void {
    const { services, dir } = this
    const { disk } = services.world
    const steps = [
      services.untilRoom((ended) => disk.remove(`${dir}/${QUARANTINED}`, ended)),
      services.untilRoom((ended) => disk.syncDir(dir, ended)),
    ]
    inOrder(steps, (error) => {
      if (error === null) this.repaired = false
      done(error)
    })
  }

  /** Everything below `end` survives a crash. */
  becameDurable(end: number): void {
    if (end > this.durableEnd) this.durableEnd = end
    this.events.durable(this.durableEnd, this.generation)
  }

  /**
   * The segments are synced below `end`. With a journal this does not make the records durable: the journal may have a truncation of this
   * log, and then a replay ends where the journal ends.
   */
  becameSynced(end: number): void {
    if (end > this.syncedEnd) this.syncedEnd = end
    if (this.services.journal === null) this.becameDurable(end)
  }

  /** Stops all reads and writes of this log, because damage was found. The directory of a closed log may belong to another log by now. */
  quarantine(reason: string): void {
    if (this.quarantined !== null || this.closed) return
    this.quarantined = reason
    this.services.world.log.error({ path: this.dir, reason }, `log quarantined: ${reason}`)
    this.quarantineMark = markQuarantined(this.services.world, this.dir, reason)
    this.events.quarantined?.(reason)
  }

  /** A read has found damage. The log is quarantined, unless a part cannot be read and no other replica could serve the rest. */
  damaged(error: LogDamage): void {
    if (error instanceof Unreadable) this.quarantineUnlessLastCopy(error.message)
    else this.quarantine(error.message)
  }

  quarantineUnlessLastCopy(reason: string): void {
    if (this.events.isLastCopy?.() !== true) return this.quarantine(reason)
    this.warnOfLastCopy ??= lastCopyWarning(this.services.world, this.dir)
    if (!this.closed) this.warnOfLastCopy(reason)
  }

  /** Quarantines the log if `run` finds damage, and rethrows the error. */
  guardDamage<T>(run: () => T): T {
    try {
      return run()
    } catch (error) {
      if (error instanceof LogDamage) this.quarantine(error.message)
      throw error
    }
  }

  close(done: Done<void>): void {
    const settled = this.isUsable
    const finish: Done<void> = (error) => {
      this.release()
      done(error)
    }
    const { journal } = this.services
    const sync = (): void => {
      this.settle()
      this.sync.flush(finish)
    }
    if (settled && journal !== null) journal.flush(sync)
    else if (settled) sync()
    else this.services.world.timers.after(0, () => finish(null))
  }

  /** Writes the index entries that are only in memory, so that a clean startup need not read the log. */
  settle(): void {
    if (this.quarantined !== null || this.closed) return
    const { active } = this
    if (active.awake) active.index.finish()
    for (const segment of this.segments) {
      // The next startup rebuilds missing index files whose entries are not in memory either.
      if (!segment.index.isOutdated || (!segment.awake && segment !== active && segment.index.isLost)) continue
      this.writer.spill(segment)
      this.sync.wrote(segment)
    }
  }

  /** Rejects further appends. */
  stop(): void {
    this.stopped = true
  }

  /** Closes the log and its files. */
  release(): void {
    if (this.closed) return
    // Write delayed appends, so that the files of a log that is moved aside are complete.
    if (this.services.failed === null) attempted(() => this.writer.writeOut())
    this.writer.forget()
    this.closed = true
    this.tail.clear()
    this.services.scheduler.forget(this.sync)
    for (const segment of this.segments) {
      // Another log may get the names of these files, so running operations must not use them any more.
      segment.removed = true
      this.services.files.close(segment)
      this.services.indexes.forget(segment)
    }
  }

  private checkServed(): void {
    const { failed } = this.services
    if (failed !== null)
      throw new IoError(failed.code, this.dir, 'the log directory is offline after a disk error', failed)
    if (this.closed || this.stopped) throw new IoError('ECLOSED', this.dir, 'the log is closed')
    if (this.quarantined !== null) throw new IoError('EIO', this.dir, `the log is quarantined: ${this.quarantined}`)
  }
}
