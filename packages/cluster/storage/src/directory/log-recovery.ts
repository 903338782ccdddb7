import { type Disk, type Done, IoError, isResourceShortage, LIMITS } from '@millrace/base'
import { baseOffset, BATCH_HEADER_BYTES, lastOffset, leaderEpoch, nextOffset } from '@millrace/records'
import type { FlushMode } from '../types.ts'
import { LEADER_EPOCHS } from '../disk/file-names.ts'
import type { FileRemover } from '../disk/file-remover.ts'
import { eachLimited, inOrder } from '../disk/flow.ts'
import type { OpenFiles } from '../disk/open-files.ts'
import { walkBatches } from '../segment/batch-walk.ts'
import { UnreadableError } from '../segment/segment-file.ts'
import { type BatchBoundary, firstBatchProblem, type Segment, segmentAt } from '../segment/segment.ts'
import { LeaderEpochCache } from '../log/leader-epoch-cache.ts'
import { syncIndexes } from '../log/sync.ts'

/**
 * A fixed index interval, because the topic's setting is unknown during recovery. Any interval gives a correct index.
 */
const INDEX_INTERVAL_BYTES = 4096

export interface RecoveryRequest {
  readonly disk: Disk
  readonly files: OpenFiles
  readonly remover: FileRemover
  readonly flushMode: FlushMode
  /** Whether the previous process had synced everything below the high watermark. */
  readonly wasSynced: boolean
  readonly dir: string
  /** The log's segments, sorted by base offset. There is at least one. */
  readonly segments: Segment[]
  /**
   * The checkpointed leader epochs. If the checkpoint is missing or damaged, this is null and the whole log is read.
   */
  readonly epochs: LeaderEpochCache | null
  readonly recoveryPoint: number
  /** The offset below which records are known to be synced. This offset is at least `recoveryPoint`. */
  readonly syncedEnd: number
  readonly highWatermark: number
  /**
   * Whether the journal will replay the records after `syncedEnd`. If so, their absence from the segments is not
   * corruption.
   */
  readonly journaled: boolean
  /**
   * Whether the log was truncated since its indexes were synced. If so, the two index files may disagree, and are
   * rebuilt.
   */
  readonly truncated: boolean
  /** Records from this offset on may be readable, but may not be on disk. */
  readonly unsyncedFrom: number
  /** Whether this recovery is a retry after a read error. */
  readonly isRetry?: boolean
}

export interface RecoveryResult {
  readonly epochs: LeaderEpochCache
  readonly endOffset: number
  /** Why the log is quarantined, or null if it is not. The files of a quarantined log are left unchanged. */
  readonly quarantined: string | null
  readonly lostBytes: number
  /** Why the log was truncated to its current end; empty if it was intact. */
  readonly detail: string
}

/**
 * Recovers a log after a crash: checks its batches from the recovery point on, and rebuilds their indexes and epochs.
 *
 * Damage beyond the synced part of the log is a torn tail, and is truncated. Damage within the synced part quarantines
 * the log, and no file is changed. Recovery ends with a sync, because data that is readable after a crash may be only
 * in the page cache. Fails if the files cannot be read or synced.
 */
export function recoverLog(request: RecoveryRequest, done: Done<RecoveryResult>): void {
  new LogRecovery(request, done).start()
}

class LogRecovery {
  private readonly request: RecoveryRequest
  private readonly done: Done<RecoveryResult>
  private readonly epochs: LeaderEpochCache
  private readonly firstScanned: number
  /** The offset that the next batch begins at. */
  private next: number
  private detail = ''
  private sawBatch = false
  /** The location of the first batch that may not have been synced, or null until the scan reaches that batch. */
  private unsynced: { readonly segment: Segment; readonly position: number } | null = null
  private isEpochCacheSuspect = false

  constructor(request: RecoveryRequest, done: Done<RecoveryResult>) {
    this.request = request
    this.done = done
    const from = request.epochs === null ? 0 : request.recoveryPoint
    // Include a segment that ends exactly at `from`, because it may still hold records that a journaled truncation
    // removed.
    this.firstScanned = request.segments.indexOf(segmentAt(request.segments, from - 1))
    this.epochs = request.epochs ?? new LeaderEpochCache()
    this.next = (request.segments[this.firstScanned] as Segment).baseOffset
  }

