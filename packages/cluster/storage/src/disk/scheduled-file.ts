import { assert, type Done, type File, totalLength } from '@millrace/base'
import { FileReads } from './file-reads.ts'
import { FileSyncs, type Writeback } from './file-syncs.ts'
import type { IoClass } from './io-queues.ts'
import type { IoScheduler } from './io-scheduler.ts'
import { scrubRead } from './scrub-read.ts'

/**
 * Pages are evicted in aligned steps of this fraction of the bytes that are kept, because the kernel skips a large page
 * that is only partly in the range.
 */
const EVICTION_STEP = 1 / 4

export const NO_BYTES = (): number => 0

/** Assigns an I/O class to each type of disk call, for one kind of work. */
export interface IoPolicy {
  /** The I/O class of file name and directory operations. */
  readonly names: IoClass
  readonly removals: IoClass
  readonly reads: IoClass
  /** The class of synchronous writes. */
  readonly writes: IoClass
  readonly syncs: (path: string) => IoClass
  /**
   * The writeback options. With `pacesReads`, reads wait for writeback. This applies backpressure to jobs that copy
   * data, such as compaction.
   */
  readonly writeback?: Writeback & { readonly pacesReads?: boolean }
}

/** The state shared by all files of one disk view. */
export interface ViewState {
  readonly io: IoScheduler
  readonly policy: IoPolicy
  /**
   * The open files that were appended to, if `pacesReads` is set. Reads wait while any of these files has too many
   * dirty bytes.
   */
  readonly outputs: Set<FileSyncs>
}

/** A file of a `ScheduledDisk`. It splits reads into pieces that fit the I/O window, and counts its dirty bytes. */
export class ScheduledFile implements File {
  readonly path: string
  readonly syncs: FileSyncs
  readonly #file: File
  readonly #view: ViewState
  /** Created by the first read, because most open files are only appended to. */
  #reads: FileReads | null = null
  /**
   * The number of reads and writes that are queued or in flight. Closing the file waits for them, and for its syncs.
   */
  #calls = 0
  /** The position at which the last eviction ended. */
  #evictedEnd = 0
  readonly #closing: Done<void>[] = []

  constructor(file: File, view: ViewState) {
    this.path = file.path
    this.#file = file
    this.#view = view
    this.syncs = new FileSyncs(file, view.io, { writeback: view.policy.writeback, onIdle: () => this.#closeIfIdle() })
  }

  get size(): number {
    return this.#file.size
  }

  sizeBlocking(): number {
    return this.#responsive().sizeBlocking?.() ?? this.size
  }

  appendBlocking(parts: readonly Uint8Array[]): void {
    const { size } = this
    this.#responsive().appendBlocking(parts)
    this.syncs.appended(this.size - size)
    if (this.#view.policy.writeback?.pacesReads === true) this.#view.outputs.add(this.syncs)
  }

  writeAt(at: number, parts: readonly Uint8Array[], done: Done<void>): void {
    const { io, policy } = this.#view
    const bytes = totalLength(parts)
    const run = (ended: Done<void>): void => this.#file.writeAt(at, parts, ended)
    const isCommit = policy.writes === 'commit'
    io.run({ ioClass: policy.writes, isCommit, path: this.path, bytes: () => bytes, run, done: this.#keepOpen(done) })
  }

  read(at: number, into: Uint8Array, done: Done<number>): void {
    this.#read(this.#view.policy.reads, at, into, this.#keepOpen(done))
  }

  /** Returns a view of the file whose reads use the given I/O class. */
  readingAs(ioClass: IoClass): Pick<File, 'path' | 'read'> {
    return { path: this.path, read: (at, into, done) => this.#read(ioClass, at, into, this.#keepOpen(done)) }
  }

  readBlocking(at: number, into: Uint8Array): number {
    this.#responsive()
    return this.#reader().readBlocking(at, into)
  }

  truncateBlocking(size: number): void {
    this.#responsive().truncateBlocking(size)
  }

  setModifiedMs(timeMs: number): void {
    if (!this.#view.io.watchdog.stalled) this.#file.setModifiedMs(timeMs)
  }

  sync(done: Done<void>): void {
    this.syncs.sync(this.#view.policy.syncs(this.path), done)
  }

  /**
   * Drops synced pages from the page cache as they fall `keptBytes` behind the end of a growing file. One call drops at
   * most `keptBytes`, so that it is short. The start of the file stays, because its header is read synchronously.
   */
  evictBehind(keptBytes: number): void {
    const step = Math.ceil(keptBytes * EVICTION_STEP)
    const to = Math.floor((this.size - Math.max(keptBytes, this.syncs.unsyncedBytes)) / step) * step
    const from = Math.max(this.#evictedEnd, to - keptBytes, step)
    this.#evictedEnd = to
    if (from < to && !this.#view.io.watchdog.stalled) this.#file.evict?.(from, to)
  }

  close(done: Done<void>): void {
    this.#endWriteback()
    this.#closing.push(done)
    this.#closeIfIdle()
  }

  closeBlocking(): void {
    this.#endWriteback()
    if (this.#file.closeBlocking === undefined || !this.#isIdle || this.#view.io.watchdog.stalled)
      this.close(() => undefined)
    else this.#file.closeBlocking()
  }

  get #isIdle(): boolean {
    return this.#calls === 0 && this.syncs.isIdle && this.#reads?.isIdle !== false
  }

  #responsive(): File {
    this.#view.io.watchdog.checkResponsive(this.path)
    return this.#file
  }

  #read(ioClass: IoClass, at: number, into: Uint8Array, done: Done<number>): void {
    if (ioClass === 'scrub') return scrubRead(this.#file, this.#view.io, { at, into }, done)
    for (const output of this.#view.outputs)
      if (output.isFull(ioClass)) return output.awaitWriteback(() => this.#read(ioClass, at, into, done))
    this.#reader().read({ ioClass, at, into }, done)
  }

  #reader(): FileReads {
    return (this.#reads ??= new FileReads(this.#file, this.#view.io, () => this.#closeIfIdle()))
  }

  #keepOpen<T>(done: Done<T>): Done<T> {
    this.#calls++
    return (error, value) => {
      this.#calls--
      this.#closeIfIdle()
      done(error, value)
    }
  }

  #endWriteback(): void {
    this.#view.outputs.delete(this.syncs)
    this.syncs.end()
  }

  #closeIfIdle(): void {
    if (this.#closing.length === 0 || !this.#isIdle) return
    const run = (ended: Done<void>): void => this.#file.close(ended)
    for (const done of this.#closing.splice(0))
      this.#view.io.run({ ioClass: 'close', path: this.path, bytes: NO_BYTES, run, done })
  }
}

/** Narrows the type of a file that was opened on the disk of a log directory. */
export function scheduled(file: File): ScheduledFile {
  assert(file instanceof ScheduledFile, 'a file bypasses the I/O scheduler')
  return file
}
