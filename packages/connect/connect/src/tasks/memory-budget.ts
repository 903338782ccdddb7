/** Limits the bytes of the records that all tasks of a worker hold. Tasks that need more wait in the order in which they asked. */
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

  /** The share of each task, for its own buffers. Half of the memory is for in-flight records. */
  get bytesPerTask(): number {
    return Math.floor(this.limit / 2 / Math.max(1, this.tasks))
  }

  /** Counts a task until the returned function is called. */
  join(): () => void {
    this.tasks++
    return () => void this.tasks--
  }

  /** Resolves when the bytes are free. More than the whole budget is given when nothing else is held, so that a large record can pass. */
  async acquire(bytes: number, signal: AbortSignal): Promise<void> {
    if (this.waiting.length === 0 && this.fits(bytes)) {
      this.used += bytes
      return
    }
    const { promise, resolve } = Promise.withResolvers<void>()
    const waiter = { bytes, proceed: resolve }
    const leave = (): void => {
      const at = this.waiting.indexOf(waiter)
      // The caller releases the bytes in any case, so they are counted as used.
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
