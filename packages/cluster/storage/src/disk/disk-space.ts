import { IoError, ReservedSpace, type Timer, type World } from '@millrace/base'

const POLL_US = 5_000_000
const POLL_WHEN_FULL_US = 1_000_000
/**
 * After the disk has filled up, appends resume only when the free space reaches this multiple of the required minimum.
 * The margin prevents flapping between full and not full.
 */
const HYSTERESIS = 1.25
/** The fractions of the minimum free space that are reserved for the running node, and for its next start. */
const RESERVED_SHARE = 1 / 4
const STARTUP_SHARE = 1 / 8
/** The fraction of the disk, beyond the minimum, that must be free for its space not to count as low. */
const LOW_SHARE = 1 / 20
const MIB = 2 ** 20

export interface DiskSpaceOptions {
  readonly world: World
  readonly path: string
  /** Appends are rejected while fewer bytes than this are free. With 0, they are rejected only when a write fails. */
  readonly reserveBytes: number
  /** Called in a later turn when `full` has changed. */
  readonly changed: () => void
}

/**
 * Watches the free space of a directory's disk. `full` is true while less than `reserveBytes` is free, or after a write
 * failed for lack of space.
 */
export class DiskSpace {
  full = false
  /** Free bytes at the last check, minus the appends since. */
  freeBytes = Number.MAX_SAFE_INTEGER
  /** The size of the disk at the last check. */
  totalBytes = Number.MAX_SAFE_INTEGER
  /** The bytes appended since the start. */
  writtenBytes = 0
  private readonly options: DiskSpaceOptions
  private readonly reserved: ReservedSpace
  private readonly reservedBytes: number
  private readonly reservedForStartup: ReservedSpace
  private timer: Timer | null = null
  private ended = false
  private polling = false
  /**
   * Whether free space has been checked at least once. The first check does not create the reserve file, to keep
   * startup fast.
   */
  private started = false

  constructor(options: DiskSpaceOptions) {
    const { world, path, reserveBytes } = options
    this.options = options
    this.reserved = new ReservedSpace(world.disk, path, 'running')
    this.reservedBytes = Math.floor(reserveBytes * RESERVED_SHARE)
    this.reservedForStartup = new ReservedSpace(world.disk, path, 'startup')
  }

  start(): void {
    this.reserved.detect(() => this.reservedForStartup.detect(() => this.poll()))
  }

  end(): void {
    this.ended = true
    this.timer?.cancel()
  }

  /**
   * Subtracts an append from the estimated free space. If the estimate falls below `reserveBytes`, checks the disk at
   * once.
   */
  wrote(bytes: number): void {
    this.writtenBytes += bytes
    this.freeBytes -= bytes
    if (!this.full && this.freeBytes < this.options.reserveBytes) this.poll()
  }

  /** Call this after a write failed with ENOSPC. Releases the reserved space, so that the next write can succeed. */
  onDiskFull(error: IoError): void {
    this.freeBytes = 0
    this.reserved.release()
    this.setFull(this.options.reserveBytes > 0, error)
    this.poll()
  }

  /** Releases the reserved space for a file that must be written. */
  release(): void {
    this.reserved.release()
    this.poll()
  }

  /**
   * Runs a change that needs very little space, such as a rename. If the disk is full, releases the reserved space and
   * retries. Throws `IoError`.
   */
  withReserve<T>(change: () => T): T {
    try {
      return change()
    } catch (error) {
      if (!(error instanceof IoError) || error.code !== 'ENOSPC') throw error
      this.onDiskFull(error)
      return change()
    }
  }

  /** Whether there is space for temporary data of this size, as in a compaction. */
  hasSpaceFor(bytes: number): boolean {
    return this.freeBytes - bytes >= this.options.reserveBytes / 2
  }

  /** Updates `freeBytes` without waiting for the next regular check. Call it after removing files. */
  refresh(done: () => void): void {
    this.options.world.disk.volume(this.options.path, (error, volume) => {
      if (error === null) this.freeBytes = volume.freeBytes
      done()
    })
  }