  start(): void {
    const { disk, files, epochs, segments, recoveryPoint, truncated } = this.request
    const first = segments[this.firstScanned] as Segment
    // An empty segment below the recovery point means damage: it was synced, and only a log's last segment may be
    // empty.
    const emptied = segments.slice(0, this.firstScanned).find(({ size }) => size === 0)
    if (emptied !== undefined) return this.finish(`${emptied.logPath} is empty, but later segments exist`, 0)
    if (epochs === null || truncated) {
      first.index.reset()
      epochs?.truncateFromEnd(this.next)
      return this.walk(this.firstScanned, 0)
    }
    let start: BatchBoundary
    try {
      start = first.resumeAt({ disk, files, indexIntervalBytes: INDEX_INTERVAL_BYTES }, recoveryPoint)
    } catch (error) {
      return this.failed(error)
    }
    this.next = start.endOffset
    // Drop the later epochs. The scan adds them again as it reads their batches.
    epochs.truncateFromEnd(this.next)
    if (start.epoch >= 0 && start.epoch !== epochs.lastEpoch) return this.startWithoutEpochCache()
    this.walk(this.firstScanned, start.position)
  }

  /**
   * Restarts recovery and reads the whole log, because the log contradicts the epoch checkpoint. That file has no
   * checksum, so it may be wrong.
   */
  private startWithoutEpochCache(): void {
    recoverLog({ ...this.request, epochs: null }, this.done)
  }

  private walk(at: number, from: number): void {
    const segment = this.request.segments[at]
    if (segment === undefined) return this.finishCheck(at - 1, null)
    if (at > this.firstScanned) {
      segment.index.reset()
      // Segments are contiguous, so an unexpected base offset means that the end of the previous segment was lost.
      if (segment.baseOffset !== this.next) {
        this.detail = `the next segment begins at offset ${segment.baseOffset} instead of ${this.next}`
        return this.finishCheck(at, 0)
      }
    }
    readFirstHeader(this.request.disk, segment.logPath, (error, header) => {
      if (error !== null) return this.failed(error)
      const mismatch = firstBatchProblem(header, segment.baseOffset)
      // A bad first batch indicates corruption only if the segment was synced. An unsynced segment may contain garbage
      // after a power loss, and the journal will restore its records.
      const { journaled, unsyncedFrom } = this.request
      const wasDurable = !journaled || segment.baseOffset < unsyncedFrom
      if (mismatch !== null && wasDurable) return this.finish(`${segment.logPath}: ${mismatch}`, 0)
      this.walkFrom(at, from)
    })
  }

  private walkFrom(at: number, from: number): void {
    const segment = this.request.segments[at] as Segment
    const visit = (bytes: Uint8Array, where: number, position: number, size: number): boolean =>
      this.visit(segment, { bytes, at: where, position, size })
    const walk = { path: segment.logPath, from, to: segment.size, checkCrc: true, visit }
    walkBatches(this.request.disk, walk, (error, end) => {
      if (error !== null) return this.failed(error)
      if (this.isEpochCacheSuspect) return this.startWithoutEpochCache()
      if (end.why === 'end') return this.walk(at + 1, 0)
      if (end.why === 'damage') this.detail = end.detail
      this.finishCheck(at, end.position)
    })
  }

  private visit(segment: Segment, batch: { bytes: Uint8Array; at: number; position: number; size: number }): boolean {
    const { bytes, at, position, size } = batch
    const base = baseOffset(bytes, at)
    const epoch = leaderEpoch(bytes, at)
    // Offsets have no holes, because compaction writes a gap batch where it removes records.
    if (base !== this.next) this.detail = `a batch begins at offset ${base} instead of ${this.next}`
    else if (epoch < this.epochs.lastEpoch) {
      this.detail = `a batch of leader epoch ${epoch} follows one of leader epoch ${this.epochs.lastEpoch}`
      this.isEpochCacheSuspect = this.request.epochs !== null && !this.sawBatch
    } else if (lastOffset(bytes, at) - segment.baseOffset >= 2 ** 31)
      this.detail = `the batch at offset ${base} does not belong to this segment`
    if (this.detail !== '') return false
    this.sawBatch = true
    if (base >= this.request.unsyncedFrom) this.unsynced ??= { segment, position }
    if (epoch > this.epochs.lastEpoch) this.epochs.assign(epoch, base)
    segment.indexBatch(bytes, at, position, size, INDEX_INTERVAL_BYTES)
    this.next = nextOffset(bytes, at)
    return true
  }

