import { MillraceError } from '@millrace/base'
import type { Task } from '../../task/task.ts'
import type { RunSettings } from '../options.ts'
import type { World } from '../world.ts'

/**
 * Keeps a series of unusually slow asynchronous calls from postponing a commit forever. During a slow call, the task
 * takes more records only if that call began before a cutoff. The cutoff is the time when the commit became due, plus
 * `MAX_ROUNDS` times the duration of the longest call.
 */
const MAX_ROUNDS = 3

export interface CommitWaitDeps {
  readonly world: Pick<World, 'now'>
  readonly settings: Pick<RunSettings, 'closeTimeoutMs' | 'log'>
  readonly ending: AbortSignal
  readonly dropped: AbortSignal
}

/**
 * Delays a commit until all asynchronous calls (`mapAsync`, `predict`) have completed. The task normally takes no new
 * records meanwhile, because they would keep starting new calls.
 *
 * The exception is when one call is unusually slow (a straggler). The commit must wait for that call anyway, so the
 * task uses the time to process more records.
 */
export class CommitWait {
  private readonly deps: CommitWaitDeps
  private readonly task: Pick<Task, 'id' | 'pending'>
  private checkedAt: number
  private answered: { readonly rows: number; readonly at: number; readonly isEnding: boolean }
  private dueAt: number | null = null
  private longestMs = 0

  constructor(deps: CommitWaitDeps, task: Pick<Task, 'id' | 'pending'>) {
    this.deps = deps
    this.task = task
    this.checkedAt = deps.world.now()
    this.answered = { rows: task.pending.count, at: this.checkedAt, isEnding: deps.ending.aborted }
  }

  /** Returns whether the task should take records. `now` is the time on the clock of the task. */
  admitsRecords(now: number): boolean {
    const since = this.task.pending.stragglerSince
    this.dueAt ??= now
    this.longestMs = Math.max(this.longestMs, now - since)
    return since <= this.dueAt + MAX_ROUNDS * this.longestMs && !this.deps.ending.aborted
  }

  /**
   * Checks for stuck asynchronous calls. It normally logs a warning, but throws if the task is stopping and can wait no
   * longer.
   */
  check(): void {
    const { world, settings, ending, dropped } = this.deps
    const { id, pending } = this.task
    const current = { rows: pending.count, at: world.now(), isEnding: ending.aborted }
    const { rows, at, isEnding } = current
    pending.waited(at - this.checkedAt)
    this.checkedAt = at
    if (rows !== this.answered.rows || isEnding !== this.answered.isEnding) this.answered = current
    if (!dropped.aborted && at - this.answered.at < settings.closeTimeoutMs) return
    if (isEnding)
      throw new MillraceError('TIMED_OUT', `${rows} records were in pending calls when the task had to stop`, {
        retriable: true,
        fix: 'They will be reprocessed. Set a `timeout` on `mapAsync` or `predict`.',
      })
    const message = 'the commit is waiting for calls that do not complete: set a timeout for them'
    settings.log.warn({ task: id, rows }, message)
    this.answered = current
  }
}
