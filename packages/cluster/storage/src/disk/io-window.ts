import { LIMITS } from '@millrace/base'

/**
 * The extra latency that other I/O may add to a commit (a journal write). On a slow disk, the allowance grows to 1.5
 * times the baseline commit latency.
 */
const ALLOWED_DELAY_US = 4000
/**
 * A call other than a journal write counts as slow once it takes this multiple of the target latency. It gets more time
 * because a sync consists of several consecutive disk requests.
 */
const SLOW_CALL_FACTOR = 4
/** After a slow call, the window does not grow for this multiple of the call's duration. */
const HOLD_FACTOR = 4
const GROWTH = 1.01
const SHRINKAGE = 0.75
/** The baseline commit latency (the floor) is a moving average over about this many commits. */
const FLOOR_SAMPLES = 16
/** The duration of a probe of the floor, and the least time between two probes, as multiples of the target latency. */
const PROBE = { duration: 3, interval: 100 }
/** Each byte that the page cache serves raises the limit on cached reads by this much. */
const CACHED_GROWTH = 1 / 64
/** After this long without a read, the limit on reads starts over, like TCP's window on an idle connection. */
const READ_IDLE_US = 1_000_000

/** A snapshot of the disk calls in flight. */
export interface IoLoad {
  /**
   * How long the current journal write has been running. It is 0 if no urgent journal write is running, or if too few
   * bytes are in flight to delay it.
   */
  readonly commitAgeUs: number
  /** The age of the oldest call that transfers data, or 0. */
  readonly callAgeUs: number
}

/**
 * The limit on a disk's bytes in flight, similar to a TCP congestion window. The window shrinks while a journal write
 * exceeds the target latency, and grows while work is waiting for room. This class does no I/O and has no clock.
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
  #probeEndUs: number | null = null
  #nextProbeUs = -Infinity
  #readBytes = LIMITS.ioWindowBytes
  #lastReadUs = -Infinity
  #cachedBytes = LIMITS.ioWindowBytes

  get bytes(): number {
    return this.#probeEndUs === null ? this.#bytes : this.minBytes / 4
  }

  /**
   * The most that consumers, or copies, may have in flight. A replay fills any limit at once, so it must not inherit a
   * window that grew under other work.
   */
  get readBytes(): number {
    return Math.floor(this.#readBytes)
  }

  /**
   * The limit on the bytes in flight of reads that are expected to hit the page cache. It bounds what wrong predictions
   * send to the disk.
   */
  get cachedBytes(): number {
    return Math.floor(Math.max(this.#cachedBytes, this.#readBytes))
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

  /** Call this whenever a read is about to begin or has to wait. */
  markReading(nowUs: number): void {
    if (!this.#isReading(nowUs)) this.#readBytes = this.minBytes
    this.#lastReadUs = nowUs
  }

  onCachedRead(tookUs: number, bytes: number): void {
    this.#cachedBytes =
      tookUs > this.targetUs ? this.minBytes : Math.min(this.maxBytes, this.#cachedBytes + bytes * CACHED_GROWTH)
  }

  /**
   * Updates the baseline latency from a commit that ran with `loadBytes` in flight. A single outlier raises it only a
   * little.
   */
  onCommit(tookUs: number, loadBytes: number, nowUs: number): void {
    if (this.#probeEndUs !== null && tookUs < this.#floorUs) this.#floorUs = (this.#floorUs + tookUs) / 2
    // Check the actual load as well as the window size. Just after the window shrinks to its minimum, larger calls may
    // still be in flight, and the delay that they cause must not raise the baseline latency.
    const isMinimal = this.#bytes === this.minBytes && loadBytes <= 1.5 * this.minBytes
    const isDisturbed = tookUs >= this.#floorUs && this.isLoaded(loadBytes)
    if (isDisturbed && !isMinimal) return
    // If journal writes are slow even at the smallest window, move the baseline toward half their latency. The target
    // latency is at least 2.5 times the baseline, so such writes then no longer count as overdue.
    const sampleUs = isDisturbed ? Math.max(this.#floorUs, tookUs / 2) : tookUs
    const samples = Math.min(++this.#floorSamples, FLOOR_SAMPLES)
    // Between its reads, a replay delays commits by keeping the process busy, so such samples count much less.
    const isSuspect = !isDisturbed && tookUs > this.#floorUs && samples === FLOOR_SAMPLES && this.#isReading(nowUs)
    this.#floorUs += (Math.min(sampleUs, this.targetUs) - this.#floorUs) / (isSuspect ? 8 * samples : samples)
  }

  /**
   * Adjusts the window by one step. Call it about twice per `targetUs` while the disk is loaded or the window holds
   * work back.
   */
  adapt(nowUs: number, { commitAgeUs, callAgeUs }: IoLoad): void {
    const { targetUs } = this
    // Pause the window's growth after any slow call. Only slow journal writes shrink the window, so it would otherwise
    // keep growing when journal writes are rare.
    if (callAgeUs > SLOW_CALL_FACTOR * targetUs)
      this.#nextGrowthUs = nowUs + HOLD_FACTOR * Math.min(callAgeUs, 2 * SLOW_CALL_FACTOR * targetUs)
    if (this.#probeEndUs !== null && nowUs >= this.#probeEndUs) this.#probeEndUs = null
    if (nowUs >= this.#nextShrinkUs) {
      if (commitAgeUs > targetUs) {
        this.#bytes = Math.max(this.minBytes, this.#bytes * SHRINKAGE)
        this.#readBytes = Math.max(this.minBytes, this.#readBytes * SHRINKAGE)
        this.#nextShrinkUs = nowUs + targetUs
        this.#probeFloor(nowUs)
      } else if (this.#isLimiting && nowUs >= this.#nextGrowthUs) {
        this.#bytes = Math.min(this.maxBytes, this.#bytes * GROWTH)
        if (nowUs - this.#lastReadUs < 2 * targetUs) this.#readBytes = Math.min(this.#bytes, this.#readBytes * GROWTH)
      }
    }
    this.#isLimiting = false
  }

  #isReading(nowUs: number): boolean {
    return nowUs - this.#lastReadUs < READ_IDLE_US
  }

  /**
   * Briefly drains the disk's queue if the floor is high, like BBR's ProbeRTT. A floor that rose while the disk was
   * slow would otherwise never fall under load, because the window itself keeps every commit slower than the floor.
   */
  #probeFloor(nowUs: number): void {
    if (nowUs < this.#nextProbeUs || this.#floorUs < ALLOWED_DELAY_US) return
    this.#probeEndUs = nowUs + PROBE.duration * this.targetUs
    this.#nextProbeUs = nowUs + PROBE.interval * this.targetUs
  }
}
