import type { Clock, Logger } from '@millrace/base'

/**
 * Detects that this process was paused, by the operating system or with its host: the monotonic clock advanced by more than half a
 * session timeout between two calls. Other brokers may lead the partitions of this one by now. So nothing is served until the controller
 * has confirmed the broker epoch in an exchange that began after the pause. A node that is a cluster by itself needs no confirmation.
 */
export class PauseDetector {
  private readonly clock: Clock
  private readonly log: Logger
  private readonly limitUs: number
  private readonly onPause: () => void
  /** Whether this node is the only broker and the only controller. Then nothing was decided during its pause. */
  private readonly isAlone: () => boolean
  private lastUs: number
  private unconfirmed = false
  /** How many pauses there were. */
  pauses = 0

  // oxlint-disable-next-line max-params -- a constructor with one caller.
  constructor(
    clock: Clock,
    log: Logger,
    sessionTimeoutMs: number,
    onPause: () => void,
    isAlone = (): boolean => false,
  ) {
    this.isAlone = isAlone
    this.clock = clock
    this.log = log
    this.limitUs = (sessionTimeoutMs * 1000) / 2
    this.onPause = onPause
    this.lastUs = clock.monotonicUs()
  }

  /** False from a pause until the epoch is confirmed. To be called for every produce and fetch, and often enough while there are none. */
  mayServe(): boolean {
    const now = this.clock.monotonicUs()
    const elapsedUs = now - this.lastUs
    this.lastUs = now
    if (elapsedUs > this.limitUs) this.paused(elapsedUs)
    return !this.unconfirmed
  }

  /** The controller confirmed the broker epoch in an exchange that began after the pause. */
  epochConfirmed(): void {
    if (!this.unconfirmed) return
    this.unconfirmed = false
    this.log.info({}, 'broker epoch confirmed after a pause: serving again')
  }

  private paused(pausedUs: number): void {
    this.pauses++
    const pausedMs = Math.round(pausedUs / 1000)
    if (this.isAlone()) return this.log.warn({ pausedMs }, 'this node was paused: serving, because it is the only node')
    if (!this.unconfirmed)
      this.log.warn({ pausedMs }, 'this node was paused: not serving until the controller confirms its broker epoch')
    this.unconfirmed = true
    this.onPause()
  }
}
