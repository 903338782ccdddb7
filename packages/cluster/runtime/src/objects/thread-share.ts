/** Limits how many threads of libuv's pool some calls may block. A call that hangs keeps its thread, even if it was cancelled. */
export class ThreadShare {
  private free: number
  private readonly waiting = new Set<() => void>()

  constructor(threads: number) {
    this.free = threads
  }

  /** Runs `work`, which must use one thread at a time. If `signal` is aborted first, it leaves the queue and never runs. */
  async run<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    signal?.throwIfAborted()
    if (this.free > 0) this.free--
    else await this.turn(signal)
    try {
      return await work()
    } finally {
      const [next] = this.waiting
      if (next === undefined) this.free++
      else next()
    }
  }

  private turn(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        this.waiting.delete(leave)
        signal?.removeEventListener('abort', leave)
        if (signal?.aborted === true) reject(signal.reason)
        else resolve()
      }
      this.waiting.add(leave)
      signal?.addEventListener('abort', leave)
    })
  }
}