  /**
   * The free space that a full disk needs before it accepts records again. This is slightly more than the configured
   * minimum, plus room to recreate the reserve file if that file was released.
   */
  get neededBytes(): number {
    return this.options.reserveBytes * HYSTERESIS + (this.isReserveMissing ? this.reservedBytes : 0)
  }

  /** Whether the disk is about to fill up. */
  get isLow(): boolean {
    return this.full || this.freeBytes < this.neededBytes + this.totalBytes * LOW_SHARE
  }

  private get isReserveMissing(): boolean {
    return this.reservedBytes > 0 && this.reserved.heldBytes !== this.reservedBytes
  }

  private poll(): void {
    if (this.polling || this.ended) return
    this.polling = true
    this.timer?.cancel()
    const { disk, timers } = this.options.world
    const scheduleNext = (): void => {
      this.polling = false
      this.started = true
      if (!this.ended) this.timer = timers.after(this.full ? POLL_WHEN_FULL_US : POLL_US, () => this.poll())
    }
    disk.volume(this.options.path, (error, volume) => {
      if (error !== null || this.ended) return scheduleNext()
      this.freeBytes = volume.freeBytes
      this.totalBytes = volume.totalBytes
      this.update(() => this.reserveForStartup(scheduleNext))
    })
  }

  private update(done: () => void): void {
    const { reserved, freeBytes, full } = this
    const { reserveBytes } = this.options
    if (freeBytes < this.reservedBytes) reserved.release()
    const isEnough = freeBytes >= this.neededBytes
    if (freeBytes < reserveBytes || (full && !isEnough)) this.setFull(true)
    else if (isEnough && this.isReserveMissing && (full || this.started)) return this.reserve(done)
    else this.setFull(false)
    done()
  }

  /**
   * Recreates the file that reserves disk space. This doubles as a test that writes succeed, because `statfs` can
   * report free space that is unusable, for example under a quota.
   */
  private reserve(done: () => void): void {
    this.reserved.create(this.reservedBytes, (rejected) => {
      if (rejected === null) this.setFull(false)
      else if (rejected.code === 'ENOSPC') this.setFull(true, rejected)
      done()
    })
  }

  /**
   * Reserves space for the next start if the disk has space to spare. It also does so if the disk is nearly full and
   * has no such reserve, as after a start on a full disk. It takes at most half of the free space, so that the node can
   * keep running.
   */
  private reserveForStartup(done: () => void): void {
    const { freeBytes } = this
    const { reserveBytes } = this.options
    const { heldBytes } = this.reservedForStartup
    const maxBytes = Math.floor(reserveBytes * STARTUP_SHARE)
    const bytes = Math.min(maxBytes, Math.floor(freeBytes / 2))
    const isSpare = heldBytes < maxBytes && !this.full && freeBytes - bytes >= this.neededBytes
    const isAtRisk = heldBytes === 0 && bytes > 0 && freeBytes <= reserveBytes / 2
    if (this.started && !this.ended && (isSpare || isAtRisk)) this.reservedForStartup.create(bytes, () => done())
    else done()
  }

  private setFull(full: boolean, rejected: IoError | null = null): void {
    if (full === this.full || this.ended) return
    this.full = full
    const { reserveBytes, world, path, changed } = this.options
    const fields = { path, freeBytes: this.freeBytes, reserveBytes }
    const why =
      rejected === null
        ? `less than ${Math.round(reserveBytes / MIB)} MiB (log.dir.min.free.bytes) is free in ${path}`
        : `the disk is full in ${path}`
    const needed = Math.ceil(this.neededBytes / MIB)
    const event = `${why}: new records are rejected until ${needed} MiB are free; free disk space or reduce retention`
    if (full) world.log.error(rejected === null ? fields : { ...fields, reason: rejected.message }, event)
    else world.log.info(fields, `enough space is free again in ${path}: new records are accepted`)
    world.timers.after(0, changed)
  }
}
