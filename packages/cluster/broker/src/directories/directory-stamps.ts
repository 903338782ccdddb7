import type { Timer, Uuid, World } from '@millrace/base'
import type { DirectoryStamp } from '@millrace/rpc'
import type { LogDirectory } from './log-directory.ts'
import { readNumber, writeNumber } from './number-file.ts'

const NAME = 'directory-stamp'
/** Stamps are advanced no more often than this. */
const MIN_INTERVAL_US = 1_000_000
/** How often stamps are advanced while records are being appended. */
const USUAL_INTERVAL_US = 60_000_000

export interface DirectoryStampsParts {
  readonly world: World
  /** How many batches were appended since the start. */
  appended(): number
  /** The new stamps are on disk; the controller should know them. */
  stamped(): void
}

/**
 * Stamps by which the controller detects that a log directory was restored from an older copy, such as a disk snapshot. A stamp is a
 * number in a file. It is advanced when the directory has records that an older copy lacks: first on disk, then in a heartbeat to the
 * controller, which writes it into the metadata log. So a directory whose stamp is lower than that in the metadata log is an older copy.
 * The number is the wall clock's time, or the last stamp plus one if the clock was set back.
 */
export class DirectoryStamps {
  private readonly parts: DirectoryStampsParts
  private readonly directories: readonly LogDirectory[]
  private readonly stamps = new Map<Uuid, number>()
  private readonly reportedOutdated = new Set<Uuid>()
  private stampedUs = Number.NEGATIVE_INFINITY
  private stampedAppends = -1
  private stamping = false
  private timer: Timer | null = null
  private running = false
  /** Called once the stamps that are being written are on disk. */
  private ended: (() => void) | null = null

  constructor(parts: DirectoryStampsParts, directories: readonly LogDirectory[]) {
    this.parts = parts
    this.directories = directories
  }

  /** The stamps on disk, of the directories that are not offline. */
  get list(): readonly DirectoryStamp[] {
    return this.usable.flatMap(({ directoryId }) => {
      const stamp = this.stamps.get(directoryId)
      return stamp === undefined ? [] : [{ directoryId, stamp }]
    })
  }

  private get usable(): readonly LogDirectory[] {
    return this.directories.filter(({ failure }) => failure === null)
  }

  /** Reads the stamps. A directory whose stamp can't be read has none. */
  read(done: () => void): void {
    const readOne = ({ path, directoryId }: LogDirectory, next: () => void): void =>
      readNumber(this.parts.world.disk, `${path}/${NAME}`, (stamp) => {
        if (stamp !== null) this.stamps.set(directoryId, stamp)
        next()
      })
    this.each(readOne, done)
  }

  /** From now on stamps are advanced. */
  start(): void {
    this.running = true
  }

  /** Logs the directories that the controller recognised as older copies when this broker registered. */
  logOutdated(outdated: readonly Uuid[]): void {
    for (const { directoryId, path } of this.directories) {
      if (!outdated.includes(directoryId) || this.reportedOutdated.has(directoryId)) continue
      this.reportedOutdated.add(directoryId)
      this.parts.world.log.error(
        { directory: path },
        `log directory ${path} was restored from an older copy: its replicas stay out of the ISR until they have copied the missing records from their leaders`,
      )
    }
  }

  /** Advances the stamps of all directories: now, or a second after the last time. */
  raise(): void {
    const { clock, timers } = this.parts.world
    if (!this.running || this.timer !== null) return
    const waitUs = this.stampedUs + MIN_INTERVAL_US - clock.monotonicUs()
    if (waitUs <= 0 && !this.stamping) return this.stamp(() => {})
    this.timer = timers.after(Math.max(waitUs, MIN_INTERVAL_US / 10), () => {
      this.timer = null
      this.raise()
    })
  }

  /** Advances the stamps once a minute if records were appended since. To be called often. */
  tick(): void {
    const due = this.parts.world.clock.monotonicUs() - this.stampedUs >= USUAL_INTERVAL_US
    if (due && this.parts.appended() !== this.stampedAppends) this.raise()
  }

  /** Advances the stamps for the last time. `done` is called when they are on disk, so that the next heartbeat has them. */
  end(done: () => void): void {
    this.running = false
    this.timer?.cancel()
    if (this.stamping) this.ended = done
    else this.stamp(done)
  }

  private stamp(done: () => void): void {
    const { world } = this.parts
    this.stamping = true
    this.stampedUs = world.clock.monotonicUs()
    this.stampedAppends = this.parts.appended()
    const stampOne = ({ directoryId, path }: LogDirectory, next: () => void): void => {
      const stamp = Math.max((this.stamps.get(directoryId) ?? 0) + 1, world.clock.wallMs())
      const write = writeNumber(world.disk, path, NAME, stamp)
      write((error) => {
        // Without a new stamp the controller may not recognise an older copy; nothing else depends on it. A full disk is logged elsewhere.
        if (error === null) this.stamps.set(directoryId, stamp)
        else if (error.code !== 'ENOSPC')
          world.log.warn({ directory: path, error }, 'cannot write the stamp of a log directory')
        next()
      })
    }
    this.each(stampOne, () => {
      this.stamping = false
      this.parts.stamped()
      done()
      this.ended?.()
      this.ended = null
    })
  }

  /** Runs for all usable directories in parallel. */
  private each(run: (directory: LogDirectory, next: () => void) => void, done: () => void): void {
    const { usable } = this
    let left = usable.length
    if (left === 0) return done()
    const next = (): void => {
      if (--left === 0) done()
    }
    for (const directory of usable) run(directory, next)
  }
}
