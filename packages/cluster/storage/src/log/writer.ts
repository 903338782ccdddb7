import { assert, type File, IoError, LIMITS, type Steps } from '@millrace/base'
import { baseOffset, leaderEpoch, maxTimestamp, nextOffset } from '@millrace/records'
import { attempted } from '../disk/flow.ts'
import { Segment } from '../segment/segment.ts'
import { LogDamage, Unreadable } from '../segment/segment-file.ts'
import type { Chunk } from '../segment/tail-cache.ts'
import { type AppendRun, type Incoming, planRuns, shouldRoll } from './append-plan.ts'
import { DelayedAppends, type DelayedLog } from './delayed-appends.ts'
import type { SegmentedLog } from './partition-log.ts'

/** Checking the indexes of this many segments takes a few milliseconds at most, and needs no background work. */
const FEW_SEGMENTS = 500

/**
 * Appends batches to one log. There is no work per record, and only the tail cache copies the bytes. With a journal the file of the last
 * segment may lack recent appends (`DelayedLogs`), so call `writeOut` before you read or change that file.
 */
export class LogWriter implements DelayedLog {
  private readonly log: SegmentedLog
  private readonly delayed: DelayedAppends
  /** How many provisional segments there were. */
  private provisionals = 0

  constructor(log: SegmentedLog) {
    this.log = log
    this.delayed = new DelayedAppends(log.services.tails)
  }

  /** The segment files have everything below this offset. */
  get writtenEnd(): number {
    return this.delayed.bytes > 0 ? this.delayed.from : this.log.endOffset
  }

  /** The appends that the last segment's file lacks; views into the tail cache. */
  get delayedAppends(): readonly Uint8Array[] {
    return this.delayed.parts
  }

  append(batches: readonly Uint8Array[], nowMs: number, atOnce = false): void {
    const { log } = this
    const first = batches[0]
    if (first === undefined) return
    if (baseOffset(first, 0) >= log.endOffset || !this.beginsWith(first)) return this.add(batches, nowMs, atOnce)
    const { lastEpoch } = log
    this.write(() => log.truncation.beginAtBatch(baseOffset(first, 0)))
    try {
      this.add(batches, nowMs, atOnce)
    } catch (error) {
      // The log is as empty as before, so it must end at its start again.
      if (log.services.failed === null) log.truncation.beginAtBatch(log.logStart)
      if (lastEpoch >= 0) log.beginEpoch(lastEpoch)
      throw error
    }
  }

  private add(batches: readonly Uint8Array[], nowMs: number, atOnce: boolean): void {
    const { log } = this
    const first = batches[0] as Uint8Array
    log.snapshots?.update()
    const incoming = this.measure(batches)
    this.wakeActive()
    const rolls = this.mustRoll(incoming, nowMs)
    const delays = !rolls && !atOnce && this.mayDelay(incoming.bytes)
    if (rolls) this.write(() => this.appendRolling(batches, nowMs))
    else if (delays) this.count(log.active, batches, nowMs)
    else this.write(() => this.appendHere(batches, nowMs))
    const from = log.endOffset
    log.endOffset = incoming.lastOffset + 1
    log.sizeBytes += incoming.bytes
    log.services.space.wrote(incoming.bytes)
    const { journal } = log.services
    if (journal === null) log.tail.offer(batches, baseOffset(first, 0), log.endOffset)
    else {
      const copy = log.tail.add(batches, baseOffset(first, 0), log.endOffset)
      if (delays) this.delay(copy as Chunk)
      journal.appended(log, from, batches, copy)
    }
    if (!delays) log.sync.wrote(log.active)
    if (log.active.index.wantsSpill) this.spill(log.active)
    log.snapshots?.grew(incoming.bytes)
  }

  private mustRoll(incoming: Incoming, nowMs: number): boolean {
    const { active, config, sync } = this.log
    if (sync.mayResurrect && active.canHold(incoming.lastOffset, incoming.bytes)) return false
    return shouldRoll(active, config, incoming, nowMs)
  }

  /** Writes the delayed appends to the file. Throws `IoError`, and then nothing has changed. */
  writeOut(): void {
    const { delayed, log } = this
    if (delayed.bytes === 0) return
    this.activeFile().appendNow(delayed.parts)
    this.forget()
    log.sync.wrote(log.active)
  }

  /** Drops the delayed appends without writing them. The sizes still include them, until the caller truncates or removes the segment. */
  forget(): void {
    const { delayed, log } = this
    if (delayed.bytes === 0) return
    log.active.delayedBytes = 0
    log.services.delayedLogs?.gone(this, delayed.bytes)
    delayed.clear()
  }

