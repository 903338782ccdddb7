import { LIMITS } from '@millrace/base'

/**
 * Other I/O may delay a commit (a journal write) by this much, or by 1.5 times the baseline commit latency if that is
 * more.
 */
const ALLOWED_DELAY_US = 4000
/**
 * Calls other than commits may take this multiple of the target latency, because a sync is several disk requests in a
 * row.
 */
const SLOW_CALL_FACTOR = 4
/** After a slow call, the window does not grow for this multiple of the call's duration. */
const HOLD_FACTOR = 4
const GROWTH = 1.01
const SHRINKAGE = 0.75
/** The baseline commit latency (the floor) is a moving average over about this many commits. */
const FLOOR_SAMPLES = 16

/** A snapshot of the disk calls in flight. */
export interface IoLoad {
  /** The age of the running commit if the disk is loaded, or 0. */
  readonly commitAgeUs: number
  /** The age of the oldest call that transfers data, or 0. */
  readonly callAgeUs: number
}

/**
 * The limit on a disk's bytes in flight. Like a congestion window, it shrinks while a commit is overdue, and grows
 * while it holds work back. It does no I/O and has no clock.
 */
export class IoWindow {
  readonly minBytes = LIMITS.ioWindowBytes
  readonly maxBytes = LIMITS.ioWindowBytes * 64
  #bytes = LIMITS.ioWindowBytes
  /** The baseline commit latency, which a smaller window would not reduce. */
  #floorUs = 0
  #floorSamples = 0
  #isLimiting = false
  #nextShrinkUs = -Infinity
  #nextGrowthUs = -Infinity

  get bytes(): number {
    return this.#bytes
  }

  /** The target latency for commits. A commit that takes longer is overdue. */
  get targetUs(): number {
    return this.#floorUs + Math.max(ALLOWED_DELAY_US, 1.5 * this.#floorUs)
  }

  /** Whether work has waited for the window, or was cut to fit it, since the last `adapt`. */
  get isLimiting(): boolean {
    return this.#isLimiting
  }

  markLimiting(): void {
    this.#isLimiting = true
  }

  /** Whether this many bytes in flight can be the reason for a slow commit. */
  isLoaded(bytes: number): boolean {
    return bytes >= this.minBytes / 4
  }

  /**
   * Updates the baseline latency from a commit that ran with `loadBytes` in flight. A single outlier raises it only a
   * little.
   */
  onCommit(tookUs: number, loadBytes: number): void {
    // The window counts as minimal only if the load is small too. Calls sized for a larger window may still be in
    // flight, and their delay must not raise the baseline latency.
    const isMinimal = this.#bytes === this.minBytes && loadBytes <= 1.5 * this.minBytes
    const isDisturbed = tookUs >= this.#floorUs && this.isLoaded(loadBytes)
    if (isDisturbed && !isMinimal) return
    // If commits are slow even at the smallest window, move the baseline toward half their latency. That raises the
    // target enough that they no longer count as overdue.
    const sampleUs = isDisturbed ? Math.max(this.#floorUs, tookUs / 2) : tookUs
    const samples = Math.min(++this.#floorSamples, FLOOR_SAMPLES)
    this.#floorUs += (Math.min(sampleUs, this.targetUs) - this.#floorUs) / samples
  }

  /**
   * Adjusts the window by one step. Call it about twice per `targetUs` while the disk is loaded or the window holds
   * work back.
   */
  adapt(nowUs: number, { commitAgeUs, callAgeUs }: IoLoad): void {
    const { targetUs } = this
    // Pause growth after a slow call. Otherwise the window would grow without bound when commits are rare.
    if (callAgeUs > SLOW_CALL_FACTOR * targetUs)
      this.#nextGrowthUs = nowUs + HOLD_FACTOR * Math.min(callAgeUs, 2 * SLOW_CALL_FACTOR * targetUs)
    if (nowUs >= this.#nextShrinkUs) {
      if (commitAgeUs > targetUs) {
        this.#bytes = Math.max(this.minBytes, this.#bytes * SHRINKAGE)
        this.#nextShrinkUs = nowUs + targetUs
      } else if (this.#isLimiting && nowUs >= this.#nextGrowthUs)
        this.#bytes = Math.min(this.maxBytes, this.#bytes * GROWTH)
    }
    this.#isLimiting = false
  }
}
