import { allSteps, type Done, firstIndex, IoError, isShortage, readSmallFile, type Steps } from '@millrace/base'
import { BATCH_HEADER_BYTES, lastOffset, nextOffset } from '@millrace/records'
import type { BatchObserver } from '../types.ts'
import { snapshotFileName } from '../disk/file-names.ts'
import { attempted, eachLimited } from '../disk/flow.ts'
import { headerProblem, type VisitBatch, walkBatches, walkHeadersNow } from '../segment/batch-walk.ts'
import { withFile } from '../segment/index-file.ts'
import type { IndexedPosition } from '../segment/segment-index.ts'
import type { Segment } from '../segment/segment.ts'
import { LogDamage } from '../segment/segment-file.ts'
import type { EarlierProducers } from './earlier-producers.ts'
import type { SegmentedLog } from './partition-log.ts'
import type { SnapshotFile, SnapshotFiles } from './snapshot-files.ts'

export interface RestoreParts {
  readonly log: SegmentedLog
  readonly observer: BatchObserver
  readonly files: SnapshotFiles
  readonly earlier: EarlierProducers | null
  /** Removes snapshots from the list and from the disk. Throws `IoError`. */
  remove(gone: readonly SnapshotFile[]): void
}

/** Gives an observer the state at the end of its log: from the newest snapshot that can be loaded, and the batches after it. */
export class StateRestore {
  /** The bytes of the log that were read. */
  replayedBytes = 0
  private readonly parts: RestoreParts

  constructor(parts: RestoreParts) {
    this.parts = parts
  }

  /** In the background, for startup. */
  run(done: Done<void>): void {
    const chain = this.chainUpTo(this.preferredEnd())
    let damaged: SnapshotFile | undefined
    const load = (file: SnapshotFile, ended: Done<void>): void => {
      if (damaged !== undefined) return ended(null)
      this.load(file, (error, isLoaded) => {
        if (!isLoaded) damaged = file
        ended(error)
      })
    }
    eachLimited(chain, 1, load, (error) => {
      if (error !== null) return done(error)
      if (damaged === undefined) return this.replay(chain, done)
      const rejected = attempted(() => this.discard(damaged as SnapshotFile))
      if (rejected !== null) return done(rejected)
      this.parts.log.services.world.timers.after(0, () => this.run(done))
    })
  }

  /** Synchronously, for a truncation. Throws `IoError`. */
  runNow(): void {
    for (;;) {
      const chain = this.chainUpTo(Infinity)
      const damaged = chain.find((file) => !allSteps(this.decode(file, this.readNow(this.pathOf(file)))))
      if (damaged === undefined) return this.replayNow(this.replayFrom(chain))
      this.discard(damaged)
    }
  }

  /**
   * A truncation to the high watermark often follows startup. An observer can undo what it has replayed, but not a snapshot, and a large state takes
   * long to load again. So its last increments are skipped if that gets below the high watermark.
   */
  private preferredEnd(): number {
    const { files, log } = this.parts
    const last = files.all.slice(-3)
    const committed = last.findLast(({ endOffset }) => endOffset <= log.highWatermark)
    const isLarge = last.some(({ since }) => since !== null)
    return isLarge && committed !== undefined && committed.endOffset >= this.first ? committed.endOffset : Infinity
  }

  private get first(): number {
    return (this.parts.log.segments[0] as Segment).baseOffset
  }

  private chainUpTo(offset: number): SnapshotFile[] {
    const { files } = this.parts
    const last = files.upTo(offset)
    return last === undefined || last.endOffset < this.first ? [] : files.chainOf(last)
  }

  /** Where the loaded snapshots end. Without any it resets the observer for a replay of the whole log. Throws `IoError`. */
  private replayFrom(chain: readonly SnapshotFile[]): number {
    if (chain.length === 0 && !this.loadEarlier()) this.parts.observer.load(null, this.first)
    return chain.at(-1)?.endOffset ?? this.first
  }

  private loadEarlier(): boolean {
    const { earlier } = this.parts
    const bytes = earlier === null || this.first === 0 ? null : this.readNow(earlier.path)
    return bytes !== null && earlier?.load(bytes, this.first) === true
  }

  private load(file: SnapshotFile, done: Done<boolean>): void {
    const { disk, timers } = this.parts.log.services.world
    const read: Done<Uint8Array | null> = (error, bytes) => {
      if (error !== null) return done(error.code === 'EIO' ? null : error, false)
      const steps = this.decode(file, bytes)
      const next = (): void => {
        const step = steps.next()
        if (step.done === true) done(null, step.value)
        else timers.after(0, next)
      }
      next()
    }
    readSmallFile(disk, this.pathOf(file), read, Infinity)
  }

