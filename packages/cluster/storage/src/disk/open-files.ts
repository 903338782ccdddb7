import type { Disk, Done, File, IoError } from '@millrace/base'

/** The owner of a log file, one object for each file. */
export interface FileOwner {
  readonly logPath: string
  /** Whether the file gets appends, and must be opened for writing. */
  readonly writable: boolean
  /** Written but not synced. The handle must stay open, because a sync with another handle may not report a write error. */
  readonly unsynced: boolean
  /** The file was removed. It is opened only for the reads in progress. */
  readonly removed?: boolean
}

interface Handle {
  readonly file: File
  /** Whether it is open for writing. The first append opens the file again if it is not. */
  readonly writable: boolean
}

/** Limits the number of open log files, and closes the least recently used ones. */
export class OpenFiles {
  private readonly disk: Disk
  private readonly limit: number
  private readonly overLimit: () => void
  /** In LRU order. */
  private readonly handles = new Map<FileOwner, Handle>()
  private readonly opening = new Map<FileOwner, Done<File>[]>()

  /** `overLimit` is called when more than `limit` files stay open because they are not synced. */
  constructor(disk: Disk, limit: number, overLimit: () => void) {
    this.disk = disk
    this.limit = limit
    this.overLimit = overLimit
  }

  get count(): number {
    return this.handles.size
  }

  /** Returns the file, and opens it synchronously if necessary. Throws `IoError`. */
  now(owner: FileOwner): File {
    const handle = this.handles.get(owner)
    if (handle !== undefined && (handle.writable || !owner.writable)) return this.used(owner, handle)
    const file = this.disk.openNow(owner.logPath, owner.writable ? 'append' : 'read')
    return this.keep(owner, file)
  }

  /** Adds a file that was just created. */
  keep(owner: FileOwner, file: File): File {
    return this.hold(owner, { file, writable: owner.writable })
  }

  /** Gets the file for reading, and opens it in the background if necessary. `done` may be called synchronously. */
  later(owner: FileOwner, done: Done<File>): void {
    const handle = this.handles.get(owner)
    if (handle !== undefined) return done(null, this.used(owner, handle))
    const waiting = this.opening.get(owner)
    if (waiting !== undefined) return void waiting.push(done)
    const waiters = [done]
    this.opening.set(owner, waiters)
    this.disk.open(owner.logPath, 'read', (error, file) => this.opened(owner, waiters, error, file))
  }

  // oxlint-disable-next-line max-params -- the two arguments of a callback, and the callers that wait.
  private opened(owner: FileOwner, waiters: readonly Done<File>[], error: IoError | null, file: File): void {
    // If the owner was closed, removed or opened synchronously meanwhile, use this handle only for the reads that wait.
    const awaited = this.opening.get(owner) === waiters
    if (awaited) this.opening.delete(owner)
    if (error === null && awaited && !this.handles.has(owner) && owner.removed !== true)
      this.hold(owner, { file, writable: false })
    for (const done of waiters) done(error, file)
    if (error === null && this.handles.get(owner)?.file !== file) file.close(() => undefined)
  }

  private hold(owner: FileOwner, handle: Handle): File {
    this.close(owner)
    this.handles.set(owner, handle)
    this.trim(owner)
    return handle.file
  }

  private used(owner: FileOwner, handle: Handle): File {
    this.handles.delete(owner)
    this.handles.set(owner, handle)
    return handle.file
  }

  /** Closes the file, if it is open, after its pending reads. */
  close(owner: FileOwner): void {
    this.opening.delete(owner)
    const handle = this.handles.get(owner)
    if (handle === undefined) return
    this.handles.delete(owner)
    handle.file.close(() => undefined)
  }

  /** Call this after a sync: more files can be closed. */
  synced(): void {
    this.trim(null)
  }

  /** Closes files above the limit, but not `needed` and not unsynced ones. */
  private trim(needed: FileOwner | null): void {
    if (this.handles.size <= this.limit) return
    for (const owner of this.handles.keys()) {
      if (owner.unsynced || owner === needed) continue
      this.close(owner)
      if (this.handles.size <= this.limit) return
    }
    this.overLimit()
  }
}
