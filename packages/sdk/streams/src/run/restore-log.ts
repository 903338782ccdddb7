import type { Logger } from '@millrace/base'

const INTERVAL_MS = 10_000

/** Logs the completion of a restore, and its progress if it takes long. */
export class RestoreLog {
  private readonly log: Logger
  private readonly task: string
  private readonly unit: 'records' | 'bytes'
  private readonly beganAt = performance.now()
  private loggedAt = this.beganAt
  private all = 0

  constructor(log: Logger, { task, unit }: { readonly task: string; readonly unit: 'records' | 'bytes' }) {
    this.log = log
    this.task = task
    this.unit = unit
  }

  /** Reports how much is left to read. */
  left(left: number): void {
    this.all = Math.max(this.all, left)
    const { task, unit, all } = this
    const now = performance.now()
    const seconds = Math.round((now - this.beganAt) / 1000)
    if (left === 0 && all > 0) {
      this.all = 0
      return this.log.info({ task, [unit]: all, seconds }, 'state restored')
    }
    if (now - this.loggedAt < INTERVAL_MS) return
    this.loggedAt = now
    const secondsLeft = left === all ? null : Math.round((seconds / (all - left)) * left)
    this.log.info({ task, [unit]: all, left, seconds, secondsLeft }, 'state is being restored')
  }
}
