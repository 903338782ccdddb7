import { assert } from '@millrace/base'
import { IoWindow } from './io-window.ts'

/**
 * The I/O classes. `weight` sets a class's share of the I/O window, which is the disk's limit on bytes in flight.
 * Classes with weight 0 transfer almost no data. `threads` limits a class's concurrent calls, because if the disk
 * hangs, each call ties up a thread.
 */
const CLASSES = {
  /** Journal writes and journal file creation. The journal makes one call at a time, so its calls never queue. */
  commit: { weight: 4, threads: 1 },
  /** The syncs of large appends. */
  append: { weight: 4, threads: 8 },
  /** Reads for consumers. */
  read: { weight: 4, threads: 6, isRead: true },
  /** Early syncs of segments whose records are already in the journal. */
  writeback: { weight: 4, threads: 4 },
  /** The syncs of checkpoints and of full segments, and the removal of single files that a job waits for. */
  checkpoint: { weight: 2, threads: 3 },
  /** Reads for followers and uploads, disk moves, and the cache of tiered storage. */
  copy: { weight: 2, threads: 4, isRead: true },
  compaction: { weight: 1, threads: 2 },
  /** The reads of the scrubber, which also rests while other classes are at work. */
  scrub: { weight: 0.25, threads: 1 },
  /** Reads that the page cache is expected to serve. They have a limit of their own, `IoWindow.cachedBytes`. */
  cached: { weight: 0, threads: 6 },
  /** File name and directory operations, and the small syncs that clients wait for. */
  metadata: { weight: 0, threads: 6 },
  /** Calls that close files. No caller waits for them, so they can pile up on a slow disk. */
  close: { weight: 0, threads: 6 },
  /**
   * The removal of deleted segments and partitions. One such call can take seconds, so no other work shares its queue.
   */
  removal: { weight: 0, threads: 3 },
} as const

export type IoClass = keyof typeof CLASSES
export const IO_CLASSES = Object.keys(CLASSES) as readonly IoClass[]
/** The total number of threads. One is reserved for each I/O class, and the rest are shared. */
export const MAX_THREADS = 24
const MAX_DEBT = 7

export interface IoRequest {
  readonly ioClass: IoClass
  /** Returns how many bytes the call would transfer if it started now. For a sync, this grows while it is queued. */
  bytes(): number
}

interface ClassQueue<Request> {
  readonly threads: number
  /** Whether `IoWindow.readBytes` applies. */
  readonly isRead: boolean
  readonly waiting: Request[]
  weight: number
  calls: number
  bytes: number
}

interface RunningCall<Request> {
  readonly request: Request
  readonly beganUs: number
  readonly bytes: number
}

/**
 * Decides which calls to a disk may begin. It does no I/O and has no clock.
 *
 * A disk serves its queue in order, so a class gets bandwidth in proportion to its bytes in flight. Each class may
 * always have one call in flight, so that it never starves, even if the calls of another class hang.
 */
