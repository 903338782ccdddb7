import { type Disk, type Done, type IoError, readSmallFile, replaceSmallFile } from '@millrace/base'
import { lastOffset, maxTimestamp, nextOffset } from '@millrace/records'
import { CLEANED_FILE, DELETED_FILE, swapMarkName } from '../disk/file-names.ts'
import type { FileRemover } from '../disk/file-remover.ts'
import { eachLimited, inOrder } from '../disk/flow.ts'
import { DiskStalled } from '../disk/watched-disk.ts'
import { walkBatches, type WalkEnd } from '../segment/batch-walk.ts'
import type { DirListing } from '../segment/dir-listing.ts'
import { Segment } from '../segment/segment.ts'
import type { SegmentedLog } from '../log/partition-log.ts'
import { syncIndexes } from '../log/sync.ts'

/** The topic's own interval is not known while its log is opened. An index is correct with any interval. */
const INDEX_INTERVAL_BYTES = 4096

/** A compacted segment, whose `.cleaned` file is on disk, and the segments that it replaces. */
export interface Swap {
  readonly log: SegmentedLog
  readonly sources: readonly Segment[]
  readonly fresh: Segment
  /** The offset after the last tombstone or transaction marker that only the old segments have; 0 if there is none. */
  readonly purgedEnd: number
  /** Returns false if the log or the old segments changed meanwhile. */
  alive(): boolean
}

/**
 * Replaces old segments by a compacted one. A marker file is on disk from before the first rename until all changes are on disk, so that a
 * start after a crash can finish the work:
 *
 * 1. `<base>.log.cleaned` was synced by its writer. The marker is written, with the size of that file.
 * 2. In one turn the old files are renamed, `.cleaned` becomes `<base>.log`, and the log gets the new segment. Cached data of the old
 *    segments is dropped.
 * 3. The new indexes and the directory are synced.
 * 4. The marker is removed, and the directory is synced.
 *
 * With a marker, startup (`completeSwaps`) uses the `.cleaned` file if it has that size, else `<base>.log`. Segments that begin inside
 * the compacted one are old ones, and are removed; a log has no overlapping segments. Fails on disk errors. Returns `false` if the swap was
 * cancelled.
 */
export function swapIn(swap: Swap, done: Done<boolean>): void {
  const { log, fresh } = swap
  const { disk } = log.services.world
  const { dir } = log
  const name = swapMarkName(fresh.baseOffset)
  replaceSmallFile(
    disk,
    dir,
    name,
    new TextEncoder().encode(`${fresh.size}\n`),
  )((unmarked) => {
    // The swap cannot stop halfway, and a stalled disk would reject its renames.
    const error = unmarked ?? (log.services.stalled ? new DiskStalled(dir) : null)
    const given = error !== null || !swap.alive()
    if (given) return giveUp(swap, (failed) => done(error ?? failed, false))
    const settled: Done<void> = (failed) => {
      // A failed sync takes the log directory offline, unless the log was closed meanwhile.
      if (failed !== null && !log.closed) log.services.fail(failed)
      done(failed, true)
    }
    try {
      exchange(swap)
    } catch (cause) {
      // Some files may be renamed and others not, so the log is invalid.
      return settled(cause as IoError)
    }
    const steps = [(ended: Done<void>) => syncIndexes(disk, fresh, ended), syncing(disk, dir)]
    const ending = [...steps, removing(disk, `${dir}/${name}`), syncing(disk, dir)]
    inOrder(
      ending.map((step) => log.services.untilRoom(step)),
      settled,
    )
  })
}

/** Removes the files of a cancelled swap. */
export function giveUp({ log, fresh }: Pick<Swap, 'log' | 'fresh'>, done: Done<void>): void {
  const { disk } = log.services.world
  const mark = `${log.dir}/${swapMarkName(fresh.baseOffset)}`
  const steps = [removing(disk, fresh.logPath + CLEANED_FILE), removing(disk, mark), syncing(disk, log.dir)]
  // Ignore errors of a closed log, whose directory may be removed.
  inOrder(steps, (error) => done(log.closed ? null : error))
}

function exchange({ log, sources, fresh, purgedEnd }: Swap): void {
  const { services, truncation } = log
  const at = log.segments.indexOf(sources[0] as Segment)
  for (const source of sources) truncation.discard(truncation.takeOut(log.segments.indexOf(source)))
  services.space.withReserve(() => services.world.disk.renameNow(fresh.logPath + CLEANED_FILE, fresh.logPath))
  log.segments.splice(at, 0, fresh)
  log.sizeBytes += fresh.size
  log.reads.forgetPlaces()
  log.tail.forgetBelow(log.segments[at + 1]?.baseOffset ?? log.endOffset)
  log.writer.spill(fresh)
  if (purgedEnd > 0) log.events.purged?.(purgedEnd)
}