  /**
   * Acts on the result of the scan. `at` is the index of the segment in which the scan stopped. `position` is the byte
   * position in that segment, or null if the scan reached the log end.
   */
  private finishCheck(at: number, position: number | null): void {
    const { syncedEnd, highWatermark, wasSynced, journaled } = this.request
    // In page-cache mode records below the high watermark may not be synced yet, so a missing tail is not corruption.
    const durableOffset = wasSynced && !journaled ? Math.max(syncedEnd, highWatermark) : syncedEnd
    if (this.next < durableOffset) {
      const found = position === null ? 'there are no more segments' : this.detail
      return this.finish(
        `the log is intact only up to offset ${this.next}, but had been synced up to offset ${durableOffset}: ${found}`,
        0,
      )
    }
    if (this.request.isRetry !== true) return this.accept(at, position)
    this.removeEpochs((error) => (error === null ? this.accept(at, position) : this.done(error, this.outcome(null, 0))))
  }

  /**
   * Removes the leader epoch checkpoint, which makes the next startup rebuild all indexes. This is a safeguard for a
   * recovery that is retried after a read error. Such a retry rewrites even the indexes below the recovery point, and a
   * power loss could leave them incomplete. The checkpoint is recreated once the indexes are synced.
   */
  private removeEpochs(done: Done<void>): void {
    const { disk, dir } = this.request
    disk.remove(`${dir}/${LEADER_EPOCHS}`, (error) =>
      error === null || error.code === 'ENOENT' ? disk.syncDir(dir, done) : done(error),
    )
  }

  private accept(at: number, position: number | null): void {
    if (position === null) return this.conclude(at, null)
    // Sync the truncated indexes before truncating the log. Once truncated, the log may look unchanged since its last
    // checkpoint. After another crash, startup would then trust the index files without checking them.
    const { segments, disk } = this.request
    syncIndexes(disk, segments[this.firstScanned] as Segment, (error) => {
      if (error === null) this.conclude(at, position)
      else this.done(error, this.outcome(null, 0))
    })
  }

  private conclude(at: number, position: number | null): void {
    let lostBytes = 0
    try {
      if (position !== null) lostBytes = this.truncate(at, position)
      this.flushIndexes()
    } catch (error) {
      // Report a write error without quarantining the log, because it does not mean that the log is corrupt.
      if (!(error instanceof IoError)) throw error
      return this.done(error, this.outcome(null, lostBytes))
    }
    this.sync((error) => {
      if (error === null) this.finish(null, lostBytes)
      else this.done(error, this.outcome(null, lostBytes))
    })
  }

  private truncate(at: number, position: number): number {
    const { segments, files } = this.request
    // Also remove a segment without valid batches, unless it is the only one or begins exactly at the log's end.
    const empty = position === 0 && at > 0 && (segments[at] as Segment).baseOffset !== this.next
    const keep = empty ? at : at + 1
    let lost = 0
    for (const segment of segments.splice(keep).reverse()) {
      lost += segment.size
      this.remove(segment)
    }
    const last = segments.at(-1) as Segment
    last.activate()
    if (empty || position === last.size) return lost
    lost += last.size - position
    last.truncateFile(files, position)
    return lost
  }

  private remove(segment: Segment): void {
    const { files, remover } = this.request
    segment.markRemoved()
    files.close(segment)
    remover.discard(segment.paths)
  }

