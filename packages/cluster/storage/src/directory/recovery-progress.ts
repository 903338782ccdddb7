import type { IoError, Timer, World } from '@millrace/base'

const LOG_INTERVAL_US = 1_000_000

/** Logs the progress of crash recovery once a second, because it may take a while. */
export class RecoveryProgress {
  private checked = 0
  private readonly world: World
  private readonly path: string
  private readonly logs: number
  private readonly startedUs: number
  private timer: Timer | null = null

  constructor(world: World, path: string, logs: number) {
    this.world = world
    this.path = path
    this.logs = logs
    this.startedUs = world.clock.monotonicUs()
  }

  begin(): void {
    const { world, path, logs } = this
    world.log.info({ path, logs }, `the last shutdown was not clean: checking ${logs} logs`)
    this.scheduleReport()
  }

  onChecked(): void {
    this.checked++
  }

  /** Ends the progress reports. Does nothing if `begin` was never called. */
  end(failed: IoError | null): void {
    if (this.timer === null) return
    this.timer.cancel()
    const { world, path, logs } = this
    const ms = Math.round((world.clock.monotonicUs() - this.startedUs) / 1000)
    if (failed === null) world.log.info({ path, logs, ms }, `all logs checked in ${(ms / 1000).toFixed(1)} s`)
  }

  private scheduleReport(): void {
    this.timer = this.world.timers.after(LOG_INTERVAL_US, () => {
      const { path, logs, checked } = this
      this.world.log.info({ path, checked, logs }, `${checked} of ${logs} logs checked`)
      this.scheduleReport()
    })
  }
}
