import type { World } from '@millrace/base'
import type { LogDirectory } from './log-directory.ts'
import { readNumber, writeNumber } from './number-file.ts'

const NAME = 'next-producer-id'

/**
 * Persists the highest allocated producer ID in each log directory. The broker reports it when it registers, so that
 * controllers restored from a backup do not reuse IDs. With a reused ID, the new producer's batches would be treated as
 * duplicates.
 */
export class UsedProducerIds {
  /** The lowest producer ID that is known to be unused. */
  next = 0
  private readonly world: World
  private readonly directories: readonly LogDirectory[]
  private readonly written = new Map<LogDirectory, number>()
  private readonly writing = new Set<LogDirectory>()
  private ended: (() => void) | null = null

  constructor(world: World, directories: readonly LogDirectory[]) {
    this.world = world
    this.directories = directories
  }

  read(done: () => void): void {
    let left = this.directories.length
    for (const directory of this.directories)
      readNumber(this.world.disk, `${directory.path}/${NAME}`, (next) => {
        this.written.set(directory, next ?? 0)
        this.next = Math.max(this.next, next ?? 0)
        if (--left === 0) done()
      })
  }

  /** Records the metadata's next producer ID. Call it on every metadata change, which also retries a failed write. */
  raise(next: number): void {
    this.next = Math.max(this.next, next)
    for (const directory of this.directories) this.write(directory)
  }

  /** Calls `done` when no write is in progress. */
  end(done: () => void): void {
    if (this.writing.size === 0) done()
    else this.ended = done
  }

  private write(directory: LogDirectory): void {
    const { next, world, written, writing } = this
    const { path, failure, stalled } = directory
    if (failure !== null || stalled || writing.has(directory) || (written.get(directory) ?? 0) >= next) return
    writing.add(directory)
    const write = writeNumber(world.disk, path, NAME, next)
    write((error) => {
      writing.delete(directory)
      if (error === null) {
        written.set(directory, next)
        this.write(directory)
      } else if (error.code !== 'ENOSPC')
        world.log.warn({ directory: path, error }, `cannot write ${NAME}; retrying at the next metadata change`)
      if (writing.size === 0) this.ended?.()
    })
  }
}
