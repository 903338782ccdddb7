import { type Done, IoError, isShortage, readSmallFile } from '@millrace/base'
import { nextOffset } from '@millrace/records'
import type { BatchObserver } from '../types.ts'
import { DELETED_FILE, snapshotFileName } from '../disk/file-names.ts'
import { attempted, eachLimited, type Step } from '../disk/flow.ts'
import { walkBatches, walkHeadersNow } from '../segment/batch-walk.ts'
import { withFile } from '../segment/index-file.ts'
import type { Segment } from '../segment/segment.ts'
import { LogDamage } from '../segment/segment-file.ts'
import type { SegmentedLog } from './partition-log.ts'
import { segmentAt } from './reads.ts'

/**
 * Updates the observer of a log, and writes the log's `.snapshot` files. Each has the observer's state at the offset in its name. The files
 * are a cache and are never synced: a damaged or missing one is replaced by the one before and the batches after it. But a snapshot of
 * truncated records must not be used for the records that replaced them. So a truncation removes the snapshots above it, and syncs the
 * folder before the recovery point passes them; no snapshot is written while a truncation waits for the journal; and a start uses only
 * snapshots at or below the recovery point.
 */
export class ProducerSnapshots {
  readonly observer: BatchObserver
  private readonly log: SegmentedLog
  /** Offsets in the names of the files, in increasing order. */
  private offsets: number[] = []
  /** The offsets of files that must be removed, and could not be for lack of a resource. */
  private readonly refused = new Set<number>()
  /** The observer has records of before a truncation, because the log could not be read for lack of a resource. */
  outdated = false

  constructor(log: SegmentedLog, observer: BatchObserver) {
    this.log = log
    this.observer = observer
    observer.load(null, log.segments[0]?.baseOffset ?? log.endOffset)
  }

  /** Whether a file of removed records is still there. Until it is gone no start may trust the records that replaced them. */
  get isStale(): boolean {
    return this.refused.size > 0
  }

  /** Writes a snapshot for `endOffset`, unless there is one. If that fails, the log goes on without it. */
  take(endOffset: number): void {
    const { log, offsets } = this
    const empty = endOffset === log.segments[0]?.baseOffset
    if (empty || this.outdated || log.truncation.isUnfinished || offsets.at(-1) === endOffset) return
    const { world } = log.services
    const path = this.pathOf(endOffset)
    try {
      const file = world.disk.openNow(path, 'create')
      try {
        file.appendNow([this.observer.snapshot()])
      } finally {
        file.close(() => undefined)
      }
      // Keep the snapshots at the beginning of segments, and this one.
      this.remove(offsets.filter((offset) => segmentAt(log.segments, offset).baseOffset !== offset))
    } catch (error) {
      if (!(error instanceof IoError)) throw error
      world.log.warn({ path, error }, 'cannot write a producer snapshot; the next start reads more of the log instead')
    }
    this.offsets.push(endOffset)
  }

  /** Call this after a batch was appended. */
  appended(batch: Uint8Array): void {
    this.observer.appended(batch, 0)
  }

  /** Call this after a truncation. Throws `IoError`. */
  truncated(): void {
    const { endOffset, services } = this.log
    this.removeAll((offset) => offset > endOffset)
    this.outdated ||= !this.observer.truncated(endOffset)
    const refused = attempted(() => this.update())
    if (refused === null) return
    if (!services.lacks(refused)) throw refused
    // The log is truncated already, so the shortage only delays this.
    const retry: Step = (ended) => ended(this.log.closed ? null : attempted(() => this.update()))
    services.untilRoom(retry)((error) => {
      if (error !== null && !isShortage(error) && this.log.quarantined === null) services.fail(error)
    })
  }

  /** Reads the log if the observer does not know it after a truncation. Call this before an append. Throws `IoError`. */
  update(): void {
    if (!this.outdated) return
    this.log.guardDamage(() => this.rebuildNow())
    this.outdated = false
  }

  /** Call this after a restart, when the log is empty. Throws `IoError`. */
  restarted(): void {
    this.removeAll(() => true)
    this.outdated = false
    this.observer.load(null, this.log.endOffset)
  }

  /** Call this after old segments were removed. */
  dropped(): void {
    const first = (this.log.segments[0] as Segment).baseOffset
    this.removeAll((offset) => offset < first)
  }

  /** Restores the state when a log is opened. `found` has the offsets of the snapshot files; those above `trusted` are removed. */
  open(found: readonly number[], trusted: number, done: Done<void>): void {
    const first = (this.log.segments[0] as Segment).baseOffset
    this.offsets = found.toSorted((a, b) => a - b)
    const gone = found.filter((offset) => offset > trusted || offset < first)
    if (gone.length === 0) return this.loadNewest(done)
    const refused = attempted(() => this.remove(gone))
    if (refused !== null) return done(refused)
    // The next checkpoint may have a recovery point above them, and a power cut must not bring them back then.
    const { services, folder } = this.log
    services.world.disk.syncDir(folder, (unsynced) => (unsynced === null ? this.loadNewest(done) : done(unsynced)))
  }

  /** Restores the state from `state`, which was taken at the log's end. Returns false if it is damaged. */
  restore(found: readonly number[], state: Uint8Array): boolean {
    this.offsets = found.toSorted((a, b) => a - b)
    return this.observer.load(state, this.log.endOffset)
  }

