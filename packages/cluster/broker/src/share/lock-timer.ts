import type { Timer, World } from '@millrace/base'
import type { WriterOwner } from './state-writer.ts'

/** A timer that is this late shows that the process was paused. */
const PAUSE_MS = 250
/**
 * After a process pause, lock expiry waits this long, so that acknowledgements and renewals that were sent in time can
 * still be processed.
 */
const GRACE_MS = 1000

interface LockOwner extends Pick<WriterOwner, 'machine' | 'changed'> {
  /** Applies the current settings, which decide what becomes of a record whose lock expires. */
  refresh(): unknown
}

/** Expires the locks of one share partition, with one timer for all of them. */
export class LockTimer {
  private readonly world: Pick<World, 'clock' | 'timers'>
  private readonly owner: LockOwner
  private timer: Timer | null = null
  private atMs = Infinity

  constructor(world: Pick<World, 'clock' | 'timers'>, owner: LockOwner) {
    this.world = world
    this.owner = owner
  }

  get nowMs(): number {
    return Math.floor(this.world.clock.monotonicUs() / 1000)
  }

  /** Updates the timer. Call it whenever a lock may have been acquired. */
  update(): void {
    const { dueMs } = this.owner.machine
    if (dueMs >= this.atMs) return
    this.cancel()
    this.atMs = dueMs
    this.timer = this.world.timers.after(Math.max(1, dueMs - this.nowMs) * 1000, () => {
      if (this.nowMs - dueMs < PAUSE_MS) this.expire()
      else this.timer = this.world.timers.after(GRACE_MS * 1000, () => this.expire())
    })
  }

  cancel(): void {
    this.timer?.cancel()
  }

  private expire(): void {
    this.owner.refresh()
    this.atMs = Infinity
    this.owner.machine.expire(this.nowMs)
    this.owner.changed()
  }
}