export class IoQueues<Request extends IoRequest> {
  readonly window = new IoWindow()
  readonly #list = IO_CLASSES.map((name): ClassQueue<Request> => ({
    isRead: false,
    ...CLASSES[name],
    waiting: [],
    calls: 0,
    bytes: 0,
  }))
  readonly #cached = this.#queue('cached')
  /** The calls in flight, oldest first. */
  readonly #running: RunningCall<Request>[] = []
  /** The bytes in flight of all classes that have a weight. */
  #bytes = 0
  /**
   * The peak number of bytes in flight since the last journal write began. This includes calls that started after the
   * journal write, because the disk may serve them first.
   */
  #commitLoadBytes = 0
  #isCommitUrgent = true
  #workedUs = -Infinity
  readonly #minShare = this.window.minBytes / 8
  #sharedThreads = MAX_THREADS - IO_CLASSES.length

  /** Whether `adapt` could change the window. */
  get isAdapting(): boolean {
    return this.window.isLimiting || this.window.isLoaded(this.#bytes)
  }

  /**
   * Gives a larger share of the window to an I/O class that has fallen behind. `debt` measures how far behind it is,
   * and its weight is multiplied by `1 + debt`.
   */
  setDebt(ioClass: IoClass, debt: number): void {
    this.#queue(ioClass).weight = CLASSES[ioClass].weight * (1 + Math.min(Math.max(debt, 0), MAX_DEBT))
  }

  /** Sets whether the I/O window should shrink if the next journal write is slow. */
  expectCommit(isUrgent: boolean): void {
    this.#isCommitUrgent = isUrgent
  }

  /** Caps `bytes` at what the class may have in flight. Hitting the cap signals that the window may need to grow. */
  fit(ioClass: IoClass, bytes: number): number {
    if (bytes < this.#minShare) return bytes
    const queue = this.#queue(ioClass)
    const share = this.#share(queue)
    if (bytes > share && queue.weight > 0) this.window.markLimiting()
    return Math.min(bytes, share)
  }

  /**
   * Returns how many of these bytes one call should transfer. Two such calls fit into the class's share, which keeps
   * the disk busy.
   */
  piece(ioClass: IoClass, bytes: number): number {
    return Math.ceil(this.fit(ioClass, 2 * bytes) / 2)
  }

  /** How long the oldest running call of a class has taken so far; 0 if there is none. */
  ageUs(ioClass: IoClass, nowUs: number): number {
    for (const { request, beganUs } of this.#running) if (request.ioClass === ioClass) return nowUs - beganUs
    return 0
  }

  /** Whether a class other than `scrub` has transferred data since this time. */
  hasWorkedSince(sinceUs: number): boolean {
    return this.#workedUs >= sinceUs || this.#bytes > this.#queue('scrub').bytes
  }

  queueLength(ioClass: IoClass): number {
    return this.#queue(ioClass).waiting.length
  }

  add(request: Request): void {
    this.#queue(request.ioClass).waiting.push(request)
  }

  /** Removes a request that has not begun. */
  cancel(request: Request): void {
    const { waiting } = this.#queue(request.ioClass)
    const at = waiting.indexOf(request)
    if (at >= 0) waiting.splice(at, 1)
  }

  /** Starts and returns the next request that may run, or returns null if all must wait. */
  next(nowUs: number): Request | null {
    for (const queue of this.#list) {
      if (queue.waiting.length === 0) continue
      if (queue.isRead) this.window.markReading(nowUs)
      if (queue.calls > 0 && (queue.calls === queue.threads || this.#sharedThreads === 0)) continue
      const request = queue.waiting[0] as Request
      // Charge small calls a minimum size, because a disk also limits operations per second.
      const bytes = Math.ceil(Math.max(request.bytes(), this.window.minBytes / 16))
      // Start the call if at least half of its bytes fit into the class's share of the window. The slack is needed
      // because the share may have shrunk since the running calls were sized.
      if (queue.bytes > 0 && queue.bytes + bytes / 2 > this.#share(queue)) {
        if (queue.weight > 0) this.window.markLimiting()
        continue
      }
      queue.waiting.shift()
      if (queue.calls++ > 0) this.#sharedThreads--
      queue.bytes += bytes
      if (queue.weight > 0) this.#bytes += bytes
      this.#running.push({ request, beganUs: nowUs, bytes })
      this.#commitLoadBytes = Math.max(this.#bytes, request.ioClass === 'commit' ? 0 : this.#commitLoadBytes)
      return request
    }
    return null
  }

  end(request: Request, nowUs: number): void {
    const at = this.#running.findIndex((running) => running.request === request)
    const call = this.#running[at]
    assert(call !== undefined, 'a call ends that has not begun')
    this.#running.splice(at, 1)
    const queue = this.#queue(request.ioClass)
    if (--queue.calls > 0) this.#sharedThreads++
    queue.bytes -= call.bytes
    if (queue.weight > 0) this.#bytes -= call.bytes
    if (queue.weight > 0 && request.ioClass !== 'scrub') this.#workedUs = nowUs
    if (queue === this.#cached) this.window.onCachedRead(nowUs - call.beganUs, call.bytes)
    if (request.ioClass === 'commit' && request.bytes() > 0)
      this.window.onCommit(nowUs - call.beganUs, this.#commitLoadBytes, nowUs)
  }

  /** Adjusts the window based on the calls still running at `nowUs`. Returns the delay until the next adjustment. */
  adapt(nowUs: number): number {
    const { window } = this
    let commitAgeUs = 0
    let callAgeUs = 0
    for (const { request, beganUs } of this.#running) {
      if (CLASSES[request.ioClass].weight > 0) callAgeUs = Math.max(callAgeUs, nowUs - beganUs)
      if (request.ioClass === 'commit' && this.#isCommitUrgent && window.isLoaded(this.#commitLoadBytes))
        commitAgeUs = nowUs - beganUs
    }
    window.adapt(nowUs, { commitAgeUs, callAgeUs })
    // Adjust less often the longer the disk hangs.
    return Math.ceil(Math.max(window.targetUs / 2, Math.min(callAgeUs / 16, 1_000_000)))
  }

  #queue(ioClass: IoClass): ClassQueue<Request> {
    return this.#list[IO_CLASSES.indexOf(ioClass)] as ClassQueue<Request>
  }

  /**
   * Returns how many bytes an I/O class may have in flight. Each class gets a part of the window in proportion to its
   * weight, and may also use whatever the other classes leave idle.
   */
  #share(own: ClassQueue<Request>): number {
    if (own === this.#cached) return this.window.cachedBytes
    if (own.weight === 0) return Infinity
    let weights = 0
    for (const queue of this.#list) if (queue === own || queue.calls + queue.waiting.length > 0) weights += queue.weight
    const { bytes } = this.window
    const share = Math.max((bytes * own.weight) / weights, bytes - (this.#bytes - own.bytes), this.#minShare)
    return Math.min(Math.floor(share), own.isRead ? this.window.readBytes : Infinity)
  }
}
