import { crc32 } from 'node:zlib'
import { readSmallFile, replaceSmallFile, type World } from '@millrace/base'
import type { LogDirectory } from '../directories/log-directory.ts'
import type { ClockCheckpoint } from './clock-trust.ts'
import type { TrustedClock } from './trusted-clock.ts'

const NAME = 'clock-checkpoint'
/**
 * The checkpoint interval. It is half the clock skew tolerance, so that a quick restart does not look like a clock
 * jump.
 */
const INTERVAL_US = 30_000_000

/**
 * Persists the state of the trusted clock in each log directory. Restarting from an outdated checkpoint is safe: data
 * can then expire late, but not early.
 */
export class ClockCheckpoints {
  private readonly world: World
  private readonly clock: TrustedClock
  private readonly directories: readonly LogDirectory[]
  private readonly writing = new Set<LogDirectory>()
  private written = { atUs: Number.NEGATIVE_INFINITY, latePeriods: 0 }
  private ended: (() => void) | null = null

  constructor(world: World, clock: TrustedClock, directories: readonly LogDirectory[]) {
    this.world = world
    this.clock = clock
    this.directories = directories
  }

  /**
   * Restores the clock state from the newest checkpoint. There may be none, for example after an upgrade. We then use
   * `generations` to estimate when the broker last ran: each is a timestamp that the broker wrote to a log directory.
   */
  read(generations: readonly { readonly generation: number }[], done: () => void): void {
    const found: ClockCheckpoint[] = []
    let left = this.directories.length
    for (const { path } of this.directories)
      readSmallFile(this.world.disk, `${path}/${NAME}`, (error, content) => {
        const checkpoint = error === null && content !== null ? decode(content) : null
        if (checkpoint !== null) found.push(checkpoint)
        if (--left > 0) return
        // Cap the estimate at the current time. Generations never decrease, so if the clock was once ahead, they can
        // still be in the future after it has been corrected.
        const generationMs = Math.min(this.clock.wallMs(), Math.max(...generations.map(({ generation }) => generation)))
        const [newest] = found.sort((a, b) => b.establishedMs - a.establishedMs)
        if (newest !== undefined) this.clock.restore(newest)
        else if (generations.length > 0) this.clock.restore({ establishedMs: generationMs, step: null, late: [] })
        done()
      })
  }

  /** Writes a checkpoint periodically, and whenever a clock is found to be behind. Call it frequently. */
  tick(): void {
    const checkpoint = this.clock.checkpoint()
    const atUs = this.clock.monotonicUs()
    if (checkpoint === null) return
    const latePeriods = checkpoint.late.length
    if (atUs - this.written.atUs < INTERVAL_US && latePeriods === this.written.latePeriods) return
    this.written = { atUs, latePeriods }
    for (const directory of this.directories) this.write(directory, encode(checkpoint))
  }

  /** Calls `done` when no write is in progress. */
  end(done: () => void): void {
    if (this.writing.size === 0) done()
    else this.ended = done
  }

  private write(directory: LogDirectory, content: Uint8Array): void {
    const { world, writing } = this
    const { path, failure, stalled } = directory
    if (failure !== null || stalled || writing.has(directory)) return
    writing.add(directory)
    const write = replaceSmallFile(world.disk, path, NAME, content)
    write((error) => {
      writing.delete(directory)
      // Do not log ENOSPC, because a full disk is reported elsewhere.
      if (error !== null && error.code !== 'ENOSPC')
        world.log.warn({ directory: path, error }, `cannot write ${NAME}; retrying`)
      if (writing.size === 0) this.ended?.()
    })
  }
}

function encode(checkpoint: ClockCheckpoint): Uint8Array {
  const json = JSON.stringify(checkpoint)
  return new TextEncoder().encode(`${json} ${crc32(json)}\n`)
}

/** Parses a checkpoint file. Returns null if it is damaged. */
function decode(content: Uint8Array): ClockCheckpoint | null {
  const [, json, checksum] = /^(\{.*\}) (\d+)\n$/.exec(new TextDecoder().decode(content)) ?? []
  return json !== undefined && crc32(json) === Number(checksum) ? (JSON.parse(json) as ClockCheckpoint) : null
}
