/** Limits how many tasks run concurrently. Tasks beyond the limit wait in FIFO order. */
export class Semaphore {
  private readonly max: () => number
  private readonly waiting = new Set<() => void>()
  private running = 0

  constructor(max: () => number) {
    this.max = max
  }

  /** Runs the task once a slot is free. Rejects with the signal's reason if it is aborted while waiting. */
  async run<T>(signal: AbortSignal, task: () => Promise<T>): Promise<T> {
    signal.throwIfAborted()
    if (this.running < this.max()) this.running++
    else await this.acquire(signal)
    try {
      return await task()
    } finally {
      const [next] = this.waiting
      if (next === undefined) this.running--
      else next()
    }
  }

  private acquire(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        this.waiting.delete(begin)
        reject(signal.reason as Error)
      }
      const begin = (): void => {
        this.waiting.delete(begin)
        signal.removeEventListener('abort', leave)
        resolve()
      }
      this.waiting.add(begin)
      signal.addEventListener('abort', leave, { once: true })
    })
  }
}
