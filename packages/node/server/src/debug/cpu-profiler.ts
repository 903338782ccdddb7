import type { Session } from 'node:inspector/promises'
import { errorMessage, MillraceError, type Timer, type Timers } from '@millrace/base'

const SAMPLING_INTERVAL_US = 5_000
/** A finished profile is kept for this long, so that every client that waits for it can fetch it. */
const KEPT_US = 30_000_000

/**
 * A sampling CPU profiler for the node's thread. It opens no inspector port, and stops by itself if the client that
 * requested the profile goes away.
 */
export class CpuProfiler {
  private readonly timers: Timers
  private session: Session | null = null
  private timer: Timer | null = null
  private finished: Promise<object> | null = null

  constructor(timers: Timers) {
    this.timers = timers
  }

  /** Starts a profile. If one is running, the caller shares it. */
  async start(durationMs: number): Promise<void> {
    if (this.session !== null) return
    this.stop()
    try {
      const session = (this.session = new (process.getBuiltinModule('node:inspector/promises').Session)())
      session.connect()
      await session.post('Profiler.enable')
      await session.post('Profiler.setSamplingInterval', { interval: SAMPLING_INTERVAL_US })
      await session.post('Profiler.start')
      this.timer = this.timers.after(durationMs * 1000, () => this.finish(session))
    } catch (error) {
      this.stop()
      throw new MillraceError('REQUEST_REFUSED', `the profiler of Node.js is not available: ${errorMessage(error)}`)
    }
  }

  /**
   * Resolves with the profile in the format of `.cpuprofile` files, or with null while the profiler is still running.
   */
  async profile(): Promise<object | null> {
    if (this.session !== null || this.finished !== null) return this.finished
    throw new MillraceError('REQUEST_REFUSED', 'the profile has expired, or the node has restarted; take another one')
  }

  /** Discards the running or finished profile. */
  stop(): void {
    this.timer?.cancel()
    this.session?.disconnect()
    this.session = this.timer = this.finished = null
  }

  private finish(session: Session): void {
    this.session = null
    this.finished = session.post('Profiler.stop').then(({ profile }) => profile)
    // An error is ignored here, because the client that fetches the profile receives it.
    void this.finished.catch(() => {}).then(() => session.disconnect())
    this.timer = this.timers.after(KEPT_US, () => this.stop())
  }
}
