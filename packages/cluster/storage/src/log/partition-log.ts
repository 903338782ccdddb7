import { assert, type Done, IoError, LIMITS, type Steps, type ReadMemory } from '@millrace/base'
import { baseOffset, leaderEpoch, maxTimestamp, nextOffset } from '@millrace/records'
import type {
  BatchObserver,
  EpochEnd,
  LogConfig,
  LogSlice,
  PartitionLog,
  RetentionOptions,
  TimestampHit,
} from '../types.ts'
import { QUARANTINED } from '../disk/file-names.ts'
import { inOrder } from '../disk/flow.ts'
import { scheduled } from '../disk/scheduled-file.ts'
import type { RollParams, Segment } from '../segment/segment.ts'
import { CorruptLogError } from '../segment/segment-file.ts'
import { type Chunk, splitForSlabs, UNPOOLED_MEMORY } from '../segment/tail-cache.ts'
import { admitBytes } from './append-admission.ts'
import { CompactionMarks } from './compaction-marks.ts'
import { SegmentDeleter } from './deleter.ts'
import type { LogDeps } from './log-deps.ts'
import { type InitialState, LogState } from './log-state.ts'
import { ProducerSnapshots } from './producer-snapshots.ts'
import { LogReader } from './reader.ts'
import { LogRetention } from './retention.ts'
import { writeRuns } from './rolling-append.ts'
import { LogSearch } from './search.ts'
import { LogSync } from './sync.ts'
import { LogTruncator } from './truncator.ts'

/** Up to this many segments, indexes are checked synchronously, because that takes only a few milliseconds. */
const FEW_SEGMENTS = 500

/**
 * A partition's log, stored in Kafka's segment format. See {@link PartitionLog} for the contract. This class implements
 * appends itself, and delegates all other operations.
 */
export class SegmentedLog extends LogState implements PartitionLog {
  readonly sync: LogSync
  readonly reader: LogReader
  readonly marks: CompactionMarks
  readonly retention: LogRetention
  private readonly deleter: SegmentDeleter
  private readonly truncator: LogTruncator
  private readonly search: LogSearch
  #snapshots: ProducerSnapshots | null = null
  #repaired: boolean

  constructor(deps: LogDeps, state: InitialState, config: LogConfig) {
    super(deps, state, config)
    this.#repaired = state.repaired ?? false
    this.sync = new LogSync(this)
    this.reader = new LogReader(this)
    this.search = new LogSearch(this)
    this.marks = new CompactionMarks(this, this.sync, state.marks ?? null)
    this.deleter = new SegmentDeleter(this, this.sync)
    this.truncator = new LogTruncator(this, { sync: this.sync, reader: this.reader, deleter: this.deleter })
    this.retention = new LogRetention(this, this.deleter)
  }

  get repaired(): boolean {
    return this.#repaired
  }

  get snapshots(): ProducerSnapshots | null {
    return this.#snapshots
  }

  get observer(): BatchObserver | null {
    return this.snapshots?.observer ?? null
  }

  get purgedEnd(): number {
    return this.marks.purgedEnd
  }

  get compactionMark(): EpochEnd {
    return this.marks.compaction
  }

