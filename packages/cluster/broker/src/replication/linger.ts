import type { Clock, Timer, Timers } from '@millrace/base'

/** The longest wait for the acknowledgment of a small frame. */
const SMALL_FRAME_US = 1_000
/** The longest wait for a follower that is busy with a partition's earlier batches. */
const MAX_QUEUEING_US = 20_000
/** The queueing delay is a moving average over about this many acknowledgments. */
const QUEUEING_SAMPLES = 8
/** The baseline follows a link that has become slower within about this many acknowledgments. */
const BASELINE_SAMPLES = 1_024

export type FrameSize = 'small' | 'medium' | 'full'

/**
 * Decides how long new batches wait while a follower has unacknowledged ones. They then share a frame and an fsync,
 * which saves CPU time. Sending them sooner would not help, because the follower must finish its previous write first.
 */
export class Linger {
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #expired: () => void
  #sentUs = 0
  #sentSize: FrameSize = 'full'
  /** The latency of the fastest recent acknowledgment. Distance raises it, and thus causes no waiting. */
  #baselineUs = Infinity
  /** How much longer than the baseline acknowledgments take. */
  #queueingUs = 0
  #timer: Timer | null = null
  #timerEndUs = Infinity

  constructor({ clock, timers }: { readonly clock: Clock; readonly timers: Timers }, expired: () => void) {
    this.#clock = clock
    this.#timers = timers
    this.#expired = expired
  }

  onSent(size: FrameSize): void {
    this.#sentUs = this.#clock.monotonicUs()
    this.#sentSize = size
  }

  /** Returns how much longer than the baseline the acknowledgment took. */
  onAck(tookUs: number): number {
    const delayUs = Math.max(0, tookUs - this.#baselineUs)
    const excessUs = Math.min(delayUs, MAX_QUEUEING_US)
    this.#baselineUs = Math.min(tookUs, this.#baselineUs + excessUs / BASELINE_SAMPLES)
    this.#queueingUs += (excessUs - this.#queueingUs) / QUEUEING_SAMPLES
    return delayUs
  }

  /**
   * Whether new batches should wait, in which case `expired` is called in time. `areAllBusy` means that each of their
   * partitions has an unacknowledged large append. Other partitions never wait for the queue of a busy one.
   */
  shouldWait(areAllBusy: boolean): boolean {
    if (this.#sentSize === 'full') return false
    // The average is doubled, so that the wait usually ends with the acknowledgment.
    const busyUs = areAllBusy ? Math.min(2 * this.#queueingUs, MAX_QUEUEING_US) : 0
    const waitUs = Math.max(this.#sentSize === 'small' ? SMALL_FRAME_US : 0, busyUs)
    const endUs = this.#sentUs + Math.floor(waitUs)
    const leftUs = endUs - this.#clock.monotonicUs()
    if (leftUs <= 0) return false
    if (endUs >= this.#timerEndUs) return true
    this.stop()
    this.#timerEndUs = endUs
    this.#timer = this.#timers.after(leftUs, () => {
      this.stop()
      this.#expired()
    })
    return true
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = null
    this.#timerEndUs = Infinity
  }
}