function syncing(disk: Disk, dir: string): (done: Done<void>) => void {
  return (done) => disk.syncDir(dir, done)
}

/** Removes a file if it exists. */
function removing(disk: Disk, path: string): (done: Done<void>) => void {
  return (done) => disk.remove(path, (error) => done(error?.code === 'ENOENT' ? null : error))
}

/** A partition directory with interrupted swaps. */
export interface SwapDir {
  readonly disk: Disk
  readonly remover: FileRemover
  readonly dir: string
  readonly listing: DirListing
}

/** Finishes the swaps that a crash interrupted, and syncs the result. The caller must list the directory again. */
export function completeSwaps(where: SwapDir, done: Done<void>): void {
  eachLimited(where.listing.swaps, 1, (base, ended) => new SwapCompletion(where, base).run(ended), done)
}

class SwapCompletion {
  private readonly where: SwapDir
  private readonly base: number
  private readonly mark: string
  private segment: Segment

  constructor(where: SwapDir, base: number) {
    this.where = where
    this.base = base
    this.mark = `${where.dir}/${swapMarkName(base)}`
    this.segment = Segment.empty(where.dir, base, 0)
  }

  run(done: Done<void>): void {
    const { disk, dir } = this.where
    readSmallFile(disk, this.mark, (error, bytes) => {
      if (error !== null) return done(error)
      const size = Number(new TextDecoder().decode(bytes ?? new Uint8Array(0)))
      inOrder([(ended) => this.complete(size, ended), removing(disk, this.mark), syncing(disk, dir)], done)
    })
  }

  private complete(size: number, done: Done<void>): void {
    const { disk } = this.where
    const path = this.segment.logPath + CLEANED_FILE
    disk.open(path, 'read', (error, file) => {
      if (error !== null) return error.code === 'ENOENT' ? this.completeNamed(done) : done(error)
      const found = file.size
      file.close(() => {
        if (found !== size) return this.completeNamed(done)
        this.walk(path, { to: size, checkCrc: true }, (failed, end) => {
          if (failed !== null) return done(failed)
          if (end.why !== 'end' || size === 0) return this.completeNamed(done)
          this.replace(true, done)
        })
      })
    })
  }

  /** There is no valid `.cleaned` file. Either `<base>.log` is already the compacted segment, or the swap had not begun. */
  private completeNamed(done: Done<void>): void {
    const size = this.where.listing.segments.find(({ baseOffset }) => baseOffset === this.base)?.size ?? 0
    if (size === 0) return done(null)
    this.segment = Segment.empty(this.where.dir, this.base, 0)
    this.walk(this.segment.logPath, { to: size, checkCrc: false }, (error) => {
      if (error !== null) return done(error)
      this.replace(false, done)
    })
  }

  private end = 0

  private walk(path: string, { to, checkCrc }: { to: number; checkCrc: boolean }, done: Done<WalkEnd>): void {
    this.end = this.base
    const visit = (bytes: Uint8Array, at: number, position: number, size: number): boolean => {
      const last = lastOffset(bytes, at) - this.base
      this.segment.index.add(
        { position, size, lastOffset: last, maxTimestamp: maxTimestamp(bytes, at) },
        INDEX_INTERVAL_BYTES,
      )
      this.end = nextOffset(bytes, at)
      return true
    }
    walkBatches(this.where.disk, { path, from: 0, to, checkCrc, visit }, done)
  }

  /** Removes the old segments inside the compacted one, and writes its indexes. */
  private replace(cleaned: boolean, done: Done<void>): void {
    const { disk, dir, listing } = this.where
    const { segment } = this
    try {
      for (const { baseOffset } of listing.segments)
        if (baseOffset > this.base && baseOffset < this.end)
          this.away(new Segment({ ...NO_FILES, dir, baseOffset }).paths)
      this.away(cleaned ? segment.paths : segment.paths.slice(1))
      if (cleaned) disk.renameNow(segment.logPath + CLEANED_FILE, segment.logPath)
      segment.index.finish()
      segment.index.spill(disk)
    } catch (error) {
      return done(error as IoError)
    }
    inOrder([(ended) => syncIndexes(disk, segment, ended), syncing(disk, dir)], done)
  }

  private away(paths: readonly string[]): void {
    const { remover } = this.where
    const renamed = paths.map((path) => remover.renameAway(path, DELETED_FILE))
    remover.removeLater(
      renamed.filter((path) => path !== null),
      0,
    )
  }
}

const NO_FILES = { size: 0, indexBytes: null, timeIndexBytes: null, modifiedMs: 0 }
