import type { Done, Timer, World } from '@millrace/base'

const TICK_US = 250_000
/**
 * The disk is considered stalled if an operation takes this many ticks. The limit must be short, because brokers give
 * up on an unresponsive controller soon after.
 */
const STALL_TICKS = 8
/** A write that completes in fewer ticks than this shows that the disk has recovered. */
const FAST_TICKS = 4
/** An idle, stalled disk is probed with a test write after this many ticks. */
const PROBE_TICKS = 8
/** The extra ticks allowed for a snapshot, which needs several syncs. One more tick is added per MiB. */
const SNAPSHOT_TICKS = 8

export interface DiskWatchHooks {
  /** Whether writes wait for disk space, file handles or memory. */
  isFull(): boolean
  /** Makes a synced write that changes nothing. */
  probe(): void
  changed(stalled: boolean): void
}

/**
 * Detects when the metadata log's disk is hung, very slow or full, and when it recovers. Time is counted in ticks, so
 * that a process pause counts as a single tick.
 */
export class DiskWatch {
  stalled = false
  readonly #world: World
  readonly #path: string
  readonly #hooks: DiskWatchHooks
  /** The operations in progress, each with the tick at which it is overdue. */
  readonly #pending = new Set<{ readonly dueAt: number }>()
  #ticks = 0
  #idleSince = 0
  #timer: Timer | null = null
  #isStopped = false

  constructor(world: World, path: string, hooks: DiskWatchHooks) {
    this.#world = world
    this.#path = path
    this.#hooks = hooks
  }

  /** Wraps the callback of a log write to time it. */
  write(done: Done<void>): Done<void> {
    const beganAt = this.#ticks
    return this.#watch<void>(STALL_TICKS, (error) => {
      const isFast = error === null && this.#ticks - beganAt < FAST_TICKS
      if (this.stalled && isFast && !this.#isOverdue) this.#change(false)
      done(error)
    })
  }

  /**
   * Wraps the callback of a log read to time it. A fast read does not count as recovery, because it may come from a
   * cache.
   */
  read<T>(done: Done<T>): Done<T> {
    return this.#watch(STALL_TICKS, done)
  }

  /** Wraps the callback of a snapshot write to time it. */
  snapshot(bytes: number, done: Done<void>): Done<void> {
    return this.#watch(STALL_TICKS + SNAPSHOT_TICKS + Math.floor(bytes / 2 ** 20), done)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  get #isOverdue(): boolean {
    return this.#hooks.isFull() || [...this.#pending].some(({ dueAt }) => dueAt <= this.#ticks)
  }

  #watch<T>(ticks: number, done: Done<T>): Done<T> {
    const operation = { dueAt: this.#ticks + ticks }
    this.#pending.add(operation)
    this.#keepTicking()
    return (error, value) => {
      this.#pending.delete(operation)
      this.#idleSince = this.#ticks
      done(error, value)
    }
  }

  #keepTicking(): void {
    if (!this.#isStopped) this.#timer ??= this.#world.timers.after(TICK_US, () => this.#tick())
  }

  #tick(): void {
    this.#timer = null
    this.#ticks++
    if (!this.stalled && this.#isOverdue) this.#change(true)
    if (this.stalled && this.#pending.size === 0 && this.#ticks - this.#idleSince >= PROBE_TICKS) this.#hooks.probe()
    if (this.stalled || this.#pending.size > 0) this.#keepTicking()
  }

  #change(stalled: boolean): void {
    if (this.#isStopped) return
    const { log } = this.#world
    const fields = { path: this.#path }
    this.stalled = stalled
    const problem = this.#hooks.isFull()
      ? 'is full, or the process lacks file handles or memory'
      : 'hangs or is very slow'
    if (stalled)
      log.warn(
        fields,
        `the disk of the metadata log ${problem}: this node is the active controller only if no other one can be. Check the disk`,
      )
    else log.info(fields, 'the disk of the metadata log has recovered: this node can be the active controller')
    this.#hooks.changed(stalled)
  }
}
