import {
  baseName,
  type DirEntry,
  type Done,
  IoError,
  isResourceShortage,
  LIMITS,
  type Removal,
  type Steps,
  sum,
  type Timer,
  type World,
} from '@millrace/base'
import { isOwn } from '../segment/dir-listing.ts'
import type { DiskSpace } from './disk-space.ts'
import { DELETED_SUFFIX, FUTURE_REPLICAS, isDeletedDir } from './file-names.ts'
import { tryIo, eachLimited } from './flow.ts'
import { reportForeign } from './foreign-files.ts'
import { RemovalPace, STEP_BYTES } from './removal-pace.ts'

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
  private readonly pace: RemovalPace
  private isRemoving = false
  private ended = false

  constructor(world: World, space: DiskSpace) {
    this.world = world
    this.space = space
    this.pace = new RemovalPace(() => ({ nowUs: world.clock.monotonicUs(), writtenBytes: space.writtenBytes }))
  }

  /** Returns a number for a file name that no queued removal can have, not even one from a deleted log. */
  uniqueNumber(): number {
    return ++this.lastNumber
  }

  /** Removes the paths after the delay. With `erases`, `eraseSoon` applies to them once they are due. */
  removeLater(paths: readonly string[], delayMs: number, { erases = false } = {}): void {
    this.schedule(paths, this.space.full ? 0 : delayMs, { erases })
  }

  private schedule(paths: readonly string[], delayMs: number, { erases = false } = {}): void {
    if (this.ended) return
    if (this.world.disk.removeGradually !== undefined) for (const path of paths) this.queued.add(path)
    const timer = this.world.timers.after(delayMs * 1000, () => {
      this.removeAll(timer)
      if (erases) this.eraseSoon()
    })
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
    this.skipDelay(() => true)
  }

  /** Makes the wanted paths due now, with all others that were queued together with them. */
  skipDelay(isWanted: (path: string) => boolean): void {
    for (const [timer, paths] of this.waiting) {
      if (paths.length > 0 && !paths.some(isWanted)) continue
      timer.cancel()
      this.removeAll(timer)
    }
  }

  /** Makes sure that the files that are due now do not wait long behind a large backlog. */
  eraseSoon(): void {
    if (this.isRemoving) this.pace.eraseSoon()
  }

  /** Calls `done` once all files that are due for removal are gone. */
  afterDueRemovals(done: () => void): void {
    if (!this.isRemoving) return done()
    this.pace.hurry()
    this.waiters.push(done)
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
    this.pace.restart()
    if (waiters.length > 0) this.pace.hurry()
    if (!this.isRemoving) this.pace.drained()
    const one = (path: string, done: Done<void>): void => {
      const ended: Done<void> = (error) => {
        this.queued.delete(path)
        done(error)
      }
      if (isDeletedLog(path)) this.removeDir(path, ended)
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
    return this.ended || this.space.isLow || this.pace.isUrgent
  }

  /** Returns the callback for a step that has taken `takenBytes` from the pace. */
  private afterStep(takenBytes: number, done: Done<void>): Done<Removal> {
    return (error, removal) => {
      if (error !== null) return done(error)
      this.pace.settle(takenBytes - removal.freedBytes)
      this.continueWhenDue(removal, done)
    }
  }

  private continueWhenDue(removal: Removal, done: Done<void>): void {
    const { isUrgent, pace } = this
    if (!isUrgent && !pace.isDue())
      return void this.world.timers.after(PACE_US, () => this.continueWhenDue(removal, done))
    if (removal.next === null) return done(null)
    const bytes = pace.take()
    removal.next(isUrgent ? Infinity : bytes, this.afterStep(bytes, done))
  }

  private afterRemove(path: string, error: IoError | null, done: Done<void>): void {
    const isRetry = this.retried.delete(path)
    if (error === null || error.code === 'ENOENT') return done(null)
    // Retry a deleted log's directory, so that a transient error does not leave a whole log behind. A shortage fails
    // all queued directories at once, so it is waited out. Other errors get one retry. Other paths are not retried,
    // because their names may be reused.
    if (isDeletedLog(path) && (!isRetry || isResourceShortage(error))) {
      this.retried.add(path)
      this.schedule([path], RETRY_MS)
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

/** Whether the path is the directory of a deleted log, or of a copy that a disk move has abandoned. */
function isDeletedLog(path: string): boolean {
  const name = baseName(path)
  return isDeletedDir(name) || (path.endsWith(`/${FUTURE_REPLICAS}/${name}`) && !name.endsWith(DELETED_SUFFIX))
}
