import type { World } from '@millrace/base'

const MAX_CHUNK_BYTES = 1 << 20
/** Chunks are sized to take about this long at most, so that a rate change takes effect quickly. */
const CHUNK_SECONDS = 0.1

/** Applies one rate limit to all of a broker's disk-to-disk copies. */
export class CopyThrottle {
  private readonly world: World
  private readonly bytesPerSecond: () => number
  /** The earliest time at which the rate limit allows more bytes. */
  private freeUs = 0

  constructor(world: World, bytesPerSecond: () => number) {
    this.world = world
    this.bytesPerSecond = bytesPerSecond
  }

  private get rate(): number {
    return Math.max(1, this.bytesPerSecond())
  }

  acquire(wantedBytes: number, granted: (bytes: number) => void): void {
    const { clock, timers } = this.world
    const bytes = Math.min(wantedBytes, MAX_CHUNK_BYTES, Math.ceil(this.rate * CHUNK_SECONDS))
    const nowUs = clock.monotonicUs()
    const waitUs = Math.max(0, this.freeUs - nowUs)
    this.freeUs = nowUs + waitUs + (bytes / this.rate) * 1e6
    timers.after(Math.floor(waitUs), () => granted(bytes))
  }

  /** Grants bytes without throttling. Used for the final pass of a copy, during which clients are blocked. */
  bypass(wantedBytes: number, granted: (bytes: number) => void): void {
    this.world.timers.after(0, () => granted(Math.min(wantedBytes, MAX_CHUNK_BYTES)))
  }
}
