import { exponentialBackoff, type Timer, type World } from '@millrace/base'

const BACKOFF_MS = { first: 1_000, max: 30_000 }
/** A process that has run for longer than this counts as healthy, and its earlier failures are forgotten. */
const STABLE_US = 60_000_000

/** Starts a child process, and starts it again after each failure, with a backoff that doubles from 1 to 30 seconds. */
export class Restarter {
  private readonly world: Pick<World, 'clock' | 'timers'>
  private readonly spawn: () => void
  private readonly immediateRestarts: number
  private failures = 0
  private startedUs = 0
  private timer: Timer | null = null

  /** The first `immediateRestarts` consecutive failures have no backoff. */
  constructor(world: Pick<World, 'clock' | 'timers'>, spawn: () => void, immediateRestarts = 0) {
    this.world = world
    this.spawn = spawn
    this.immediateRestarts = immediateRestarts
  }

  get isWaiting(): boolean {
    return this.timer !== null
  }

  start(): void {
    this.cancel()
    this.startedUs = this.world.clock.monotonicUs()
    this.spawn()
  }

  /** Schedules the next start, because the process has failed. Returns the backoff in milliseconds. */
  restart(): number {
    if (this.world.clock.monotonicUs() - this.startedUs > STABLE_US) this.failures = 0
    const delayed = this.failures++ - this.immediateRestarts
    const backoffMs = delayed < 0 ? 0 : exponentialBackoff(BACKOFF_MS, delayed)
    this.timer = this.world.timers.after(backoffMs * 1000, () => this.start())
    return backoffMs
  }

  cancel(): void {
    this.timer?.cancel()
    this.timer = null
  }
}
