import type { TaskHost } from './task-options.ts'

/** With this many rows in asynchronous steps, the task applies backpressure. */
const MAX_ROWS = 1_000

/**
 * How long commits wait for a call that has no timeout of its own. This is far longer than any slow call should take.
 */
const MAX_WAIT_MS = 3_600_000

/** The rows of one task that are in asynchronous steps. */
export class Pending {
  count = 0
  private readonly host: Pick<TaskHost, 'isTurnOver' | 'answered'>
  /** Callbacks that emit results, oldest first. They were deferred because the task had used up its time slice. */
  private readonly results: (() => void)[] = []
  /** The pending timeouts: at most one per running call and per partial batch. */
  private readonly timeouts = new Set<{ readonly time: number; readonly run: () => void }>()
  private readonly waiting: { readonly resolve: () => void; readonly reject: (error: unknown) => void }[] = []
  private readonly drains: (() => void)[] = []
  private readonly limits: (() => boolean)[] = []
  private readonly stragglers: (() => number)[] = []
  /** The calls without a timeout, oldest first. `since` is the value of `waitedMs` when the call began. */
  private readonly watched = new Set<{ readonly since: number; readonly giveUp: (waitedMs: number) => void }>()
  private waitedMs = 0
  private failure: { readonly error: unknown } | null = null

  constructor(host: Pending['host']) {
    this.host = host
  }

  /** Whether there are deferred results for `advance` to emit. */
  get hasResults(): boolean {
    return this.results.length > 0
  }

  /** When the next timeout is due, or Infinity. */
  get next(): number {
    return [...this.timeouts].reduce((next, { time }) => Math.min(next, time), Infinity)
  }

  /** Whether backpressure applies. If so, the task should take no records and fire no timers. */
  get isFull(): boolean {
    return this.count > 0 && (this.count >= MAX_ROWS || this.hasResults || this.limits.some((isFull) => isFull()))
  }

  /** The start time of the oldest straggler (a slow call that leaves other slots idle), or Infinity. */
  get stragglerSince(): number {
    return Math.min(...this.stragglers.map((since) => since()))
  }

  /** Whether `settled` would resolve or reject at once. */
  get isSettled(): boolean {
    return this.count === 0 || this.failure !== null
  }

  reportStraggler(since: () => number): void {
    this.stragglers.push(since)
  }

  limit(isFull: () => boolean): void {
    this.limits.push(isFull)
  }

  begin(): void {
    this.count++
  }

  deliver(emit: () => void): void {
    if (!this.hasResults && this.host.isTurnOver?.() !== true) return emit()
    this.results.push(emit)
    this.host.answered?.()
  }

  end(): void {
    this.count--
    if (this.waiting.length > 0) this.drain()
    if (this.count === 0) for (const { resolve } of this.waiting.splice(0)) resolve()
  }

  /** Records an asynchronous failure, which has no caller to throw to. */
  fail(error: unknown): void {
    this.failure = { error }
    for (const { reject } of this.waiting.splice(0)) reject(error)
  }

  /** Registers a callback that flushes a partial batch when no more rows will arrive. */
  onDrain(run: () => void): void {
    this.drains.push(run)
  }

  /** Resolves when no row is pending. Rejects if the host's `failed` callback threw for one of the rows. */
  settled(): Promise<void> {
    this.drain()
    if (this.failure !== null) return Promise.reject(this.failure.error)
    if (this.count === 0) return Promise.resolve()
    return new Promise((resolve, reject) => {
      this.waiting.push({ resolve, reject })
    })
  }

  /** Flushes partial batches. */
  drain(): void {
    for (const run of this.drains) run()
  }

  at(time: number, run: () => void): () => void {
    const timeout = { time, run }
    this.timeouts.add(timeout)
    return () => void this.timeouts.delete(timeout)
  }

  watch(giveUp: (waitedMs: number) => void): () => void {
    const call = { since: this.waitedMs, giveUp }
    this.watched.add(call)
    return () => void this.watched.delete(call)
  }

  /**
   * Records that a commit has waited another `ms` for pending calls. A call without its own timeout fails once it has
   * kept commits waiting for `MAX_WAIT_MS` in total.
   */
  waited(ms: number): void {
    this.waitedMs += ms
    for (const call of this.watched) {
      if (this.waitedMs - call.since < MAX_WAIT_MS) return
      this.watched.delete(call)
      call.giveUp(MAX_WAIT_MS)
    }
  }

  advance(now: number): void {
    for (const timeout of this.timeouts) if (timeout.time <= now && this.timeouts.delete(timeout)) timeout.run()
    while (this.hasResults) {
      this.results.shift()?.()
      if (this.host.isTurnOver?.() === true) return
    }
  }
}