  private *decode(file: SnapshotFile, bytes: Uint8Array | null): Steps<boolean> {
    const { observer, files } = this.parts
    const { endOffset, since } = file
    if (bytes === null || (since !== null && files.upTo(since)?.endOffset !== since)) return false
    file.bytes = bytes.length
    if (observer.large === undefined) return since === null && observer.load(bytes, endOffset)
    return yield* observer.large.loadInSteps({ bytes, endOffset, isIncrement: since !== null })
  }

  private readNow(path: string): Uint8Array | null {
    try {
      return withFile(this.parts.log.services.world.disk, path, 'read', (file) => {
        const bytes = new Uint8Array(file.size)
        return bytes.subarray(0, file.readNow(0, bytes))
      })
    } catch (error) {
      if (error instanceof IoError && !isShortage(error)) return null
      throw error
    }
  }

  private discard(file: SnapshotFile): void {
    const { log, files } = this.parts
    const path = this.pathOf(file)
    log.services.world.log.warn({ path }, 'producer snapshot is missing or damaged; reading the log instead')
    this.parts.remove(files.withDependents(file))
  }

  /** The log was intact when it was recovered, so damage quarantines it. */
  private replay(chain: readonly SnapshotFile[], done: Done<void>): void {
    const { log } = this.parts
    let from = 0
    const rejected = attempted(() => (from = this.replayFrom(chain)))
    if (rejected !== null) return done(rejected)
    const one = (segment: Segment, ended: Done<void>): void => {
      const walk = { path: segment.logPath, from: this.beginIn(segment, from), to: segment.size, checkCrc: false }
      walkBatches(log.services.world.disk, { ...walk, visit: this.visitFrom(from) }, (error, { why, detail }) => {
        const problem = error === null ? detail : error.message
        if (why === 'damage' || error?.code === 'EIO') log.quarantine(`${segment.logPath}: ${problem}`)
        ended(error?.code === 'EIO' ? null : error)
      })
    }
    eachLimited(this.segmentsFrom(from), 1, one, done)
  }

  private replayNow(from: number): void {
    const { files } = this.parts.log.services
    for (const segment of this.segmentsFrom(from)) {
      const position = this.beginIn(segment, from)
      const end = walkHeadersNow(files.now(segment), position, segment.size, this.visitFrom(from))
      if (end.why === 'damage') throw new LogDamage(segment.logPath, `${end.detail}, at byte ${end.position}`)
    }
  }

  private visitFrom(from: number): VisitBatch {
    const { observer } = this.parts
    return (bytes, at) => {
      if (nextOffset(bytes, at) > from) observer.replay(bytes, at)
      return true
    }
  }

  private segmentsFrom(offset: number): Segment[] {
    const { segments, endOffset } = this.parts.log
    return segments.filter(({ size }, at) => size > 0 && (segments[at + 1]?.baseOffset ?? endOffset) > offset)
  }

  /** The position of a batch shortly before the offset. The index has no checksum, so it is 0 unless the log confirms the entry. */
  private beginIn(segment: Segment, offset: number): number {
    let position = 0
    const search = (): void => {
      const entry = this.entryBefore(segment, segment.relative(offset - 1))
      if (entry === null || entry.position <= 0 || entry.position >= segment.size) return
      const header = new Uint8Array(BATCH_HEADER_BYTES)
      withFile(this.parts.log.services.world.disk, segment.logPath, 'read', (file) =>
        file.readNow(entry.position, header),
      )
      const isValid = headerProblem(header, 0, segment.size - entry.position) === null
      if (isValid && lastOffset(header, 0) === segment.baseOffset + entry.lastOffset) position = entry.position
    }
    if (offset > segment.baseOffset) attempted(search)
    this.replayedBytes += segment.size - position
    return position
  }

  /** Searches the index file itself if it is not in memory, because it can have megabytes. Throws `IoError`. */
  private entryBefore({ index }: Segment, relativeOffset: number): IndexedPosition | null {
    const { path, width, fileCount } = index.offsets
    const known = index.before(relativeOffset)
    if (known !== null || fileCount === 0) return known
    return withFile(this.parts.log.services.world.disk, path, 'read', (file) => {
      const bytes = new Uint8Array(width)
      const view = new DataView(bytes.buffer)
      const entry = (at: number): IndexedPosition => {
        file.readNow(at * width, bytes)
        return { lastOffset: view.getInt32(0), position: view.getInt32(4) }
      }
      const count = firstIndex(fileCount, (at) => entry(at).lastOffset > relativeOffset)
      return count === 0 ? null : entry(count - 1)
    })
  }

  private pathOf(file: SnapshotFile): string {
    return `${this.parts.log.dir}/${snapshotFileName(file)}`
  }
}
