import { LIMITS } from '@millrace/base'

/** Other I/O may delay a commit by this much, or by one and a half times the floor if that is more. */
const ALLOWED_DELAY_US = 4000
/** A sync is several requests in a row, so calls other than commits may take this many times as long. */
const SLOW_CALL_FACTOR = 4
/** After such a slow call the window does not grow for this many times the call's duration. */
const HOLD_FACTOR = 4
const GROWTH = 1.01
const SHRINKAGE = 0.75
/** The floor is a moving average over about this many commits. */
const FLOOR_SAMPLES = 16

/** What is in flight at one moment. */
export interface IoLoad {
  /** The age of the running commit if the disk is loaded, or 0. */
  readonly commitAgeUs: number
  /** The age of the oldest call that transfers data, or 0. */
  readonly callAgeUs: number
}

/**
 * The bytes that a disk may have in flight. It adapts like a congestion window: it shrinks while a commit is overdue,
 * and grows while it limits some work. It does no I/O and has no clock.
 */
export class IoWindow {
  readonly minBytes = LIMITS.ioWindowBytes
  readonly maxBytes = LIMITS.ioWindowBytes * 64
  #bytes = LIMITS.ioWindowBytes
  /** The usual latency of a commit that a smaller window would not make faster. */
  #floorUs = 0
  #floorSamples = 0
  #isLimiting = false
  #nextShrinkUs = -Infinity
  #nextGrowthUs = -Infinity

  get bytes(): number {
    return this.#bytes
  }

  /** A commit is overdue after this time. */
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

  /** Learns the floor from a commit that ran with `loadBytes` in flight. A single outlier raises it only a little. */
  onCommit(tookUs: number, loadBytes: number): void {
    // Pieces that were cut for a larger window may still be in flight, and their delay is not part of the floor.
    const isMinimal = this.#bytes === this.minBytes && loadBytes <= 1.5 * this.minBytes
    const isDisturbed = tookUs >= this.#floorUs && this.isLoaded(loadBytes)
    if (isDisturbed && !isMinimal) return
    // Half of a latency that the smallest window cannot prevent is enough to raise the target above it.
    const sampleUs = isDisturbed ? Math.max(this.#floorUs, tookUs / 2) : tookUs
    const samples = Math.min(++this.#floorSamples, FLOOR_SAMPLES)
    this.#floorUs += (Math.min(sampleUs, this.targetUs) - this.#floorUs) / samples
  }

  /** Makes one step. Call it about twice per `targetUs` while the disk is loaded or the window is limiting. */
  adapt(nowUs: number, { commitAgeUs, callAgeUs }: IoLoad): void {
    const { targetUs } = this
    // Without this, the window would grow without bounds between two rare commits.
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
