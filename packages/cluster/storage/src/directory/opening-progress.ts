import type { IoError, Timer, World } from '@millrace/base'

const EVERY_US = 1_000_000

/** Logs the progress of the check after a crash once a second, because it may take a while. */
export class OpeningProgress {
  checked = 0
  private readonly world: World
  private readonly path: string
  private readonly logs: number
  private readonly beganUs: number
  private timer: Timer | null = null

  constructor(world: World, path: string, logs: number) {
    this.world = world
    this.path = path
    this.logs = logs
    this.beganUs = world.clock.monotonicUs()
  }

  begin(): void {
    const { world, path, logs } = this
    world.log.info({ path, logs }, `the last shutdown was not clean: checking ${logs} logs`)
    this.wait()
  }

  /** Logs nothing where `begin` was not called. */
  end(failed: IoError | null): void {
    if (this.timer === null) return
    this.timer.cancel()
    const { world, path, logs } = this
    const ms = Math.round((world.clock.monotonicUs() - this.beganUs) / 1000)
    if (failed === null) world.log.info({ path, logs, ms }, `all logs checked in ${(ms / 1000).toFixed(1)} s`)
  }

  private wait(): void {
    this.timer = this.world.timers.after(EVERY_US, () => {
      const { path, logs, checked } = this
      this.world.log.info({ path, checked, logs }, `${checked} of ${logs} logs checked`)
      this.wait()
    })
  }
}