  /** Runs `change`, then loads the newest snapshot. */
  private attempt(done: Done<void>, change: () => void): void {
    try {
      change()
    } catch (error) {
      return done(error as IoError)
    }
    this.loadNewest(done)
  }

  private loadNewest(done: Done<void>): void {
    const offset = this.offsets.at(-1)
    if (offset === undefined) return this.walk(this.begin(), done)
    readSmallFile(this.log.services.world.disk, this.pathOf(offset), (error, bytes) => {
      if (error !== null && error.code !== 'EIO') return done(error)
      if (bytes !== null && this.observer.load(bytes, offset)) return this.walk(offset, done)
      this.warn(offset)
      this.attempt(done, () => this.remove([offset]))
    })
  }

  /** Replays every batch from `from` on. The log was intact when it was recovered, so damage quarantines it. */
  private walk(from: number, done: Done<void>): void {
    const { log, observer } = this
    const { disk } = log.services.world
    const one = (segment: Segment, ended: Done<void>): void => {
      const visit = (bytes: Uint8Array, at: number): boolean => {
        if (nextOffset(bytes, at) > from) observer.replay(bytes, at)
        return true
      }
      const walk = { path: segment.logPath, from: 0, to: segment.size, checkCrc: false, visit }
      walkBatches(disk, walk, (error, { why, detail }) => {
        const problem = error === null ? detail : error.message
        if (why === 'damage' || error?.code === 'EIO') log.quarantine(`${segment.logPath}: ${problem}`)
        ended(error?.code === 'EIO' ? null : error)
      })
    }
    eachLimited(this.segmentsFrom(from), 1, one, done)
  }

  private rebuildNow(): void {
    const { log, observer } = this
    const { services } = log
    const from = this.loadNewestNow()
    for (const segment of this.segmentsFrom(from)) {
      const end = walkHeadersNow(services.files.now(segment), 0, segment.size, (bytes, at) => {
        if (nextOffset(bytes, at) > from) observer.replay(bytes, at)
        return true
      })
      if (end.why === 'damage') throw new LogDamage(segment.logPath, `${end.detail}, at byte ${end.position}`)
    }
  }

  private loadNewestNow(): number {
    for (let offset = this.offsets.at(-1); offset !== undefined; offset = this.offsets.at(-1)) {
      const bytes = this.readNow(offset)
      if (bytes !== null && this.observer.load(bytes, offset)) return offset
      this.discard(offset)
    }
    return this.begin()
  }

  private readNow(offset: number): Uint8Array | null {
    try {
      return withFile(this.log.services.world.disk, this.pathOf(offset), 'read', (file) => {
        const bytes = new Uint8Array(file.size)
        return bytes.subarray(0, file.readNow(0, bytes))
      })
    } catch (error) {
      if (error instanceof IoError && !isShortage(error)) return null
      throw error
    }
  }

  /** Resets the observer for a replay of the whole log. */
  private begin(): number {
    const { baseOffset } = this.log.segments[0] as Segment
    this.observer.load(null, baseOffset)
    return baseOffset
  }

  private segmentsFrom(offset: number): Segment[] {
    const { segments, endOffset } = this.log
    return segments.filter(({ size }, at) => size > 0 && (segments[at + 1]?.baseOffset ?? endOffset) > offset)
  }

  private warn(offset: number): void {
    const path = this.pathOf(offset)
    this.log.services.world.log.warn({ path }, 'producer snapshot is missing or damaged; reading the log instead')
  }

  private discard(offset: number): void {
    this.warn(offset)
    this.removeAll((one) => one === offset)
  }

  /** Removes the snapshots at once or, if a resource is missing, as soon as possible. Throws `IoError` after another error. */
  private removeAll(which: (offset: number) => boolean): void {
    const gone = this.offsets.filter(which)
    if (gone.length === 0) return
    const isRetrying = this.isStale
    this.offsets = this.offsets.filter((offset) => !which(offset))
    for (const offset of gone) this.refused.add(offset)
    const error = attempted(() => this.removeRefused())
    if (error === null) return
    if (!this.log.services.lacks(error)) {
      this.removalFailed(error)
      throw error
    }
    if (!isRetrying) this.retryRemoval()
  }

  private retryRemoval(): void {
    const { log } = this
    const retry: Step = (ended) => ended(log.closed ? null : attempted(() => this.removeRefused()))
    log.services.untilRoom(retry)((error) => {
      if (error === null) log.sync.carriedOut()
      else this.removalFailed(error)
    })
  }

  /** Takes the directory offline, because the next start would use the invalid snapshot. A quarantined log is not used. */
  private removalFailed(error: IoError): void {
    if (this.log.quarantined === null) this.log.services.fail(error)
  }

  private removeRefused(): void {
    for (const offset of this.refused) {
      this.removeFile(offset)
      this.refused.delete(offset)
    }
    this.log.sync.folderChanged()
  }

  private remove(gone: readonly number[]): void {
    for (const offset of gone) this.removeFile(offset)
    const removed = new Set(gone)
    this.offsets = this.offsets.filter((offset) => !removed.has(offset))
  }

  private removeFile(offset: number): void {
    const { remover } = this.log.services
    const renamed = remover.renameAway(this.pathOf(offset), DELETED_FILE)
    if (renamed !== null) remover.removeLater([renamed], 0)
  }

  private pathOf(offset: number): string {
    return `${this.log.folder}/${snapshotFileName(offset)}`
  }
}
