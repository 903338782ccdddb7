import { assert, IoError, type Uuid } from '@millrace/base'
import type { EpochEnd, Generation, LogConfig, LogEvents, LogInspection, StoredMarks } from '../types.ts'
import { dirName } from '../disk/file-names.ts'
import { tryIo } from '../disk/flow.ts'
import type { SyncTarget } from '../disk/sync-scheduler.ts'
import { indexAfter, type Segment, type SegmentDeps } from '../segment/segment.ts'
import { CorruptLogError } from '../segment/segment-file.ts'
import { LogTail } from '../segment/tail-cache.ts'
import { journalKey } from '../journal/format.ts'
import type { JournaledLog } from '../journal/group.ts'
import type { LeaderEpochCache } from './leader-epoch-cache.ts'
import type { LogDeps } from './log-deps.ts'
import { type InitialOffsets, LogOffsets } from './offsets.ts'
import { markQuarantined, type QuarantineMarker } from './quarantine.ts'
import { SegmentStore } from './segment-store.ts'
import { TruncationState } from './truncation-state.ts'
import { Findings } from '../integrity/findings.ts'

/** The initial state of a log, from its creation or its recovery. */
export interface InitialState extends InitialOffsets {
  readonly topic: string
  readonly topicId: Uuid
  readonly incarnation: number
  readonly partition: number
  readonly dir: string
  /** The log's segments, sorted by base offset. There is at least one. */
  readonly segments: Segment[]
  readonly epochs: LeaderEpochCache
  readonly marks?: StoredMarks
  readonly quarantined: string | null
  readonly quarantineMark?: QuarantineMarker | null
  readonly repaired?: boolean
}

/**
 * The state shared by all operations on a log: its identity, whether it is in service, and its offsets, segments and
 * truncations. `SegmentedLog` adds the operations.
 */
export abstract class LogState implements JournaledLog, LogInspection {
  readonly topic: string
  readonly topicId: Uuid
  readonly incarnation: number
  readonly partition: number
  /** `<topic>-<partition>`, the log's name in the checkpoints. */
  readonly name: string
  /** The path of the log's directory. It is valid only while the log is open. */
  readonly dir: string
  readonly deps: LogDeps
  readonly epochs: LeaderEpochCache
  readonly offsets: LogOffsets
  readonly store: SegmentStore
  readonly truncation: TruncationState
  readonly tail: LogTail
  readonly findings = new Findings()
  readonly journalKey: Uint8Array
  /** The methods that sync this log. The directory's sync scheduler and journal call them. */
  abstract readonly sync: SyncTarget & JournaledLog['sync'] & { close(): void }
  #config: LogConfig
  #events: LogEvents = { durable: () => undefined, failed: () => undefined }
  #phase: 'open' | 'stopped' | 'closed' = 'open'
  #quarantined: string | null
  #quarantineMark: QuarantineMarker | null

  constructor(deps: LogDeps, state: InitialState, config: LogConfig) {
    this.deps = deps
    this.topic = state.topic
    this.topicId = state.topicId
    this.incarnation = state.incarnation
    this.partition = state.partition
    this.name = dirName(state.topic, state.partition)
    this.dir = state.dir
    this.journalKey = journalKey(state.topicId, state.partition)
    this.#config = config
    this.#quarantined = state.quarantined
    this.#quarantineMark = state.quarantineMark ?? null
    this.epochs = state.epochs
    this.offsets = new LogOffsets(state)
    this.truncation = new TruncationState(deps.journal?.groups ?? 0)
    this.store = new SegmentStore(this, state.segments)
    this.tail = new LogTail(deps.tails)
  }

  get config(): LogConfig {
    return this.#config
  }

  get events(): LogEvents {
    return this.#events
  }

  get closed(): boolean {
    return this.#phase === 'closed'
  }

  get quarantined(): string | null {
    return this.#quarantined
  }

  /** The quarantine marker file if this process quarantined the log, or null otherwise. */
  get quarantineMark(): QuarantineMarker | null {
    return this.#quarantineMark
  }

  get generation(): Generation {
    return this.offsets.generation
  }

  get logStart(): number {
    return this.offsets.start
  }

  get formerStart(): number | null {
    return this.offsets.formerStart
  }

  get endOffset(): number {
    return this.offsets.end
  }

  get durableEnd(): number {
    return this.offsets.durableEnd
  }

  get highWatermark(): number {
    return this.offsets.highWatermark
  }

  get cleanedEnd(): number {
    return this.offsets.cleanedEnd
  }

  get segments(): readonly Segment[] {
    return this.store.segments
  }

  get active(): Segment {
    return this.store.active
  }

  get sizeBytes(): number {
    return this.store.sizeBytes
  }

  get delayed(): readonly Uint8Array[] {
    return this.store.buffered.parts
  }

  /** The offset up to which records have been written to the segment files. */
  get writtenEnd(): number {
    return this.store.buffered.bytes > 0 ? this.store.buffered.from : this.endOffset
  }

  get lastEpoch(): number {
    return this.epochs.lastEpoch
  }

  get truncating(): boolean {
    return this.truncation.mayBeUndone && this.deps.failed === null
  }

  get isUsable(): boolean {
    return !this.closed && this.quarantined === null && this.deps.failed === null
  }

  get inspection(): LogInspection {
    return this
  }

