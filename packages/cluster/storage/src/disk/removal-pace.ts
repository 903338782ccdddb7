/** The size of a step while removals keep up with their pace. Freeing it takes a few milliseconds. */
export const STEP_BYTES = 4 * 2 ** 20
/** The base rate, 64 MB/s. It grows by this much again for each `GROWTH_US` that the removals have been running. */
const BYTES_PER_US = 64
const GROWTH_US = 10_000_000
/** Removals may also free this multiple of the bytes written, so that they keep up with any write rate. */
const WRITTEN_FACTOR = 1.25

/** A reading of the clock, and of a counter of the bytes that were written to the disk. */
export interface PaceReading {
  readonly nowUs: number
  readonly writtenBytes: number
}

/**
 * Decides how many bytes a series of removals may free. Freeing a whole segment occupies the file system for hundreds
 * of milliseconds, in which producers wait for their syncs.
 */
export class RemovalPace {
  readonly #beganUs: number
  #last: PaceReading
  #creditBytes = 0

  constructor(start: PaceReading) {
    this.#beganUs = start.nowUs
    this.#last = start
  }

  /** Whether the next step may begin. */
  isDue(now: PaceReading): boolean {
    const rate = BYTES_PER_US * (1 + (now.nowUs - this.#beganUs) / GROWTH_US)
    // Time saves up only one step, or a large file after many small ones would be freed at once.
    this.#creditBytes += Math.min(rate * (now.nowUs - this.#last.nowUs), Math.max(0, STEP_BYTES - this.#creditBytes))
    this.#creditBytes += WRITTEN_FACTOR * (now.writtenBytes - this.#last.writtenBytes)
    this.#last = now
    return this.#creditBytes >= 0
  }

  /** Returns the size of a step that is due. Steps grow if small ones cannot keep up with the writes. */
  take(): number {
    const bytes = Math.max(STEP_BYTES, Math.floor(this.#creditBytes))
    this.#creditBytes -= bytes
    return bytes
  }

  /** Corrects the credit by what a step has taken but not freed. */
  settle(unusedBytes: number): void {
    this.#creditBytes += unusedBytes
  }
}
