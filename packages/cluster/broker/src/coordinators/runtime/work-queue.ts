import { LIMITS, type Timers } from '@millrace/base'

/**
 * Spreads work over many turns of the event loop, so that clients are served in between. All loading shards of a
 * coordinator share one queue.
 */
export class WorkQueue {
  private readonly timers: Timers
  private queue: (() => number)[] = []
  private isScheduled = false

  constructor(timers: Timers) {
    this.timers = timers
  }

  /** Runs `work` in a later event loop turn. `work` returns the number of bytes that it processed. */
  add(work: () => number): void {
    this.queue.push(work)
    this.schedule()
  }

  private schedule(): void {
    if (this.isScheduled) return
    this.isScheduled = true
    this.timers.after(0, this.run)
  }

  private readonly run = (): void => {
    this.isScheduled = false
    const { queue } = this
    this.queue = []
    let at = 0
    for (let bytes = 0; at < queue.length && bytes < LIMITS.coordinatorTurnBytes; at++)
      bytes += (queue[at] as () => number)()
    // Leftover work goes ahead of any work added during this turn.
    if (at < queue.length) this.queue = [...queue.slice(at), ...this.queue]
    if (this.queue.length > 0) this.schedule()
  }
}

/** Runs asynchronous jobs one after another. Each job must call `end` once. */
export class SerialJobs {
  private readonly jobs: ((end: () => void) => void)[] = []

  add(job: (end: () => void) => void): void {
    if (this.jobs.push(job) === 1) job(this.next)
  }

  private readonly next = (): void => {
    this.jobs.shift()
    this.jobs[0]?.(this.next)
  }
}
