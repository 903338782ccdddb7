import { IoError } from '../errors/errors.ts'
import type { Done, Timer, World } from '../world/world.ts'

/**
 * By default, two ticks pass in less than `LIMITS.delayedWriteUs`. A hung journal write is thus suspected before the
 * blocking write of the same appends to their segment.
 */
const TICKS_PER_TIMEOUT = 20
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

/** A call to a disk, as {@link DiskWatchdog} times it. */
export interface DiskCall<T> {
  readonly path: string
  /** Whether this is a synced write that acknowledgments wait for. Unlike a read, it cannot be served from a cache. */
  readonly isCommit?: boolean
  /** How many timeout periods the call gets on top of its usual time. */
  readonly extraTimeouts?: number
  /** Whether this is a background call, which no client waits for. */
  readonly isBackground?: boolean
  /** Returns the number of bytes that the call transfers. */
  bytes?(): number
  /** Additional bytes that a sync may have to write, because a previous run of the node left them in the page cache. */
  readonly extraBytes?: number
  /**
   * Runs the call. A call made of many small operations reports each through `progressed`, and times out only if
   * progress stops.
   */
  run(done: Done<T>, progressed: () => void): void
}

/** How much a disk delays its callers. The times include pauses of the process. */
export interface DiskDelay {
  readonly stalled: boolean
  /** The age of the oldest call in flight that acknowledgments wait for, or 0 if there is none. */
  readonly oldestPendingUs: number
  /** The total time during which a commit was in flight, up to now. It never decreases. */
  readonly waitedUs: number
  /** The number of commits that have completed. */
  readonly commits: number
}

/** The disk that a {@link DiskWatchdog} watches, and the callbacks of its owner. */
export interface DiskWatchdogOptions {
  readonly world: World
  readonly path: string
  /** How long a call may take before the disk counts as stalled. Infinity disables the check. */
  readonly timeoutMs: number
  /** Called when `stalled` has changed. When a stall begins, `file` is the path of the overdue call. */
  readonly changed: (stalled: boolean, file: string) => void
  /** Called repeatedly once a stall has lasted so long that startup or shutdown should give up. */
  readonly timedOut?: (error: IoError) => void
  /** Whether the calls in flight are known to be stuck, as on a full disk. That is a stall without the timeout. */
  readonly isBlocked?: () => boolean
  /**
   * Makes a commit that changes nothing. With this option, a stall ends only when a commit takes less than half of the
   * timeout, and a stalled disk is probed whenever it has been idle for the timeout.
   */
  readonly probe?: () => void
}

interface PendingCall {
  readonly call: DiskCall<unknown>
  readonly timeouts: number
  readonly delaysAcks: boolean
  done: Done<unknown>
  beganTick: number
  beganUs: number
}

/**
 * Detects hanging calls to the disk of a log directory or of the metadata log. The disk counts as stalled while any
 * call is overdue. If only background calls are in flight and none completes, a cheap call checks whether the disk
 * responds.
 *
 * Time is measured in timer ticks, so a process pause counts as a single tick.
 */
export class DiskWatchdog implements DiskDelay {
  stalled = false
  commits = 0
  private runningCommits = 0
  /** `waitedUs` as of `countedAtUs`. */
  private countedUs = 0
  private countedAtUs = 0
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

  get oldestPendingUs(): number {
    const nowUs = this.options.world.clock.monotonicUs()
    let ageUs = 0
    for (const { delaysAcks, beganUs } of this.running) if (delaysAcks) ageUs = Math.max(ageUs, nowUs - beganUs)
    return ageUs
  }

  get waitedUs(): number {
    this.countWait(this.options.world.clock.monotonicUs())
    return this.countedUs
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

  /** Runs and times a call. Any call can stall the disk, but only one that `delaysAcks` counts as a delay. */
  run<T>(call: DiskCall<T>, done: Done<T>, delaysAcks = call.isCommit === true): void {
    const bytes = (call.bytes?.() ?? 0) + (call.extraBytes ?? 0)
    const timeouts =
      (call.isBackground === true ? BACKGROUND_TIMEOUTS : 1) + (call.extraTimeouts ?? 0) + bytes / BYTES_PER_TIMEOUT
    const beganUs = this.options.world.clock.monotonicUs()
    const pending = { call, timeouts, delaysAcks, done: done as Done<unknown>, beganTick: this.ticks, beganUs }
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
    const { clock } = this.options.world
    const { call } = pending
    this.running.add(pending)
    if (call.isCommit === true) {
      this.countWait(pending.beganUs)
      this.runningCommits++
    }
    this.scheduleTick()
    const ended: Done<unknown> = (error, value) => {
      if (!this.running.delete(pending)) return
      if (call.isCommit === true) {
        this.countWait(clock.monotonicUs())
        this.runningCommits--
        this.commits++
      }
      this.respondedTick = this.ticks
      if (this.stalled && this.endsStall(pending, error)) this.change(false, call.path)
      pending.done(error, value)
    }
    call.run(ended, () => {
      pending.beganTick = this.ticks
      pending.beganUs = clock.monotonicUs()
    })
  }

  private countWait(nowUs: number): void {
    if (this.runningCommits > 0) this.countedUs += nowUs - this.countedAtUs
    this.countedAtUs = nowUs
  }

  private endsStall({ call, beganTick }: PendingCall, error: IoError | null): boolean {
    const isFastCommit = error === null && call.isCommit === true && this.ticks - beganTick < TICKS_PER_TIMEOUT / 2
    return (isFastCommit || this.options.probe === undefined) && this.overdue() === null
  }

  private scheduleTick(): void {
    if (!this.ended) this.timer ??= this.options.world.timers.after(this.tickUs, this.tick)
  }

  private readonly tick = (): void => {
    this.timer = null
    if (this.running.size === 0 && !this.stalled) return
    this.ticks++
    this.scheduleTick()
    const { world, path, timeoutMs, timedOut, probe } = this.options
    const silentTicks = this.ticks - this.respondedTick
    if (this.running.size === 0) return silentTicks >= TICKS_PER_TIMEOUT ? probe?.() : undefined
    if (silentTicks > 1 && [...this.running].every(({ call }) => call.isBackground === true))
      this.run({ path, run: (done) => world.disk.volume(path, done) }, () => undefined)
    const overdue = this.overdue()
    if (overdue === null) return
    if (!this.stalled) this.change(true, overdue.path)
    else if ((this.ticks - this.stalledTick) * this.tickUs >= Math.max(timeoutMs * 1000, MIN_STALL_TIMEOUT_US))
      timedOut?.(new IoError('EOTHER', overdue.path, 'the disk does not respond'))
  }

  private overdue(): DiskCall<unknown> | null {
    const isBlocked = this.options.isBlocked?.() === true
    for (const { call, timeouts, beganTick } of this.running)
      if (isBlocked || this.ticks - beganTick > Math.round(timeouts * TICKS_PER_TIMEOUT)) return call
    return null
  }

  private change(stalled: boolean, file: string): void {
    this.stalled = stalled
    this.stalledTick = this.ticks
    if (!this.ended) this.options.changed(stalled, file)
  }
}
