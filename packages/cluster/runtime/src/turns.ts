import { setImmediate as scheduleImmediate } from 'node:timers'

/** Schedules the callbacks of the in-memory disk and Raft store. */
export interface Turns {
  later(task: () => void): void
}

/**
 * Runs callbacks in order in a later event loop turn. In-memory implementations use it to report their results
 * asynchronously.
 */
export class DeferredTurns implements Turns {
  private queue: (() => void)[] = []

  /** Runs `task` in a later turn, never inside this call. */
  later(task: () => void): void {
    this.queue.push(task)
    if (this.queue.length === 1) scheduleImmediate(this.drain)
  }

  private readonly drain = (): void => {
    const batch = this.queue
    this.queue = []
    let at = 0
    try {
      while (at < batch.length) (batch[at++] as () => void)()
    } finally {
      if (at < batch.length) {
        if (this.queue.length === 0) scheduleImmediate(this.drain)
        this.queue = batch.slice(at).concat(this.queue)
      }
    }
  }
}
