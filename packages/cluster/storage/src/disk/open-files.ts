import type { Disk, Done, File, IoError } from '@millrace/base'

/** The owner of a log file, one object for each file. */
export interface FileOwner {
  readonly logPath: string
  /** Whether the file gets appends, and must be opened for writing. */
  readonly writable: boolean
  /**
   * Whether the file has unsynced writes. If so, its handle must stay open, because a sync through another handle may
   * miss a write error.
   */
  readonly unsynced: boolean
  /** Whether the file was removed. If so, it is opened only to finish reads in progress. */
  readonly removed?: boolean
}

interface Handle {
  readonly file: File
  /** Whether the handle is open for writing. If not, the first append reopens the file. */
  readonly writable: boolean
}

/**
 * The maximum number of unsynced files that an eviction scan leaves in the LRU list. Unsynced files cannot be closed,
 * and every scan has to step over them. Those beyond this limit are taken off the list, to keep scans short.
 */
const MAX_REVISITED = 64

/** Limits the number of open log files, and closes the least recently used ones. */
export class OpenFiles {
  readonly disk: Disk
  private readonly limit: number
  private readonly overLimit: () => void
  private readonly handles = new Map<FileOwner, Handle>()
  /**
   * The candidates for closing, least recently used first. Eviction may drop an unsynced file from this list. The file
   * is added back when it is next used or synced.
   */
  private readonly candidates = new Set<FileOwner>()
  private readonly opening = new Map<FileOwner, Done<File>[]>()

  /** Unsynced files cannot be closed. If they keep the number of open files above `limit`, `overLimit` is called. */
  constructor(disk: Disk, limit: number, overLimit: () => void) {
    this.disk = disk
    this.limit = limit
    this.overLimit = overLimit
  }

  get count(): number {
    return this.handles.size
  }

  /** Returns the file, and opens it synchronously if necessary. Throws `IoError`. */
  getBlocking(owner: FileOwner): File {
    const handle = this.handles.get(owner)
    if (handle !== undefined && (handle.writable || !owner.writable)) return this.touch(owner, handle)
    const file = this.disk.openBlocking(owner.logPath, owner.writable ? 'append' : 'read')
    return this.add(owner, file)
  }

  /** Returns the file if it is open, or null. */
  peek(owner: FileOwner): File | null {
    return this.handles.get(owner)?.file ?? null
  }

  /** Creates or empties the file. Throws `IoError`. */
  create(owner: FileOwner): void {
    this.add(owner, this.disk.openBlocking(owner.logPath, 'create'))
  }

  /** Adds a file that was just opened on `disk`. */
  add(owner: FileOwner, file: File): File {
    return this.insert(owner, { file, writable: owner.writable })
  }

  /** Gets the file for reading, and opens it in the background if necessary. `done` may be called synchronously. */
  get(owner: FileOwner, done: Done<File>): void {
    const handle = this.handles.get(owner)
    if (handle !== undefined) return done(null, this.touch(owner, handle))
    const waiting = this.opening.get(owner)
    if (waiting !== undefined) return void waiting.push(done)
    const waiters = [done]
    this.opening.set(owner, waiters)
    this.disk.open(owner.logPath, 'read', (error, file) => this.onOpened(owner, waiters, error, file))
  }

  private onOpened(owner: FileOwner, waiters: readonly Done<File>[], error: IoError | null, file: File): void {
    // Do not cache the handle if the file was closed, removed or opened synchronously meanwhile. It then serves only
    // the waiting reads.
    const awaited = this.opening.get(owner) === waiters
    if (awaited) this.opening.delete(owner)
    if (error === null && awaited && !this.handles.has(owner) && owner.removed !== true)
      this.insert(owner, { file, writable: false })
    for (const done of waiters) done(error, file)
    if (error === null && this.handles.get(owner)?.file !== file) file.close(() => undefined)
  }

  private insert(owner: FileOwner, handle: Handle): File {
    this.close(owner)
    this.handles.set(owner, handle)
    this.candidates.add(owner)
    this.evict(owner)
    return handle.file
  }

  private touch(owner: FileOwner, handle: Handle): File {
    this.candidates.delete(owner)
    this.candidates.add(owner)
    return handle.file
  }

  /** Closes the file, if it is open, after its pending reads. */
  close(owner: FileOwner): void {
    this.opening.delete(owner)
    const handle = this.handles.get(owner)
    if (handle === undefined) return
    this.handles.delete(owner)
    this.candidates.delete(owner)
    handle.file.close(() => undefined)
  }

  /** Makes these files eligible for closing again, now that they are synced. */
  synced(owners: readonly FileOwner[]): void {
    for (const owner of owners) if (this.handles.has(owner)) this.candidates.add(owner)
    this.evict(null)
  }

  /** Closes files until the limit is met, sparing `needed` and all unsynced files. */
  private evict(needed: FileOwner | null): void {
    if (this.handles.size <= this.limit) return
    let unsynced = 0
    for (const owner of this.candidates) {
      if (owner === needed) continue
      if (!owner.unsynced) this.close(owner)
      else if (++unsynced > MAX_REVISITED) this.candidates.delete(owner)
      if (this.handles.size <= this.limit) return
    }
    this.overLimit()
  }
}
