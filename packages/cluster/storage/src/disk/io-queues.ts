import { assert } from '@millrace/base'
import { IoWindow } from './io-window.ts'

/**
 * The classes of I/O. Those with a weight share the window, and the others transfer next to nothing. `threads` limits
 * the calls in flight, because on a hung disk each of them blocks a thread.
 */
const CLASSES = {
  /** The journal's writes and the creation of its files. The journal makes one call at a time, so it never waits. */
  commit: { weight: 4, threads: 1 },
  /** The syncs of large appends. */
  append: { weight: 4, threads: 8 },
  /** The reads of consumers. */
  read: { weight: 4, threads: 6 },
  /** The early syncs of segments whose records the journal has. */
  writeback: { weight: 4, threads: 4 },
  /** The syncs of checkpoints and of full segments, and the removal of files. */
  checkpoint: { weight: 2, threads: 3 },
  /** Reads for followers and uploads, disk moves, and the cache of tiered storage. */
  copy: { weight: 2, threads: 4 },
  compaction: { weight: 1, threads: 2 },
  /** Reads that the page cache is expected to serve. */
  cached: { weight: 0, threads: 6 },
  /** Calls on names and directories, and the small syncs that clients wait for. */
  metadata: { weight: 0, threads: 6 },
  /** Nobody waits for these calls, so they pile up on a slow disk. */
  close: { weight: 0, threads: 6 },
} as const

export type IoClass = keyof typeof CLASSES
export const IO_CLASSES = Object.keys(CLASSES) as readonly IoClass[]
/** Each class owns one of these threads, and the classes share the rest. */
export const MAX_THREADS = 24
const MAX_DEBT = 7

export interface IoRequest {
  readonly ioClass: IoClass
  /** Returns the bytes that the call would transfer if it began now. Those of a sync grow while it waits. */
  bytes(): number
}

interface ClassQueue<Request> {
  readonly threads: number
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
    ...CLASSES[name],
    waiting: [],
    calls: 0,
    bytes: 0,
  }))
  /** The oldest call comes first. */
  readonly #running: RunningCall<Request>[] = []
  #bytes = 0
  /** The most bytes in flight since the last commit began. A call that begins just after it may still overtake it. */
  #commitLoadBytes = 0
  #isCommitUrgent = true
  readonly #minShare = this.window.minBytes / 8
  #sharedThreads = MAX_THREADS - IO_CLASSES.length

  /** Whether `adapt` could change the window. */
  get isAdapting(): boolean {
    return this.window.isLimiting || this.window.isLoaded(this.#bytes)
  }

  /** A class that is behind gets its weight once more for each unit of debt. */
  setDebt(ioClass: IoClass, debt: number): void {
    this.#queue(ioClass).weight = CLASSES[ioClass].weight * (1 + Math.min(Math.max(debt, 0), MAX_DEBT))
  }

  /** Says whether the window should shrink if the next commit is slow. */
  expectCommit(isUrgent: boolean): void {
    this.#isCommitUrgent = isUrgent
  }

  /** Returns how many of these bytes a class may have in flight. The window may grow if that is not all. */
  fit(ioClass: IoClass, bytes: number): number {
    if (bytes < this.#minShare) return bytes
    const share = this.#share(this.#queue(ioClass))
    if (bytes > share) this.window.markLimiting()
    return Math.min(bytes, share)
  }

  /** Returns how many of these bytes one call should transfer. Two pieces fit, so that the disk need not rest. */
  piece(ioClass: IoClass, bytes: number): number {
    return Math.ceil(this.fit(ioClass, 2 * bytes) / 2)
  }

  /** How long the oldest running call of a class has taken so far; 0 if there is none. */
  ageUs(ioClass: IoClass, nowUs: number): number {
    for (const { request, beganUs } of this.#running) if (request.ioClass === ioClass) return nowUs - beganUs
    return 0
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

  /** Returns a request that begins now, or null if all must wait. */
  next(nowUs: number): Request | null {
    for (const queue of this.#list) {
      if (queue.waiting.length === 0) continue
      if (queue.calls > 0 && (queue.calls === queue.threads || this.#sharedThreads === 0)) continue
      const request = queue.waiting[0] as Request
      // A disk also limits its operations per second, so a small call costs more than its bytes.
      const bytes = queue.weight === 0 ? 0 : Math.ceil(Math.max(request.bytes(), this.window.minBytes / 16))
      // Half of the call must fit, because the share may have shrunk since the running ones began.
      if (queue.bytes > 0 && queue.bytes + bytes / 2 > this.#share(queue)) {
        this.window.markLimiting()
        continue
      }
      queue.waiting.shift()
      if (queue.calls++ > 0) this.#sharedThreads--
      queue.bytes += bytes
      this.#bytes += bytes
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
    this.#bytes -= call.bytes
    if (request.ioClass === 'commit' && request.bytes() > 0)
      this.window.onCommit(nowUs - call.beganUs, this.#commitLoadBytes)
  }

  /** Adapts the window to the calls that have not ended by `nowUs`. Returns the time until the next step. */
  adapt(nowUs: number): number {
    const { window } = this
    let commitAgeUs = 0
    let callAgeUs = 0
    for (const { request, beganUs, bytes } of this.#running) {
      if (bytes > 0) callAgeUs = Math.max(callAgeUs, nowUs - beganUs)
      if (request.ioClass === 'commit' && this.#isCommitUrgent && window.isLoaded(this.#commitLoadBytes))
        commitAgeUs = nowUs - beganUs
    }
    window.adapt(nowUs, { commitAgeUs, callAgeUs })
    // The steps become rare while the disk hangs.
    return Math.ceil(Math.max(window.targetUs / 2, Math.min(callAgeUs / 16, 1_000_000)))
  }

  #queue(ioClass: IoClass): ClassQueue<Request> {
    return this.#list[IO_CLASSES.indexOf(ioClass)] as ClassQueue<Request>
  }

  /** A class gets its part of the window by weight, or what the other classes leave if that is more. */
  #share(own: ClassQueue<Request>): number {
    if (own.weight === 0) return Infinity
    let weights = 0
    for (const queue of this.#list) if (queue === own || queue.calls + queue.waiting.length > 0) weights += queue.weight
    const { bytes } = this.window
    return Math.floor(Math.max((bytes * own.weight) / weights, bytes - (this.#bytes - own.bytes), this.#minShare))
  }
}
