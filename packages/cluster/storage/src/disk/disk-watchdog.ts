import { type Done, IoError, type Timer, type World } from '@millrace/base'

const TICKS_PER_TIMEOUT = 18
/** The max calls in flight per directory, by kind. On a hung disk each of them blocks a thread. */
const MAX_IN_FLIGHT = { urgent: Number.POSITIVE_INFINITY, awaited: 6, closing: 6, background: 3 }
/** Background calls may take this many timeouts while the disk completes other calls. */
const BACKGROUND_TIMEOUTS = 10
/** A sync may take one more timeout for each this many bytes that it has to write. */
const BYTES_PER_TIMEOUT = 32 * 1024 * 1024
/** Startup and shutdown abandon a directory that has stalled for one more timeout, and at least for this long. */
const MIN_STALL_TIMEOUT_US = 8_000_000

/** A call to the disk. */
export interface DiskCall<T> {
  /**
   * Clients wait for `awaited` calls. `urgent` ones are never queued, so their callers must limit them. Files are closed without waiting for
   * the result, so on a slow disk `closing` calls pile up, and must not hold up the others.
   */
  readonly kind: keyof typeof MAX_IN_FLIGHT
  readonly path: string
  /** The bytes that a sync has to write. */
  readonly bytes?: number
  /** A call that consists of many small ones reports each of them with `progressed`, and is overdue only if they stop. */
  run(done: Done<T>, progressed: () => void): void
}

export interface DiskWatchdogOptions {
  readonly world: World
  readonly path: string
  readonly timeoutMs: number
  /** Called in a later turn when `stalled` has changed. */
  readonly changed: () => void
  /** Called at each tick of a stall that has lasted longer than startup or shutdown will wait. */
  readonly timedOut: (error: IoError) => void
}

interface PendingCall {
  readonly call: DiskCall<unknown>
  done: Done<unknown>
  beganTick: number
}

/**
 * Runs the calls to the disk of one directory, limits how many are in flight, and notices when they hang. The disk is stalled while a call is
 * overdue. If only background calls are in flight and none completes, a probe shows whether the disk still responds.
 *
 * Time is counted in ticks. A late tick, after a process pause, counts once.
 */
export class DiskWatchdog {
  stalled = false
  /** Why all calls fail; null until `abandon`. */
  abandoned: IoError | null = null
  private readonly options: DiskWatchdogOptions
  private readonly tickUs: number
  private readonly running = new Set<PendingCall>()
  private readonly counts = { urgent: 0, awaited: 0, closing: 0, background: 0 }
  private readonly queues = {
    urgent: new Set<PendingCall>(),
    awaited: new Set<PendingCall>(),
    closing: new Set<PendingCall>(),
    background: new Set<PendingCall>(),
  }
  private timer: Timer | null = null
  private ticks = 0
  private respondedTick = 0
  private stalledTick = 0
  private ended = false

  constructor(options: DiskWatchdogOptions) {
    this.options = options
    this.tickUs = Math.ceil((options.timeoutMs * 1000) / TICKS_PER_TIMEOUT)
  }

  /**
   * Runs background work at once, unless a call that clients wait for has taken a whole tick: then it runs when the disk responds. A stall may be
   * beginning, and a synchronous call would block the event loop.
   */
  whenResponsive(work: () => void): void {
    const isSlow = ({ call, beganTick }: PendingCall): boolean =>
      call.kind !== 'background' && this.ticks - beganTick > 1
    const slow = [...this.running].find(isSlow)
    if (slow === undefined) return work()
    const { done } = slow
    slow.done = (error, value) => {
      done(error, value)
      work()
    }
  }

  run<T>(call: DiskCall<T>, done: Done<T>): void {
    const pending = { call, done: done as Done<unknown>, beganTick: 0 }
    if (this.abandoned !== null) this.reject(pending)
    else if (this.counts[call.kind] < MAX_IN_FLIGHT[call.kind]) this.begin(pending)
    else this.queues[call.kind].add(pending)
  }

  /** Fails all calls, including those in flight. Their callers abort, and do not resume if the disk responds later. */
  abandon(error: IoError): void {
    this.abandoned = error
    this.end()
    for (const calls of [this.running, ...Object.values(this.queues)]) {
      for (const pending of calls) this.reject(pending)
      calls.clear()
    }
  }

  /** Stops watching. Calls still run. */
  end(): void {
    this.ended = true
    this.timer?.cancel()
  }

  private reject({ done }: PendingCall): void {
    this.options.world.timers.after(0, () => done(this.abandoned, undefined))
  }

  private begin(pending: PendingCall): void {
    const { kind } = pending.call
    pending.beganTick = this.ticks
    this.running.add(pending)
    this.counts[kind]++
    this.scheduleTick()
    const ended: Done<unknown> = (error, value) => {
      if (!this.running.delete(pending)) return
      this.counts[kind]--
      this.respondedTick = this.ticks
      const [next] = this.queues[kind]
      if (next !== undefined && this.queues[kind].delete(next)) this.begin(next)
      if (this.stalled && this.overdue() === null) this.clearStall()
      pending.done(error, value)
    }
    pending.call.run(ended, () => (pending.beganTick = this.ticks))
  }

  private scheduleTick(): void {
    if (!this.ended) this.timer ??= this.options.world.timers.after(this.tickUs, this.tick)
  }

  private readonly tick = (): void => {
    this.timer = null
    if (this.running.size === 0) return
    this.ticks++
    this.scheduleTick()
    const { world, path, timeoutMs, timedOut } = this.options
    if (this.counts.background === this.running.size && this.ticks - this.respondedTick > 1)
      this.run({ kind: 'urgent', path, run: (done) => world.disk.volume(path, done) }, () => undefined)
    const overdue = this.overdue()
    if (overdue === null) return
    if (!this.stalled) this.stall(overdue)
    else if ((this.ticks - this.stalledTick) * this.tickUs >= Math.max(timeoutMs * 1000, MIN_STALL_TIMEOUT_US))
      timedOut(new IoError('EOTHER', overdue.path, 'the disk does not respond'))
  }

  private overdue(): DiskCall<unknown> | null {
    for (const { call, beganTick } of this.running) {
      const timeouts = (call.kind === 'background' ? BACKGROUND_TIMEOUTS : 1) + (call.bytes ?? 0) / BYTES_PER_TIMEOUT
      if (this.ticks - beganTick > Math.round(timeouts * TICKS_PER_TIMEOUT)) return call
    }
    return null
  }

  private stall(call: DiskCall<unknown>): void {
    const { world, path, timeoutMs, changed } = this.options
    this.stalled = true
    this.stalledTick = this.ticks
    world.log.error(
      { path, file: call.path },
      `log directory ${path} is stalled: its disk has not responded for more than ${timeoutMs} ms (broker.session.timeout.ms); check the disk and its mount`,
    )
    world.timers.after(0, changed)
  }

  private clearStall(): void {
    const { world, path, changed } = this.options
    this.stalled = false
    if (this.ended) return
    world.log.info({ path }, `log directory ${path} is no longer stalled: its disk responds again`)
    world.timers.after(0, changed)
  }
}
