import { type Done, IoError, type Timer, type World } from '@millrace/base'

const TICKS_PER_TIMEOUT = 18
/** The timeout multiplier for background calls, as long as the disk keeps completing other calls. */
const BACKGROUND_TIMEOUTS = 10
/** A call gets one extra timeout period per this many bytes transferred. */
const BYTES_PER_TIMEOUT = 32 * 1024 * 1024
/**
 * The minimum time for which startup and shutdown wait on a stalled directory before they give up. If the configured
 * disk timeout is longer, they wait that long.
 */
const MIN_STALL_TIMEOUT_US = 8_000_000

/**
 * Thrown instead of making a synchronous call to a stalled disk, which would block the event loop. Nothing has changed,
 * so the call can be retried.
 */
export class DiskStalled extends IoError {
  constructor(path: string) {
    super('EAGAIN', path, 'the disk is stalled')
  }
}

export interface DiskCall<T> {
  readonly path: string
  /** Whether this is a background call, which no client waits for. */
  readonly isBackground?: boolean
  /** Returns the number of bytes that the call transfers. */
  bytes(): number
  /** Additional bytes that a sync may have to write, because a previous run of the node left them in the page cache. */
  readonly extraBytes?: number
  /**
   * Runs the call. A call made of many small operations reports each through `progressed`, and times out only if
   * progress stops.
   */
  run(done: Done<T>, progressed: () => void): void
}

export interface DiskWatchdogOptions {
  readonly world: World
  readonly path: string
  /** How long a call may take before the disk counts as stalled. Infinity disables the check. */
  readonly timeoutMs: number
  /** Called in a later turn when `stalled` has changed. */
  readonly changed: () => void
  /** Called repeatedly once a stall has lasted so long that startup or shutdown should give up. */
  readonly timedOut: (error: IoError) => void
}

interface PendingCall {
  readonly call: DiskCall<unknown>
  readonly timeouts: number
  done: Done<unknown>
  beganTick: number
}

/**
 * Detects hanging calls to a log directory's disk. The disk counts as stalled while any call is overdue. If only
 * background calls are in flight and none completes, a probe checks whether the disk still responds.
 *
 * Time is measured in timer ticks, so a process pause counts as a single tick.
 */
export class DiskWatchdog {
  stalled = false
  /** The error with which all calls fail after `abandon`, or null before that. */
  private abandoned: IoError | null = null
  private readonly options: DiskWatchdogOptions
  private readonly tickUs: number
  private readonly running = new Set<PendingCall>()
  private timer: Timer | null = null
  private ticks = 0
  private respondedTick = 0
  private stalledTick = 0
  private ended: boolean

  constructor(options: DiskWatchdogOptions) {
    this.options = options
    this.tickUs = Math.ceil((options.timeoutMs * 1000) / TICKS_PER_TIMEOUT)
    this.ended = options.timeoutMs === Infinity
  }

  /** Call this before a synchronous call. Throws `IoError` if that would block the event loop. */
  checkResponsive(path: string): void {
    if (this.abandoned !== null) throw this.abandoned
    if (this.stalled) throw new DiskStalled(path)
  }

  /**
   * Runs background work as soon as the disk appears responsive. If a foreground call has been pending for a whole
   * tick, the work waits for that call to finish. The disk may be starting to stall, and a synchronous call from the
   * work would then block the event loop.
   */
  whenResponsive(work: () => void): void {
    const isSlow = ({ call, beganTick }: PendingCall): boolean =>
      call.isBackground !== true && this.ticks - beganTick > 1
    const slow = [...this.running].find(isSlow)
    if (slow === undefined) return work()
    const { done } = slow
    slow.done = (error, value) => {
      done(error, value)
      work()
    }
  }

  run<T>(call: DiskCall<T>, done: Done<T>): void {
    const bytes = call.bytes() + (call.extraBytes ?? 0)
    const timeouts = (call.isBackground === true ? BACKGROUND_TIMEOUTS : 1) + bytes / BYTES_PER_TIMEOUT
    const pending = { call, timeouts, done: done as Done<unknown>, beganTick: this.ticks }
    if (this.abandoned === null) this.begin(pending)
    else this.reject(pending)
  }

  /** Fails all calls, including those in flight. Their callers abort, and do not resume if the disk responds later. */
  abandon(error: IoError): void {
    this.abandoned = error
    this.end()
    for (const pending of this.running) this.reject(pending)
    this.running.clear()
  }

  /** Stops the watchdog. Disk calls still run, but are no longer timed. */
  end(): void {
    this.ended = true
    this.timer?.cancel()
  }

  private reject({ done }: PendingCall): void {
    this.options.world.timers.after(0, () => done(this.abandoned, undefined))
  }

  private begin(pending: PendingCall): void {
    this.running.add(pending)
    this.scheduleTick()
    const ended: Done<unknown> = (error, value) => {
      if (!this.running.delete(pending)) return
      this.respondedTick = this.ticks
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
    if (this.ticks - this.respondedTick > 1 && [...this.running].every(({ call }) => call.isBackground === true))
      this.run({ path, bytes: () => 0, run: (done) => world.disk.volume(path, done) }, () => undefined)
    const overdue = this.overdue()
    if (overdue === null) return
    if (!this.stalled) this.stall(overdue)
    else if ((this.ticks - this.stalledTick) * this.tickUs >= Math.max(timeoutMs * 1000, MIN_STALL_TIMEOUT_US))
      timedOut(new IoError('EOTHER', overdue.path, 'the disk does not respond'))
  }

  private overdue(): DiskCall<unknown> | null {
    for (const { call, timeouts, beganTick } of this.running)
      if (this.ticks - beganTick > Math.round(timeouts * TICKS_PER_TIMEOUT)) return call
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
