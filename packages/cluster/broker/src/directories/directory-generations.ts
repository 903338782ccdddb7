import type { Disk, Done, Timer, Uuid, World } from '@millrace/base'
import type { DirectoryGeneration } from '@millrace/rpc'
import { eachLimited } from '@millrace/storage'
import type { LogDirectory } from './log-directory.ts'
import { readNumber, writeNumber } from './number-file.ts'

const NAME = 'directory-stamp'
/** The minimum interval between updates of the directory generations. */
const MIN_INTERVAL_US = 1_000_000
/** How often generations are advanced while records are being appended. */
const DEFAULT_INTERVAL_US = 60_000_000

export interface DirectoryGenerationsDeps {
  readonly world: World
  /** How many batches were appended since the start. */
  appended(): number
  /** Called when the new generations are on disk and should be reported to the controller. */
  advanced(): void
}

/** Reads the generation of each directory. An unreadable generation is treated as missing. */
export function readGenerations(
  disk: Disk,
  directories: readonly { readonly path: string; readonly directoryId: Uuid }[],
  done: (generations: readonly DirectoryGeneration[]) => void,
): void {
  const found: DirectoryGeneration[] = []
  eachLimited(
    directories,
    Infinity,
    ({ path, directoryId }, next) =>
      readNumber(disk, `${path}/${NAME}`, (generation) => {
        if (generation !== null) found.push({ directoryId, generation })
        next(null)
      }),
    () => done(found),
  )
}

/**
 * Lets the controller detect a log directory that was restored from an older copy, such as a disk snapshot.
 *
 * Each directory stores a generation number, which advances periodically while records are being appended. A new
 * generation is written to disk first, then sent in a heartbeat and recorded in the metadata log. If the generation on
 * disk is lower than the one in the metadata log, the directory must therefore be an older copy.
 *
 * A new generation is the wall-clock time, or the previous generation plus one if the clock was set back.
 */
export class DirectoryGenerations {
  private readonly deps: DirectoryGenerationsDeps
  private readonly directories: readonly LogDirectory[]
  private readonly generations = new Map<Uuid, number>()
  private readonly reportedOutdated = new Set<Uuid>()
  private advancedUs = Number.NEGATIVE_INFINITY
  private appendsAtAdvance = -1
  private advancing = false
  private timer: Timer | null = null
  private running = false
  /** Called once the generations that are being written are on disk. */
  private ended: (() => void) | null = null

  constructor(deps: DirectoryGenerationsDeps, directories: readonly LogDirectory[]) {
    this.deps = deps
    this.directories = directories
  }

  /** The persisted generation of each online directory. */
  get list(): readonly DirectoryGeneration[] {
    return this.usable.flatMap(({ directoryId }) => {
      const generation = this.generations.get(directoryId)
      return generation === undefined ? [] : [{ directoryId, generation }]
    })
  }

  private get usable(): readonly LogDirectory[] {
    return this.directories.filter(({ failure }) => failure === null)
  }

  read(done: () => void): void {
    readGenerations(this.deps.world.disk, this.usable, (found) => {
      for (const { directoryId, generation } of found) this.generations.set(directoryId, generation)
      done()
    })
  }

  /** Starts advancing the generations. */
  start(): void {
    this.running = true
  }

  /** Logs the directories that the controller recognised as older copies when this broker registered. */
  logOutdated(outdated: readonly Uuid[]): void {
    for (const { directoryId, path } of this.directories) {
      if (!outdated.includes(directoryId) || this.reportedOutdated.has(directoryId)) continue
      this.reportedOutdated.add(directoryId)
      this.deps.world.log.error(
        { directory: path },
        `log directory ${path} was restored from an older copy: its replicas stay out of the ISR until they have copied the missing records from their leaders`,
      )
    }
  }

  /** Advances the generations of all directories, delaying if the last advance was less than a second ago. */
  advance(): void {
    const { clock, timers } = this.deps.world
    if (!this.running || this.timer !== null) return
    const waitUs = this.advancedUs + MIN_INTERVAL_US - clock.monotonicUs()
    if (waitUs <= 0 && !this.advancing) return this.writeNext(() => {})
    this.timer = timers.after(Math.max(waitUs, MIN_INTERVAL_US / 10), () => {
      this.timer = null
      this.advance()
    })
  }

  /** Advances the generations once a minute if there were appends. Call it frequently. */
  tick(): void {
    const due = this.deps.world.clock.monotonicUs() - this.advancedUs >= DEFAULT_INTERVAL_US
    if (due && this.deps.appended() !== this.appendsAtAdvance) this.advance()
  }

  /**
   * Advances the generations one last time. Calls `done` once they are on disk and can be sent in the next heartbeat.
   */
  end(done: () => void): void {
    this.running = false
    this.timer?.cancel()
    if (this.advancing) this.ended = done
    else this.writeNext(done)
  }

  private writeNext(done: () => void): void {
    const { world } = this.deps
    this.advancing = true
    this.advancedUs = world.clock.monotonicUs()
    this.appendsAtAdvance = this.deps.appended()
    const advanceOne = ({ directoryId, path }: LogDirectory, next: Done<void>): void => {
      const generation = Math.max((this.generations.get(directoryId) ?? 0) + 1, world.clock.wallMs())
      const write = writeNumber(world.disk, path, NAME, generation)
      write((error) => {
        // A failed write is not fatal: at worst, the controller fails to detect a restored copy. A full disk is logged
        // elsewhere.
        if (error === null) this.generations.set(directoryId, generation)
        else if (error.code !== 'ENOSPC')
          world.log.warn({ directory: path, error }, 'cannot write the stamp of a log directory')
        next(null)
      })
    }
    eachLimited(this.usable, Infinity, advanceOne, () => {
      this.advancing = false
      this.deps.advanced()
      done()
      this.ended?.()
      this.ended = null
    })
  }
}
