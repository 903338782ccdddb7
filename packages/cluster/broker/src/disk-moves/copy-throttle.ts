import type { World } from '@millrace/base'

const MAX_CHUNK_BYTES = 1 << 20
/** A chunk takes about this long at most, so that a new rate applies soon. */
const CHUNK_SECONDS = 0.1

/** Shares one rate between all copies of a broker. */
export class CopyThrottle {
  private readonly world: World
  private readonly bytesPerSecond: () => number
  /** The time at which the bytes so far are within the rate. */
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

  /** For the last bytes of a copy, for which clients wait. */
  bypass(wantedBytes: number, granted: (bytes: number) => void): void {
    this.world.timers.after(0, () => granted(Math.min(wantedBytes, MAX_CHUNK_BYTES)))
  }
}
