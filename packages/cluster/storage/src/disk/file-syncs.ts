import type { Done, File, IoError, Timer } from '@millrace/base'
import type { IoClass } from './io-queues.ts'
import type { IoScheduler, ScheduledCall } from './io-scheduler.ts'

/** Writeback waits this long, because the writer may be about to sync the file itself. */
const WRITEBACK_DELAY_US = 1000
/** The I/O classes whose syncs no client waits for. */
const BACKGROUND: ReadonlySet<IoClass> = new Set(['checkpoint', 'compaction', 'copy'])

/** The options for writeback, which syncs a file early so that dirty pages do not pile up for one large sync. */
export interface Writeback {
  readonly ioClass: IoClass
  /** Called when a writeback sync fails. All later syncs of the file also return that error. */
  readonly failed?: (error: IoError) => void
}

/**
 * Tracks and syncs the dirty bytes of one open file. A sync sends all dirty bytes to the disk at once, so they must
 * stay within the disk's limit on bytes in flight (`IoWindow`). Early syncs (writeback) and backpressure ensure that.
 *
 * Syncs run one at a time, because a write error may be reported to only one of two concurrent syncs. The first error
 * is permanent.
 */
export class FileSyncs {
  readonly #file: File
  readonly #io: IoScheduler
  #writeback: Writeback | undefined
  /** The bytes that were appended since the last sync began. */
  #dirtyBytes = 0
  /**
   * The bytes that an earlier process may have left unsynced. The first sync may have to write them too, so it gets a
   * longer timeout.
   */
  #inheritedBytes: number
  /** The bytes that the running sync is writing. After a failure, no byte is known to be on disk. */
  #syncingBytes = 0
  #failure: IoError | null = null
  #timer: Timer | null = null
  /** The sync that is queued or running. */
  #call: ScheduledCall<void> | null = null
  #isRunning = false
  #requests: { readonly ioClass: IoClass; readonly done: Done<void> }[] = []
  /** The writers that wait for the next sync to begin. */
  readonly #blocked = new Set<() => void>()
  readonly #onIdle: () => void

  constructor(file: File, io: IoScheduler, options: { writeback: Writeback | undefined; onIdle: () => void }) {
    this.#file = file
    this.#io = io
    this.#writeback = options.writeback
    this.#onIdle = options.onIdle
    this.#inheritedBytes = file.size
  }

  get dirtyBytes(): number {
    return this.#dirtyBytes
  }

  /** An upper bound on the bytes at the end of the file that are not on disk. */
  get unsyncedBytes(): number {
    return this.#dirtyBytes + this.#syncingBytes + this.#inheritedBytes
  }

  get isIdle(): boolean {
    return this.#call === null && this.#requests.length === 0
  }

  /** Whether the dirty bytes have reached the I/O class's in-flight limit. Writeback starts at half that limit. */
  isFull(ioClass: IoClass): boolean {
    return this.#io.shares.fit(ioClass, this.#dirtyBytes + 1) <= this.#dirtyBytes
  }

  appended(bytes: number): void {
    this.#dirtyBytes += bytes
    this.#scheduleWriteback()
  }

  /** Calls `resume` once the dirty bytes are on their way to the disk, or the file is closed. */
  awaitWriteback(resume: () => void): void {
    this.#blocked.add(resume)
    this.#scheduleWriteback()
  }

  sync(ioClass: IoClass, done: Done<void>): void {
    this.#cancelWriteback()
    this.#requests.push({ ioClass, done })
    // A client must not wait for a background sync of this file that is still queued. Its own sync serves both.
    if (this.#call?.isBackground === true && !BACKGROUND.has(ioClass)) this.#cancelQueued()
    this.#proceed()
  }

  /** Stops writeback, because the file is being closed. Requested syncs still run. */
  end(): void {
    this.#writeback = undefined
    this.#cancelWriteback()
    this.#unblock()
  }

  #dueWriteback(): IoClass | undefined {
    const ioClass = this.#writeback?.ioClass
    if (ioClass === undefined || this.#blocked.size > 0) return ioClass
    return this.#io.shares.piece(ioClass, this.#dirtyBytes) < this.#dirtyBytes ? ioClass : undefined
  }

  #scheduleWriteback(): void {
    if (this.#call !== null || this.#timer !== null || this.#dueWriteback() === undefined) return
    this.#timer = this.#io.world.timers.after(WRITEBACK_DELAY_US, () => {
      this.#timer = null
      this.#proceed()
    })
  }

  #cancelWriteback(): void {
    this.#timer?.cancel()
    this.#timer = null
    if (this.#requests.length === 0) this.#cancelQueued()
  }

  #cancelQueued(): void {
    if (this.#call === null || this.#isRunning) return
    this.#io.cancel(this.#call)
    this.#call = null
  }

  #proceed(): void {
    if (this.#call !== null) return
    const urgent = this.#requests.find((request) => !BACKGROUND.has(request.ioClass))
    const ioClass = (urgent ?? this.#requests[0])?.ioClass ?? this.#dueWriteback()
    if (ioClass === undefined) return
    // A sync of the `append` class needs no extended timeout. The segment was synced when it was opened, so no dirty
    // bytes remain from an earlier process.
    if (ioClass === 'append') this.#inheritedBytes = 0
    let covered = Infinity
    this.#call = {
      ioClass,
      path: this.#file.path,
      isBackground: BACKGROUND.has(ioClass),
      extraBytes: this.#inheritedBytes,
      bytes: () => this.#dirtyBytes,
      run: (ended) => {
        covered = this.#requests.length
        this.#begin(ended)
      },
      done: (error) => this.#finish(error, covered),
    }
    this.#io.run(this.#call)
  }

  #begin(ended: Done<void>): void {
    this.#isRunning = true
    this.#syncingBytes = this.unsyncedBytes
    this.#dirtyBytes = this.#inheritedBytes = 0
    if (this.#failure === null) this.#file.sync(ended)
    else this.#io.world.timers.after(0, () => ended(this.#failure))
    this.#unblock()
  }

  /** Completes the first `covered` requests, which are those made before this sync began. */
  #finish(error: IoError | null, covered: number): void {
    this.#call = null
    this.#isRunning = false
    this.#syncingBytes = error === null ? 0 : Infinity
    if (error !== null) {
      this.#failure ??= error
      // Reset the dirty byte count, or writeback would retry forever. Starting a sync normally resets the count, but
      // once the watchdog has given up on the disk, syncs fail without starting.
      this.#dirtyBytes = 0
      this.#unblock()
      if (covered === 0) this.#writeback?.failed?.(error)
    }
    for (const { done } of this.#requests.splice(0, covered)) done(this.#failure)
    this.#proceed()
    if (this.isIdle) this.#onIdle()
  }

  #unblock(): void {
    for (const resume of this.#blocked) this.#io.world.timers.after(0, resume)
    this.#blocked.clear()
  }
}
