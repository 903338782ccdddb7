import {
  baseName,
  type DirEntry,
  type Done,
  IoError,
  LIMITS,
  type Removal,
  type Steps,
  sum,
  type Timer,
  type World,
} from '@millrace/base'
import { isOwn } from '../segment/dir-listing.ts'
import type { DiskSpace } from './disk-space.ts'
import { DELETED_SUFFIX, isDeletedDir } from './file-names.ts'
import { tryIo, eachLimited } from './flow.ts'
import { reportForeign } from './foreign-files.ts'
import { type PaceReading, RemovalPace, STEP_BYTES } from './removal-pace.ts'

/**
 * The maximum number of concurrent file removals. Without a limit, syncs could queue behind thousands of removals, both
 * at the disk and in the thread pool.
 */
const PARALLEL_REMOVALS = 3
/** The maximum number of deleted files with the same original name that can exist at once. */
const MAX_SUFFIXES = 8
const RETRY_MS = 1_000
/** How often a step that is ahead of its pace checks again. */
const PACE_US = 10_000
/** How long pacing may delay an erasure. */
const ERASURE_US = 60_000_000

/**
 * Removes files and directories that were renamed for deletion. Removal is delayed so that reads in progress can
 * finish, and paced so that producers do not wait, unless the disk is full. If a directory also contains unrecognized
 * files, only the log's own files are removed.
 */
export class FileRemover {
  private readonly world: World
  private readonly space: DiskSpace
  private readonly waiting = new Map<Timer, readonly string[]>()
  /** The directories whose removal has failed once. */
  private readonly retried = new Set<string>()
  /** The paths that wait for a paced removal. */
  private readonly queued = new Set<string>()
  private lastNumber = 0
  private due: (readonly string[])[] = []
  private readonly waiters: (() => void)[] = []
  /** The pace of the current series of removals. */
  private pace: RemovalPace | null = null
  /** Whether the current series is not paced, because something waits for the space. */
  private isAwaited = false
  /** When pacing ends, because files in the queue must be erased. */
  private eraseByUs = Infinity
  private isRemoving = false
  private ended = false

  constructor(world: World, space: DiskSpace) {
    this.world = world
    this.space = space
  }

  /** Returns a number for a file name that no queued removal can have, not even one from a deleted log. */
  uniqueNumber(): number {
    return ++this.lastNumber
  }

  removeLater(paths: readonly string[], delayMs: number): void {
    if (this.ended) return
    if (this.world.disk.removeGradually !== undefined) for (const path of paths) this.queued.add(path)
    const delayUs = this.space.full ? 0 : delayMs * 1000
    const timer = this.world.timers.after(delayUs, () => this.removeAll(timer))
    this.waiting.set(timer, paths)
  }

  /**
   * Removes files in small steps. Each is renamed first if possible, because its name may be reused before the removal.
   */
  *removeInSteps(paths: Iterable<string>): Steps {
    const renamed: string[] = []
    for (const path of paths) {
      const rejected = tryIo(() => renamed.push(this.renameForDeletion(path, DELETED_SUFFIX) ?? path + DELETED_SUFFIX))
      if (rejected !== null && !this.ended)
        this.world.disk.remove(path, (error) => this.afterRemove(path, error, () => {}))
      yield
    }
    this.removeLater(renamed, 0)
  }

  /** Removes everything at once, because the disk is full. */
  removeNow(): void {
    for (const timer of this.waiting.keys()) {
      timer.cancel()
      this.removeAll(timer)
    }
  }

  /** Makes sure that the files that are due now do not wait long behind a large backlog. */
  eraseSoon(): void {
    if (this.isRemoving) this.eraseByUs = Math.min(this.eraseByUs, this.world.clock.monotonicUs() + ERASURE_US)
  }

  /** Calls `done` once all files that are due for removal are gone. */
  afterDueRemovals(done: () => void): void {
    this.isAwaited = this.isRemoving
    if (this.isRemoving) this.waiters.push(done)
    else done()
  }

  /** Stops removing files. The next startup removes what is left. */
  end(): void {
    this.ended = true
    for (const timer of this.waiting.keys()) timer.cancel()
    this.waiting.clear()
  }

  private removeAll(timer: Timer): void {
    this.due.push(this.waiting.get(timer) ?? [])
    this.waiting.delete(timer)
    if (!this.isRemoving) this.removeDue()
  }

  private removeDue(): void {
    const paths = this.due.flat()
    const waiters = this.waiters.splice(0)
    this.due = []
    this.isRemoving = paths.length > 0
    this.isAwaited = waiters.length > 0
    this.pace = null
    if (!this.isRemoving) this.eraseByUs = Infinity
    const one = (path: string, done: Done<void>): void => {
      const ended: Done<void> = (error) => {
        this.queued.delete(path)
        done(error)
      }
      if (isDeletedDir(baseName(path))) this.removeDir(path, ended)
      else this.remove(path, ended)
    }
    eachLimited(paths, PARALLEL_REMOVALS, one, () => {
      if (paths.length > 0) this.removeDue()
      for (const waiter of waiters) waiter()
    })
  }

