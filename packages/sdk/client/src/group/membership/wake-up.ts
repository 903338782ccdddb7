import { type ClientWorld, sleep } from '../../world.ts'

/** A wait that ends early when something has changed. */
export class WakeUp {
  private readonly world: ClientWorld
  private waiting: AbortController | null = null
  private isPending = false

  constructor(world: ClientWorld) {
    this.world = world
  }

  /** Ends the current wait early. If no wait is in progress, the next wait returns immediately. */
  wake(): void {
    if (this.waiting === null) this.isPending = true
    this.waiting?.abort()
  }

  async wait(ms: number, signal: AbortSignal): Promise<void> {
    if (!this.isPending && !signal.aborted) {
      const waiting = new AbortController()
      this.waiting = waiting
      await sleep(this.world, ms, AbortSignal.any([waiting.signal, signal]))
      this.waiting = null
    }
    this.isPending = false
  }
}
