import { IoError, type Timer, type World } from '@millrace/base'
import { isOwn } from '../segment/folder-listing.ts'
import type { DiskSpace } from './disk-space.ts'
import { DELETED_FILE, isDeletedFolder } from './file-names.ts'
import { reportForeign } from './foreign-files.ts'

/**
 * Removes renamed files and folders after a delay, so that reads under way can finish. While the disk is full they are removed at once.
 * A folder with foreign files stays, and loses only those of its log.
 */
export class FileRemover {
  private readonly world: World
  private readonly space: DiskSpace
  private readonly waiting = new Map<Timer, readonly string[]>()
  private ended = false

  constructor(world: World, space: DiskSpace) {
    this.world = world
    this.space = space
  }

  removeLater(paths: readonly string[], delayMs: number): void {
    if (this.ended) return
    const delayUs = this.space.full ? 0 : delayMs * 1000
    const timer = this.world.timers.after(delayUs, () => this.removeAll(timer))
    this.waiting.set(timer, paths)
  }

  /** Removes everything at once, because the disk is full. */
  removeNow(): void {
    for (const timer of this.waiting.keys()) {
      timer.cancel()
      this.removeAll(timer)
    }
  }

  /** Stops. The next start removes what is left. */
  end(): void {
    this.ended = true
    for (const timer of this.waiting.keys()) timer.cancel()
    this.waiting.clear()
  }

  private removeAll(timer: Timer): void {
    const paths = this.waiting.get(timer) ?? []
    this.waiting.delete(timer)
    for (const path of paths)
      if (isDeletedFolder(path.slice(path.lastIndexOf('/') + 1))) this.removeFolder(path)
      else this.remove(path)
  }

  private removeFolder(path: string): void {
    this.world.disk.list(path, (error, entries) => {
      if (error !== null) return this.removed(path, error)
      const foreign = entries.filter((entry) => !isOwn(entry)).map(({ name }) => name)
      if (foreign.length === 0) return this.remove(path)
      reportForeign(this.world.log, path, foreign, 'the log in this folder was deleted')
      for (const { name } of entries.filter(isOwn)) this.remove(`${path}/${name}`)
    })
  }

  private remove(path: string): void {
    this.world.disk.remove(path, (error) => this.removed(path, error))
  }

  private removed(path: string, error: IoError | null): void {
    if (error === null || error.code === 'ENOENT') return
    this.world.log.warn({ path, error }, 'cannot remove a deleted file; the next start tries again')
  }

  /** Frees the name of a file at once, and removes the file soon. Throws `IoError`. */
  removeFile(path: string): void {
    const renamed = this.renameAway(path, DELETED_FILE)
    if (renamed !== null) this.removeLater([renamed], 0)
  }

  /** Renames a file that is to be removed. Returns its new path, or null if the file does not exist. Throws `IoError`. */
  renameAway(path: string, suffix: string): string | null {
    try {
      this.space.withReserve(() => this.world.disk.renameNow(path, path + suffix))
      return path + suffix
    } catch (error) {
      if (error instanceof IoError && error.code === 'ENOENT') return null
      throw error
    }
  }
}