  private removeDir(path: string, done: Done<void>): void {
    if (this.ended) return done(null)
    this.world.disk.list(path, (error, entries) => {
      if (error !== null) return this.afterRemove(path, error, done)
      // A recursive removal deletes all files concurrently, so use it only for small directories.
      const isPaced = this.world.disk.removeGradually !== undefined && sum(entries.map(({ size }) => size)) > STEP_BYTES
      if (!isPaced && entries.length <= LIMITS.removedDirectoryFiles && entries.every(isOwn))
        return this.remove(path, done)
      const foreign: string[] = []
      const one = (entry: DirEntry, ended: Done<void>): void => {
        if (this.ended || isOwn(entry)) return this.remove(`${path}/${entry.name}`, ended)
        foreign.push(entry.name)
        ended(null)
      }
      eachLimited(entries, PARALLEL_REMOVALS, one, () => {
        if (foreign.length === 0) return this.remove(path, done)
        reportForeign(this.world.log, path, foreign, 'the log in this directory was deleted')
        done(null)
      })
    })
  }

  private remove(path: string, done: Done<void>): void {
    if (this.ended) return done(null)
    const { disk } = this.world
    const ended: Done<void> = (error) => this.afterRemove(path, error, done)
    if (disk.removeGradually === undefined) return disk.remove(path, ended)
    disk.removeGradually(path, this.isUrgent ? Infinity : STEP_BYTES, this.afterStep(0, ended))
  }

  private get isUrgent(): boolean {
    return this.ended || this.isAwaited || this.space.isLow || this.world.clock.monotonicUs() >= this.eraseByUs
  }

  /** Returns the callback for a step that has taken `takenBytes` from the pace. */
  private afterStep(takenBytes: number, done: Done<void>): Done<Removal> {
    return (error, removal) => {
      if (error !== null) return done(error)
      const pace = (this.pace ??= new RemovalPace(this.reading()))
      // An urgent step leaves no debt.
      pace.settle(Math.max(-STEP_BYTES, takenBytes - removal.freedBytes))
      this.continueWhenDue(pace, removal, done)
    }
  }

  private continueWhenDue(pace: RemovalPace, removal: Removal, done: Done<void>): void {
    const { isUrgent } = this
    if (!isUrgent && !pace.isDue(this.reading()))
      return void this.world.timers.after(PACE_US, () => this.continueWhenDue(pace, removal, done))
    if (removal.next === null) return done(null)
    const bytes = pace.take()
    removal.next(isUrgent ? Infinity : bytes, this.afterStep(bytes, done))
  }

  private reading(): PaceReading {
    return { nowUs: this.world.clock.monotonicUs(), writtenBytes: this.space.writtenBytes }
  }

  private afterRemove(path: string, error: IoError | null, done: Done<void>): void {
    const isRetry = this.retried.delete(path)
    if (error === null || error.code === 'ENOENT') return done(null)
    // Retry once for a deleted log's directory, so that a transient error does not leave a whole log behind. Other
    // paths are not retried, because their names may be reused.
    if (!isRetry && isDeletedDir(baseName(path))) {
      this.retried.add(path)
      this.removeLater([path], RETRY_MS)
    } else this.world.log.warn({ path, error }, 'cannot remove a deleted file; the next startup will retry')
    done(null)
  }

  /** Frees the names of these files at once, and removes the files after the delay. Throws `IoError`. */
  discard(paths: readonly string[], delayMs = 0): void {
    const renamed = paths.map((path) => this.renameForDeletion(path, DELETED_SUFFIX)).filter((path) => path !== null)
    this.removeLater(renamed, delayMs)
  }

  /** Frees the name of a file at once, and removes the file soon. Throws `IoError`. */
  removeFile(path: string): void {
    const renamed = this.renameForDeletion(path, DELETED_SUFFIX)
    if (renamed !== null) this.removeLater([renamed], 0)
  }

  /**
   * Renames a file that is to be removed. Returns its new path, or null if the file does not exist. Throws `IoError`.
   */
  renameForDeletion(path: string, suffix: string): string | null {
    const canExtend = suffix.length < MAX_SUFFIXES * DELETED_SUFFIX.length
    // A rename over a queued file would free all of it at once, on the event loop.
    if (canExtend && this.queued.has(path + suffix)) return this.renameForDeletion(path, suffix + DELETED_SUFFIX)
    try {
      this.space.withReserve(() => this.world.disk.renameBlocking(path, path + suffix))
      return path + suffix
    } catch (error) {
      if (!(error instanceof IoError)) throw error
      if (error.code === 'ENOENT') return null
      // Windows cannot replace an open file, and an earlier deleted file with this name may still be open. Try a longer
      // suffix.
      if (error.code === 'EBUSY' && canExtend) return this.renameForDeletion(path, suffix + DELETED_SUFFIX)
      throw error
    }
  }
}