  private mayDelay(bytes: number): boolean {
    const { delayedLogs, tails } = this.log.services
    return delayedLogs !== null && this.delayed.bytes + bytes <= delayedLogs.bytesPerLog && tails.holds(bytes)
  }

  private delay(copy: Chunk): void {
    const { delayed, log } = this
    delayed.add(copy)
    log.active.delayedBytes = delayed.bytes
    log.services.delayedLogs?.delayed(this, copy.end - copy.at)
  }

  /** Whether the log is empty and starts in the middle of this batch. */
  private beginsWith(batch: Uint8Array): boolean {
    const { logStart, endOffset } = this.log
    return logStart === endOffset && nextOffset(batch, 0) > endOffset
  }

  /** Adds up sizes and timestamps of the batches, and checks that they continue the log. */
  private measure(batches: readonly Uint8Array[]): Incoming {
    let bytes = 0
    let next = this.log.endOffset
    let epoch = this.log.lastEpoch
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

  private write(run: () => void): void {
    try {
      run()
    } catch (error) {
      if (error instanceof IoError) this.log.services.lacks(error)
      throw error
    }
  }

  private wakeActive(): void {
    const { log } = this
    if (log.active.awake) return
    log.guardDamage(() => {
      const epoch = log.active.wake(log.sources, log.endOffset)
      const known = log.epochs.epochAt(log.endOffset - 1)
      // The epoch of a batch below the log start is not known.
      if (epoch >= 0 && epoch !== known && log.endOffset > log.logStart)
        throw new LogDamage(
          log.dir,
          `the last batch has leader epoch ${epoch}, but leader-epoch-checkpoint has ${known}`,
        )
    })
  }

  /**
   * The file for an append. If another process has truncated it, the append hides that from readers, so the damage is reported here: in a later
   * turn, because the owner may close the log. Throws `IoError`.
   */
  private activeFile(): File {
    const { log } = this
    const { active, services } = log
    const file = services.files.now(active)
    const size = file.sizeNow?.() ?? file.size
    const written = active.size - active.delayedBytes
    if (size < written) services.world.timers.after(0, () => log.damaged(new Unreadable(active.logPath, size, null)))
    // A failed append that could not be undone leaves a part of its bytes. Its handle refuses further writes, but a new handle does not.
    if (file.size > written) file.truncateNow(written)
    return file
  }

  private appendHere(batches: readonly Uint8Array[], nowMs: number): void {
    const { active } = this.log
    this.activeFile().appendNow(this.delayed.bytes === 0 ? batches : [...this.delayed.parts, ...batches])
    this.forget()
    this.count(active, batches, nowMs)
  }

  private count(segment: Segment, batches: readonly Uint8Array[], nowMs: number): void {
    const { epochs, config, snapshots } = this.log
    segment.modifiedMs = nowMs
    for (const batch of batches) {
      const epoch = leaderEpoch(batch, 0)
      if (epoch > epochs.lastEpoch) epochs.assign(epoch, baseOffset(batch, 0))
      segment.added(batch, 0, batch.length, config.indexIntervalBytes)
      snapshots?.appended(batch)
    }
  }

  /** Writes all runs before it changes the log's state, so that a failure leaves the log as it was. */
  private appendRolling(batches: readonly Uint8Array[], nowMs: number): void {
    this.writeOut()
    const { active, config, endOffset, services } = this.log
    const plan = planRuns({ active, config, endOffset, nowMs }, batches)
    const [here, ...runs] = plan as [AppendRun, ...AppendRun[]]
    const fresh: Segment[] = []
    let written: File | null = null
    try {
      for (const run of runs) fresh.push(this.makeSegment(run.baseOffset, nowMs))
      if (here.batches.length > 0) {
        written = this.activeFile()
        written.appendNow(here.batches)
        // This also keeps the file open, so that the append can be undone when no other file can be opened.
        this.log.sync.wrote(active)
      }
      runs.forEach((run, at) => services.files.now(fresh[at] as Segment).appendNow(run.batches))
    } catch (error) {
      this.undo(active, written, fresh)
      throw error
    }
    this.count(active, here.batches, nowMs)
    runs.forEach((run, at) => {
      this.roll(fresh[at] as Segment)
      this.count(fresh[at] as Segment, run.batches, nowMs)
    })
  }

  /** Creates an empty segment and its file. It is not part of the log yet. Throws `IoError`. */
  makeSegment(base: number, nowMs: number): Segment {
    const segment = this.emptySegment(base, nowMs)
    this.createFile(segment)
    return segment
  }

  /**
   * Creates the empty segment in which a truncated log continues. The truncation cannot be undone, so if a resource is missing the first write
   * creates the file. Throws `IoError`.
   */
  makeReplacement(base: number): Segment {
    const { services } = this.log
    const segment = this.emptySegment(base, services.world.clock.wallMs())
    const rejected = attempted(() => this.createFile(segment))
    if (rejected !== null && !services.lacks(rejected)) throw rejected
    return segment
  }

  private emptySegment(base: number, nowMs: number): Segment {
    const { log } = this
    const { dir, config, services } = log
    const segment = Segment.empty(dir, base, nowMs)
    segment.writable = true
    if (log.truncation.isDelayed) segment.provisionalNumber = ++this.provisionals
    if (config.segmentJitterMs > 0) segment.jitter = services.world.random.below(2 ** 31) / 2 ** 31
    return segment
  }

  private createFile(segment: Segment): void {
    const { world, files, space } = this.log.services
    files.keep(
      segment,
      space.withReserve(() => world.disk.openNow(segment.logPath, 'create')),
    )
    this.spill(segment)
  }

  /** `written` is the file of the active segment if it may have received a part of the append. */
  private undo(active: Segment, written: File | null, fresh: readonly Segment[]): void {
    const { services } = this.log
    try {
      if (written !== null && written.size > active.size) written.truncateNow(active.size)
      for (const segment of fresh) this.log.truncation.discard(segment)
    } catch (error) {
      // The file may have unknown bytes at its end now, so nothing may be appended after them.
      services.fail(error as IoError)
    }
  }

  /** Makes the new segment the active one. */
  private roll(fresh: Segment): void {
    const old = this.log.active
    old.index.finish()
    this.spill(old)
    old.writable = false
    this.log.sync.wrote(old)
    this.log.sync.dirChanged()
    this.log.segments.push(fresh)
    this.log.sync.rolled()
    this.log.snapshots?.rolled(fresh.baseOffset)
  }

  /** Begins an empty segment, so that retention can delete all others. Throws `IoError`. */
  rollEmpty(nowMs: number): void {
    this.wakeActive()
    this.writeOut()
    this.roll(this.makeSegment(this.log.endOffset, nowMs))
  }

  /**
   * Creates missing index files. A log may have been copied without them, and older releases did not write empty ones, which Kafka's
   * tools need.
   */
  completeIndexes(): void {
    const { active, segments, services } = this.log
    if (active.index.isLost) this.spill(active)
    const older = segments.slice(0, -1)
    const suspects = older.length > FEW_SEGMENTS ? older : older.filter(({ index }) => index.isLost)
    if (suspects.length > 0) services.background.run(this.replaceIndexes(suspects))
  }

  private *replaceIndexes(segments: readonly Segment[]): Steps {
    const { log } = this
    for (const segment of segments) {
      if (!log.isUsable) return
      if (!segment.removed && segment.index.isLost) this.replaceIndex(segment)
      yield
    }
  }

  private replaceIndex(segment: Segment): void {
    const { log } = this
    if (segment.size <= LIMITS.smallSegmentBytes) return this.spill(segment)
    log.services.indexes.rebuildLater(segment, log.config.indexIntervalBytes, (error) => {
      if (error instanceof LogDamage && !segment.removed && !log.closed) log.damaged(error)
    })
  }

  /**
   * Writes the index entries to their files. First writes delayed appends, because an entry must not point past the end of the log file.
   * If writing fails, the entries stay in memory.
   */
  spill(segment: Segment): void {
    const { world } = this.log.services
    try {
      this.writeIndex(segment)
      // Startup trusts the index of a segment that is synced, so this one must be synced again.
      if (segment.index.dirtyFiles.length > 0) this.log.sync.wrote(segment)
    } catch (error) {
      if (!(error instanceof IoError)) throw error
      world.log.warn(
        { path: segment.logPath, error },
        'cannot write an index file; its entries stay in memory and are written later',
      )
    }
  }

  /**
   * Completes the index files of a segment that startup will trust because it is synced. They lack entries, or have those of truncated records,
   * if a resource was missing before. Throws `IoError`.
   */
  completeIndex(segment: Segment): void {
    const { index, awake } = segment
    const isIncomplete =
      segment === this.log.active
        ? index.hasRemoved || index.lacksTimes || index.lags(segment.size)
        : awake && index.isOutdated
    if (isIncomplete) this.writeIndex(segment)
  }

  private writeIndex(segment: Segment): void {
    if (segment.provisional || segment.hasDelayedTruncation) return
    if (segment === this.log.active) this.writeOut()
    if (segment.index.spill(this.log.services.world.disk)) this.log.sync.dirChanged()
  }
}