  /**
   * Whether a power loss may restore truncated records, because there is no journal and the truncation is not synced.
   * The log must not roll meanwhile. Otherwise:
   *
   * 1. A segment that ends at 100 is truncated to 80, and gets the records 80 to 99 of a new leader.
   * 2. The log rolls, and the kernel writes the new segment, which begins at 100.
   * 3. A power loss restores the old records 80 to 99. The new segment follows them without a gap, so the log looks
   *    valid.
   */
  get hasUnsyncedTruncation(): boolean {
    return this.deps.journal === null && this.truncation.unsynced !== null
  }

  /**
   * The offset up to which the segments are synced. Startup treats missing records below this offset as corruption, so
   * a truncation below it must be journaled before the files change. Page-cache mode has no journal. There, the
   * recovery point is capped at the high watermark, because truncations normally stay above that.
   */
  get recoveryPoint(): number {
    if (this.truncation.unsynced === 'restart') return 0
    const { syncedEnd } = this.offsets
    return Math.max(this.deps.flushMode === 'fsync' ? syncedEnd : Math.min(syncedEnd, this.highWatermark), 0)
  }

  get highWatermarkForCheckpoint(): number {
    return this.truncation.unsynced === 'restart' ? 0 : Math.max(this.highWatermark, 0)
  }

  get logStartForCheckpoint(): number {
    const { phase } = this.truncation
    return phase.kind === 'restarting' ? phase.formerStart : this.logStart
  }

  get segmentDeps(): SegmentDeps {
    const { world, files } = this.deps
    return { disk: world.disk, files, indexIntervalBytes: this.config.indexIntervalBytes }
  }

  configure(config: LogConfig): void {
    this.#config = config
  }

  attach(events: LogEvents): void {
    this.#events = events
  }

  beginEpoch(epoch: number): void {
    this.epochs.assign(epoch, this.endOffset)
  }

  epochEnd(epoch: number): EpochEnd | null {
    return this.epochs.epochEnd(epoch, this.endOffset)
  }

  checkpointHighWatermark(offset: number): void {
    this.offsets.setHighWatermark(offset)
  }

  /** Records that everything below `end` will survive a crash. */
  markDurable(end: number): void {
    this.offsets.markDurable(end)
    this.events.durable(this.durableEnd, this.generation)
  }

  /**
   * Records that the segments are synced below `end`. Without a journal, this makes the records durable. With a
   * journal, they are durable only once journaled: if the journal holds a truncation of this log, crash recovery may
   * cut off everything after the last journaled record.
   */
  markSynced(end: number): void {
    this.offsets.markSynced(end)
    if (this.deps.journal === null) this.markDurable(end)
  }

  /**
   * Stops all reads and writes of a damaged log. Does nothing for a closed log, whose directory may belong to another
   * log by now.
   */
  quarantine(reason: string): void {
    if (this.quarantined !== null || this.closed) return
    this.#quarantined = reason
    this.deps.world.log.error({ path: this.dir, reason }, `log quarantined: ${reason}`)
    this.#quarantineMark = markQuarantined(this.deps.world, this.dir, reason)
    this.events.quarantined?.(reason)
  }

  /** Reports that a reader has found damage in the segment at the error's path. See `LogEvents.damaged`. */
  reportCorruption(error: CorruptLogError): void {
    if (this.events.damaged === undefined || error.path === this.dir) return this.quarantine(error.message)
    const segment = this.segments.find(({ logPath }) => logPath === error.path)
    if (segment === undefined || !this.isUsable) return
    this.findings.suspect(segment)
    this.events.damaged()
  }

  /** Returns the offset at which the batches in a segment's file must end. */
  writtenEndOf(segment: Segment): number {
    return this.segments[indexAfter(this.segments, segment.baseOffset)]?.baseOffset ?? this.writtenEnd
  }

  /** Quarantines the log if `run` finds damage, and rethrows the error. */
  guardCorruption<T>(run: () => T): T {
    try {
      return run()
    } catch (error) {
      if (error instanceof CorruptLogError) this.quarantine(error.message)
      throw error
    }
  }

  /** Rejects further appends. */
  stop(): void {
    if (this.#phase === 'open') this.#phase = 'stopped'
  }

  /** Closes the log and its files. */
  release(): void {
    if (this.closed) return
    // Write buffered appends, so that the files of a log that is moved aside are complete.
    if (this.deps.failed === null) tryIo(() => this.store.writeBuffered())
    this.store.discardBuffered()
    this.#phase = 'closed'
    this.tail.clear()
    this.sync.close()
    this.store.close()
  }

  protected checkWritable(): void {
    const { failed } = this.deps
    if (failed !== null)
      throw new IoError(failed.code, this.dir, 'the log directory is offline after a disk error', failed)
    if (this.#phase !== 'open') throw new IoError('ECLOSED', this.dir, 'the log is closed')
    if (this.quarantined !== null) throw new IoError('EIO', this.dir, `the log is quarantined: ${this.quarantined}`)
  }

  checkInvariants(): void {
    if (!this.isUsable) return
    this.offsets.checkInvariants()
    this.store.checkInvariants()
    assert(this.active.baseOffset <= this.endOffset, 'the active segment begins above the log end')
    assert((this.segments[0] as Segment).baseOffset <= this.logStart, 'no segment has the log start')
    assert(this.recoveryPoint <= this.writtenEnd, 'the recovery point covers buffered appends')
  }
}
