/** The size of a step while removals keep up with their pace. Freeing it takes a few milliseconds. */
export const STEP_BYTES = 4 * 2 ** 20
/** The base rate, 64 MB/s. It grows by this much again for each `GROWTH_US` that the removals have been running. */
const BYTES_PER_US = 64
const GROWTH_US = 10_000_000
/** Removals may also free this multiple of the bytes written, so that they keep up with any write rate. */
const WRITTEN_FACTOR = 1.25
/** How long pacing may delay an erasure. */
const ERASURE_US = 60_000_000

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
  readonly #read: () => PaceReading
  /** The readings at the first and the latest step of the current series, or null before its first step has ended. */
  #series: { readonly first: PaceReading; last: PaceReading } | null = null
  #creditBytes = 0
  #isAwaited = false
  #eraseByUs = Infinity

  constructor(read: () => PaceReading) {
    this.#read = read
  }

  /** Whether pacing is off, because something waits for the space or an erasure is overdue. */
  get isUrgent(): boolean {
    return this.#isAwaited || this.#read().nowUs >= this.#eraseByUs
  }

  /** Returns to the base rate for the next series of removals. */
  restart(): void {
    this.#series = null
    this.#creditBytes = 0
    this.#isAwaited = false
  }

  /** Turns pacing off for the current series. */
  hurry(): void {
    this.#isAwaited = true
  }

  /** Turns pacing off after a minute, unless `drained` is called first. */
  eraseSoon(): void {
    this.#eraseByUs = Math.min(this.#eraseByUs, this.#read().nowUs + ERASURE_US)
  }

  /** Call this when no file is left to remove. */
  drained(): void {
    this.#eraseByUs = Infinity
  }

  /** Whether the next step may begin. */
  isDue(): boolean {
    const now = this.#read()
    const series = (this.#series ??= { first: now, last: now })
    const rate = BYTES_PER_US * (1 + (now.nowUs - series.first.nowUs) / GROWTH_US)
    // Elapsed time earns credit for at most one step. Small files use less credit than their removal earns, so without
    // this cap a large file that follows many small ones would be freed at once.
    this.#creditBytes += Math.min(rate * (now.nowUs - series.last.nowUs), Math.max(0, STEP_BYTES - this.#creditBytes))
    this.#creditBytes += WRITTEN_FACTOR * (now.writtenBytes - series.last.writtenBytes)
    series.last = now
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
    // An urgent step frees a whole file, which is far more than it has taken. At most one step of that is charged, so
    // that the next paced removal does not have to wait until the whole file is paid for.
    this.#creditBytes += Math.max(-STEP_BYTES, unusedBytes)
  }
}
