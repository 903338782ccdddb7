import { BUDGETS } from '@millrace/base'
import PQueue from 'p-queue'

/** Limits how many tasks that start a query process run concurrently. */
export class QuerySlots {
  private readonly queue = new PQueue()

  /** Runs a task when a slot is free. The signal cancels the wait; a task that has begun must react to it itself. */
  async run<T>(signal: AbortSignal, task: () => Promise<T>): Promise<T> {
    signal.throwIfAborted()
    // The queue frees a slot as soon as its signal is aborted, while the task's process may still hold its memory.
    // So it gets a signal that is aborted only during the wait.
    const waiting = new AbortController()
    const cancel = (): void => waiting.abort(signal.reason)
    signal.addEventListener('abort', cancel, { once: true })
    const begin = (): Promise<T> => {
      signal.removeEventListener('abort', cancel)
      return task()
    }
    this.queue.concurrency = BUDGETS.parallelQueries
    return this.queue.add(begin, { signal: waiting.signal })
  }
}