  /** Writes the rebuilt indexes, and prepares the last segment for appends. */
  private flushIndexes(): void {
    const { segments, disk } = this.request
    const last = segments.at(-1) as Segment
    for (const segment of segments.slice(this.firstScanned)) {
      segment.markLoaded()
      try {
        if (segment !== last) segment.index.finish()
        segment.index.flush(disk)
      } catch (error) {
        // Most index write errors are harmless: the entries stay in memory, and an incomplete index file is detected
        // and rebuilt on use. A resource shortage must be rethrown, because it would leave a file that wrongly looks
        // complete.
        if (!(error instanceof IoError) || isResourceShortage(error)) throw error
      }
    }
    last.activate()
  }

  private sync(done: Done<void>): void {
    const { segments, files, disk, dir } = this.request
    const syncOne = (segment: Segment, ended: Done<void>): void =>
      files.get(segment, (error, file) => {
        if (error !== null) return ended(error)
        segment.index.markDirty()
        file.sync((failed) => (failed === null ? syncIndexes(disk, segment, ended) : ended(failed)))
      })
    inOrder(
      [
        (ended) => this.rewriteUnsynced(ended),
        (ended) => eachLimited(segments.slice(this.firstScanned), 1, syncOne, ended),
        (ended) => disk.syncDir(dir, ended),
      ],
      done,
    )
  }

  /**
   * Rewrites all data that may not be on disk, because a sync alone is not enough. If a sync failed in the previous
   * process, the kernel has marked the pages clean: they are readable, but no later sync will write them. Page-cache
   * mode skips this step, because it does not guarantee that records are on disk.
   */
  private rewriteUnsynced(done: Done<void>): void {
    const { segments, disk, flushMode } = this.request
    const { unsynced } = this
    if (unsynced === null || flushMode !== 'fsync') return done(null)
    const first = segments.indexOf(unsynced.segment)
    const writeOne = (segment: Segment, ended: Done<void>): void => {
      const from = segment === unsynced.segment ? unsynced.position : 0
      if (from >= segment.size) ended(null)
      else rewriteInPlace(disk, segment.logPath, { from, to: segment.size }, ended)
    }
    eachLimited(first < 0 ? [] : segments.slice(first), 1, writeOne, done)
  }

  private finish(quarantined: string | null, lostBytes: number): void {
    this.done(null, this.outcome(quarantined, lostBytes))
  }

  private outcome(quarantined: string | null, lostBytes: number): RecoveryResult {
    return { epochs: this.epochs, endOffset: this.next, quarantined, lostBytes, detail: this.detail }
  }

  /**
   * Handles a read error. An EIO that happens twice is treated as corruption. Other errors (file descriptors, memory,
   * permissions) are unrelated to the log: opening fails, and the next startup retries.
   */
  private failed(error: unknown): void {
    if (!(error instanceof IoError)) throw error
    if (error.code !== 'EIO') return this.done(error, this.outcome(null, 0))
    if (this.request.isRetry === true || error instanceof UnreadableError) return this.finish(error.message, 0)
    // The epoch history was changed during the failed check, so read the whole log.
    recoverLog({ ...this.request, epochs: null, isRetry: true }, this.done)
  }
}

/** Reads the first batch header of a file, or less if the file is shorter. */
export function readFirstHeader(disk: Disk, path: string, done: Done<Uint8Array>): void {
  const header = new Uint8Array(BATCH_HEADER_BYTES)
  disk.open(path, 'read', (error, file) => {
    if (error !== null) return done(error, header)
    file.read(0, header, (readError, count) => file.close(() => done(readError, header.subarray(0, count))))
  })
}

/** Reads a range of a file and writes it back to the same position. The data is on disk when `done` is called. */
function rewriteInPlace(
  disk: Disk,
  path: string,
  { from, to }: { readonly from: number; readonly to: number },
  done: Done<void>,
): void {
  disk.open(path, 'overwrite', (error, file) => {
    if (error !== null) return done(error)
    const end: Done<void> = (failed) => file.close((closeError) => done(failed ?? closeError))
    const step = (at: number): void => {
      if (at >= to) return end(null)
      const into = new Uint8Array(Math.min(LIMITS.segmentChunkBytes, to - at))
      file.read(at, into, (readError, count) => {
        if (readError !== null || count === 0) return end(readError)
        file.writeAt(at, [into.subarray(0, count)], (failed) => (failed === null ? step(at + count) : end(failed)))
      })
    }
    step(from)
  })
}
