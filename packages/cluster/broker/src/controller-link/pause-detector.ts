import { type Clock, HEALTH, type Logger } from '@millrace/base'

/**
 * Detects pauses of the process or its host. A pause is a gap of more than half a session timeout between two calls to
 * `mayServe`, measured on the monotonic clock.
 *
 * After a pause, our partitions may have new leaders. The broker therefore stops serving until the controller confirms
 * the broker epoch, in response to a message sent after the pause. A single-node cluster needs no confirmation.
 */
export class PauseDetector {
  private readonly clock: Clock
  private readonly log: Logger
  private readonly limitUs: number
  private readonly onPause: () => void
  /**
   * Whether this node is the only broker and the only controller, in which case nothing can change while it is paused.
   */
  private readonly isAlone: () => boolean
  private lastUs: number
  private unconfirmed = false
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
    this.limitUs = sessionTimeoutMs * 1000 * HEALTH.pauseSessions
    this.onPause = onPause
    this.lastUs = clock.monotonicUs()
  }

  /**
   * Returns false after a pause, until the broker epoch is confirmed. Call it for every produce and fetch, and
   * periodically when idle.
   */
  mayServe(): boolean {
    const now = this.clock.monotonicUs()
    const elapsedUs = now - this.lastUs
    this.lastUs = now
    if (elapsedUs > this.limitUs) this.paused(elapsedUs)
    return !this.unconfirmed
  }

  /** Called when the controller confirms the broker epoch in response to a message sent after the pause. */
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