  /**
   * Attaches an observer, which is notified of all later changes to the log. The caller must use the returned object to
   * restore the observer's state.
   */
  observe(observer: BatchObserver, { hasEarlierProducers } = { hasEarlierProducers: false }): ProducerSnapshots {
    assert(this.#snapshots === null, 'the log already has an observer')
    this.#snapshots = new ProducerSnapshots(this, { sync: this.sync, observer, hasEarlierProducers })
    return this.#snapshots
  }

  override release(): void {
    super.release()
    this.observer?.closed?.()
  }

  override configure(config: LogConfig): void {
    this.retention.onReconfigure(config)
    super.configure(config)
    if (this.isUsable) this.completeIndexes()
  }

  admit(firstBytes: number, totalBytes: number): number {
    return admitBytes(this, firstBytes, totalBytes)
  }

  append(batches: readonly Uint8Array[], nowMs: number, writeThrough = false): void {
    this.checkWritable()
    if (this.deps.space.full)
      throw new IoError('ENOSPC', this.dir, 'the disk has less free space than log.dir.min.free.bytes')
    this.write(batches, nowMs, writeThrough)
  }

  /**
   * Appends batches without checking for free space, because journal replay and truncation must also work on a nearly
   * full disk. Individual records are not parsed, and the bytes are copied only into the tail cache.
   */
  write(batches: readonly Uint8Array[], nowMs: number, writeThrough = false): void {
    const { store, deps, endOffset: from } = this
    const first = batches[0]
    if (first === undefined) return
    const base = baseOffset(first, 0)
    if (base < from && this.logStart === from && nextOffset(first, 0) > from)
      return this.writeAcrossStart(base, () => this.write(batches, nowMs, writeThrough))
    this.snapshots?.rebuildIfOutdated()
    const incoming = this.analyzeAndValidate(batches)
    this.loadActive()
    const rolls = this.mustRoll(incoming, nowMs)
    const buffers = !rolls && !writeThrough && store.mayBuffer(incoming.bytes)
    if (rolls) this.reportingShortage(() => this.writeRolling(batches, nowMs))
    else {
      if (!buffers) this.reportingShortage(() => store.write(batches))
      this.trackBatches(batches, nowMs)
    }
    this.offsets.advanceEnd(incoming.lastOffset + 1)
    deps.space.wrote(incoming.bytes)
    let runStart = from
    for (const run of buffers ? [batches] : splitForSlabs(batches))
      runStart = this.cacheAndJournal(run, runStart, buffers)
    if (!buffers) store.markDirty(store.active)
    if (store.active.index.needsFlush) store.flushIndex(store.active)
    this.snapshots?.maybeSnapshot(incoming.bytes)
  }

  /** Adds the batches at offset `from` to the tail cache and the journal. Returns the offset after them. */
  private cacheAndJournal(batches: readonly Uint8Array[], from: number, buffers: boolean): number {
    const { store, deps } = this
    const { journal } = deps
    const base = baseOffset(batches[0] as Uint8Array, 0)
    const end = nextOffset(batches.at(-1) as Uint8Array, 0)
    if (journal === null) this.tail.offer(batches, base, end)
    else {
      const copy = this.tail.add(batches, base, end)
      if (buffers) store.buffer(copy as Chunk)
      journal.addAppend(this, from, batches, copy)
    }
    return end
  }

  /** Writes the first batch of an empty log, when the batch begins at `base`, below the log start. */
  private writeAcrossStart(base: number, write: () => void): void {
    const { lastEpoch } = this
    this.reportingShortage(() => this.truncator.beginAtBatch(base))
    try {
      write()
    } catch (error) {
      // The write failed and the log is still empty, so move its end back to the log start.
      if (this.deps.failed === null) this.truncator.beginAtBatch(this.logStart)
      if (lastEpoch >= 0) this.beginEpoch(lastEpoch)
      throw error
    }
  }

  /** Checks that the batches continue the log, and returns their total size, last offset and max timestamp. */
  private analyzeAndValidate(batches: readonly Uint8Array[]): RollParams {
    let bytes = 0
    let next = this.endOffset
    let epoch = this.lastEpoch
    let timestamp = -1
    for (const batch of batches) {
      const base = baseOffset(batch, 0)
      const batchEpoch = leaderEpoch(batch, 0)
      // Build the message only on a failure, because this runs for every batch.
      if (base < next) assert(false, `cannot append a batch at offset ${base}: the log ends at offset ${next}`)
      if (batchEpoch < epoch)
        assert(false, `cannot append a batch of leader epoch ${batchEpoch} after one of leader epoch ${epoch}`)
      bytes += batch.length
      epoch = batchEpoch
      timestamp = Math.max(timestamp, maxTimestamp(batch, 0))
      next = nextOffset(batch, 0)
    }
    return { bytes, lastOffset: next - 1, maxTimestamp: timestamp }
  }

  private loadActive(): void {
    if (this.active.loaded) return
    this.guardCorruption(() => {
      const epoch = this.active.load(this.segmentDeps, this.endOffset)
      const known = this.epochs.epochAt(this.endOffset - 1)
      // Skip the check if the last batch is below the log start, where epochs are unknown.
      if (epoch >= 0 && epoch !== known && this.endOffset > this.logStart)
        throw new CorruptLogError(
          this.dir,
          `the last batch has leader epoch ${epoch}, but leader-epoch-checkpoint has ${known}`,
        )
    })
  }

  private trackBatches(batches: readonly Uint8Array[], nowMs: number): void {
    const { epochs, store, snapshots } = this
    store.active.touch(nowMs)
    for (const batch of batches) {
      const epoch = leaderEpoch(batch, 0)
      if (epoch > epochs.lastEpoch) epochs.assign(epoch, baseOffset(batch, 0))
      store.trackBatch(batch)
      snapshots?.appended(batch)
    }
  }

  private reportingShortage(run: () => void): void {
    try {
      run()
    } catch (error) {
      if (error instanceof IoError) this.deps.isResourceExhausted(error)
      throw error
    }
  }

  private mustRoll(incoming: RollParams, nowMs: number): boolean {
    const { active, config } = this
    if (this.hasUnsyncedTruncation && active.canHold(incoming.lastOffset, incoming.bytes)) return false
    return active.shouldRoll(config, incoming, nowMs)
  }

  private writeRolling(batches: readonly Uint8Array[], nowMs: number): void {
    for (const run of writeRuns(this, batches, nowMs)) {
      if (run.segment !== this.active) this.roll(run.segment)
      this.trackBatches(run.batches, nowMs)
    }
  }

  private roll(fresh: Segment): void {
    this.store.roll(fresh)
    this.sync.syncRolled()
    this.snapshots?.rolled(fresh.baseOffset)
  }

  /** Begins an empty segment, so that retention can delete all others. Throws `IoError`. */
  rollEmpty(nowMs: number): void {
    this.loadActive()
    this.store.writeBuffered()
    this.roll(this.store.create(this.endOffset, nowMs))
  }

  writeBuffered(): void {
    this.checkWritable()
    this.store.writeBuffered()
  }

  evictOldPages(): void {
    const file = this.deps.files.peek(this.active)
    if (file !== null && !this.config.cleanupPolicy.includes('compact'))
      scheduled(file).evictBehind(LIMITS.followerCachedBytes)
  }

  read(from: number, maxBytes: number, below: number, done: Done<LogSlice>, memory?: ReadMemory): LogSlice | null {
    return this.reader.read({ from, maxBytes, below, done, isCopy: false, memory: memory ?? UNPOOLED_MEMORY })
  }

  readForCopy(from: number, maxBytes: number, below: number, done: Done<LogSlice>): LogSlice | null {
    return this.reader.read({ from, maxBytes, below, done, isCopy: true, memory: UNPOOLED_MEMORY })
  }

  readPinned(from: number, maxBytes: number, below: number, done: Done<LogSlice>, memory: ReadMemory): LogSlice | null {
    return this.reader.read({ from, maxBytes, below, done, isCopy: true, isPinned: true, memory })
  }

  peek(from: number, maxBytes: number, below: number): LogSlice | null {
    return this.reader.peek(from, maxBytes, below)
  }

  truncate(offset: number): void {
    this.checkWritable()
    const gap = this.truncator.truncate(offset)
    if (gap !== null) this.deps.space.withReserve(() => this.write([gap], this.deps.world.clock.wallMs()))
  }

  truncateFullyAt(offset: number): void {
    this.checkWritable()
    this.truncator.truncateFullyAt(offset)
  }

  advanceLogStart(offset: number): void {
    this.checkWritable()
    this.deleter.advanceLogStart(offset)
  }

  applyRetention(highWatermark: number, nowMs: number, options?: RetentionOptions): number {
    this.checkWritable()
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

  acceptRepair(done: Done<void>): void {
    const { deps, dir } = this
    const { disk } = deps.world
    const steps = [
      deps.retryOnExhaustion((ended) => disk.remove(`${dir}/${QUARANTINED}`, ended)),
      deps.retryOnExhaustion((ended) => disk.syncDir(dir, ended)),
    ]
    inOrder(steps, (error) => {
      if (error === null) this.#repaired = false
      done(error)
    })
  }

  close(done: Done<void>): void {
    const wasUsable = this.isUsable
    const finish: Done<void> = (error) => {
      this.release()
      done(error)
    }
    const { journal } = this.deps
    const sync = (): void => {
      this.flushIndexes()
      this.sync.flush(finish)
    }
    if (wasUsable && journal !== null) journal.flush(sync)
    else if (wasUsable) sync()
    else this.deps.world.timers.after(0, () => finish(null))
  }

  /** Writes the index entries that are only in memory, so that a clean startup need not read the log. */
  flushIndexes(): void {
    if (this.quarantined !== null || this.closed) return
    const { active } = this
    if (active.loaded) active.index.finish()
    for (const segment of this.segments) {
      // Skip a missing index whose entries are not in memory either. The next startup rebuilds it.
      if (!segment.index.isOutdated || (!segment.loaded && segment !== active && segment.index.needsRebuild)) continue
      this.store.flushIndex(segment)
      this.store.markDirty(segment)
    }
  }

  /**
   * Creates any missing index files, because Kafka's tools need them even if they are empty. They can be missing
   * because the log was copied without them, or because older releases did not write empty indexes.
   */
  private completeIndexes(): void {
    const { active, segments, deps } = this
    if (active.index.needsRebuild) this.store.flushIndex(active)
    const older = segments.slice(0, -1)
    const suspects = older.length > FEW_SEGMENTS ? older : older.filter(({ index }) => index.needsRebuild)
    if (suspects.length > 0) deps.background.run(this.replaceIndexes(suspects))
  }

  private *replaceIndexes(segments: readonly Segment[]): Steps {
    for (const segment of segments) {
      if (!this.isUsable) return
      if (!segment.removed && segment.index.needsRebuild) this.replaceIndex(segment)
      yield
    }
  }

  private replaceIndex(segment: Segment): void {
    if (segment.size <= LIMITS.smallSegmentBytes) return this.store.flushIndex(segment)
    this.deps.indexes.rebuildLater(segment, this.config.indexIntervalBytes, (error) => {
      if (error instanceof CorruptLogError && !segment.removed && !this.closed) this.reportCorruption(error)
    })
  }
}
