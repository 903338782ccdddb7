import type { IoError, Timer, World } from '@millrace/base'

/** A shortage is over when no call has failed for this long. */
const QUIET_US = 5_000_000

const REASONS: Readonly<Partial<Record<IoError['code'], string>>> = {
  EBUSY: 'files are in use by another process: exclude the directory from virus scans and backups',
  EMFILE:
    'the system is out of file descriptors: raise LimitNOFILE or "ulimit -n", and fs.file-max if the whole machine has none left',
}
const MEMORY = 'the system is out of memory: free memory, or give the node more'

/**
 * Logs the start and end of a period in which work is blocked by a lack of file descriptors or memory, or by busy
 * files. `DiskSpace` does the same for a full disk.
 */
export class ShortageReporter {
  private readonly world: World
  private readonly path: string
  private timer: Timer | null = null
  private startedUs = 0
  private isReported = false

  constructor(world: World, path: string) {
    this.world = world
    this.path = path
  }

  /** How long the current shortage has lasted; 0 if there is none. */
  get durationUs(): number {
    return this.timer === null ? 0 : this.world.clock.monotonicUs() - this.startedUs
  }

  /** Call this after each call that failed for lack of a resource. */
  record(error: IoError): void {
    const { world, path } = this
    if (this.timer === null) this.startedUs = world.clock.monotonicUs()
    // Report EBUSY only if it persists. On Windows, every deleted log's directory is briefly busy until its files are
    // closed.
    if (!this.isReported && (error.code !== 'EBUSY' || this.durationUs > 2 * QUIET_US)) {
      this.isReported = true
      const event = `writes to ${path} are blocked and retried every second, because ${REASONS[error.code] ?? MEMORY}`
      world.log.error({ path, reason: error.message }, event)
    }
    this.timer?.cancel()
    this.timer = world.timers.after(QUIET_US, () => {
      this.timer = null
      if (this.isReported) world.log.info({ path }, `writes to ${path} succeed again`)
      this.isReported = false
    })
  }

  /** Logs that the disk has stalled, or with null that it responds again. */
  reportStall(stall: { readonly file: string; readonly timeoutMs: number | undefined } | null): void {
    const { world, path } = this
    if (stall === null)
      return world.log.info({ path }, `log directory ${path} is no longer stalled: its disk responds again`)
    world.log.error(
      { path, file: stall.file },
      `log directory ${path} is stalled: its disk has not responded for more than ${stall.timeoutMs} ms (broker.session.timeout.ms); check the disk and its mount`,
    )
  }

  end(): void {
    this.timer?.cancel()
  }
}
