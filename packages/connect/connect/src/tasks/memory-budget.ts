/** Limits the total size of the records held by a worker's tasks. Tasks wait for memory in FIFO order. */
export class MemoryBudget {
  readonly limit: number
  private used = 0
  private readonly waiting: { readonly bytes: number; readonly proceed: () => void }[] = []
  private tasks = 0

  constructor(limit: number) {
    this.limit = limit
  }

  get usedBytes(): number {
    return this.used
  }

  /**
   * How many bytes each task may use for its own buffers. The tasks share half of the budget equally. The other half is
   * reserved for in-flight records.
   */
  get bytesPerTask(): number {
    return Math.floor(this.limit / 2 / Math.max(1, this.tasks))
  }

  /** Registers a task, and returns a function that unregisters it. */
  join(): () => void {
    this.tasks++
    return () => void this.tasks--
  }

  /**
   * Waits until the bytes are available, and reserves them. A request that exceeds the whole budget is granted once no
   * other bytes are reserved, so that a large record cannot wait forever.
   */
  async acquire(bytes: number, signal: AbortSignal): Promise<void> {
    if (this.waiting.length === 0 && this.fits(bytes)) {
      this.used += bytes
      return
    }
    const { promise, resolve } = Promise.withResolvers<void>()
    const waiter = { bytes, proceed: resolve }
    const leave = (): void => {
      const at = this.waiting.indexOf(waiter)
      // Count the bytes as used even after an abort, because the caller always releases them.
      if (at >= 0) {
        this.waiting.splice(at, 1)
        this.used += bytes
      }
      resolve()
    }
    this.waiting.push(waiter)
    signal.addEventListener('abort', leave, { once: true })
    if (signal.aborted) leave()
    await promise
    signal.removeEventListener('abort', leave)
  }

  release(bytes: number): void {
    this.used -= bytes
    for (let next = this.waiting[0]; next !== undefined && this.fits(next.bytes); next = this.waiting[0]) {
      this.waiting.shift()
      this.used += next.bytes
      next.proceed()
    }
  }

  private fits(bytes: number): boolean {
    return this.used === 0 || this.used + bytes <= this.limit / 2
  }
}
