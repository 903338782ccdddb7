import { type Done, IoError, type World } from '@millrace/base'
import { dirName, isUsableDirName, suffixedDirName } from '../disk/file-names.ts'
import { eachLimited } from '../disk/flow.ts'
import { hasNoData } from '../segment/dir-listing.ts'

/**
 * Gives each new log an unused partition directory, normally Kafka's `<topic>-<partition>`. The name gets a random
 * suffix if it is reserved, is too long, differs only in case from another log's, or already exists on disk.
 */
export class PartitionDirClaims {
  private readonly world: World
  private readonly path: string
  /**
   * The partition directory paths in use, keyed by their lowercase form. A key can have several paths, because older
   * releases allowed names that differ only in case.
   */
  private readonly reserved = new Map<string, Set<string>>()
  /** Directories left by failed log creations, by log name. They stay reserved until they are removed. */
  private readonly abandoned = new Map<string, string>()

  constructor(world: World, path: string) {
    this.world = world
    this.path = path
  }

  reserve(dir: string): void {
    const key = dir.toLowerCase()
    this.reserved.set(key, (this.reserved.get(key) ?? new Set<string>()).add(dir))
  }

  /** Frees the name of a directory that was renamed or abandoned. */
  release(dir: string): void {
    const key = dir.toLowerCase()
    const same = this.reserved.get(key)
    if (same?.delete(dir) === true && same.size === 0) this.reserved.delete(key)
  }

  /**
   * Removes the directory of a failed log creation. If the removal fails, the next `claim` for the same log tries
   * again. The leftover must go, because startup could open it instead of the log's real directory.
   */
  abandon(name: string, dir: string, done: Done<void>): void {
    this.abandoned.set(name, dir)
    this.world.disk.remove(dir, (error) => {
      if (error !== null && error.code !== 'ENOENT') return done(error)
      this.abandoned.delete(name)
      this.release(dir)
      done(null)
    })
  }

  /** Creates and reserves an empty directory. The result is its path. */
  claim(topic: string, partition: number, done: Done<string>): void {
    const name = dirName(topic, partition)
    const left = this.abandoned.get(name)
    if (left !== undefined)
      return this.abandon(name, left, (error) =>
        error === null ? this.claim(topic, partition, done) : done(error, left),
      )
    const claimSuffixed = (): void => {
      const dir = `${this.path}/${suffixedDirName(topic, partition, randomHex(this.world))}`
      this.take(dir, (error) =>
        error === null ? done(null, dir) : this.world.disk.remove(dir, () => done(error, dir)),
      )
    }
    const plain = `${this.path}/${name}`
    if (!isUsableDirName(name) || this.reserved.has(plain.toLowerCase())) return claimSuffixed()
    this.take(plain, (error) => (error?.code === 'EEXIST' ? claimSuffixed() : done(error, plain)))
  }

  /**
   * Takes a directory for a new log, clearing anything left by an unfinished creation. Fails with EEXIST if the name is
   * in use.
   */
  private take(dir: string, done: Done<void>): void {
    const { disk } = this.world
    const ended: Done<void> = (error) => {
      if (error !== null) this.release(dir)
      done(error)
    }
    this.reserve(dir)
    disk.mkdir(dir, (error) => {
      if (error !== null) return ended(error)
      disk.list(dir, (listError, entries) => {
        if (listError !== null) return ended(listError)
        if (!hasNoData(entries)) return ended(new IoError('EEXIST', dir, 'the directory contains other files'))
        eachLimited(entries, 1, ({ name }, removed) => disk.remove(`${dir}/${name}`, removed), ended)
      })
    })
  }
}

/** Returns 32 random hex digits, for making a name unique. */
export function randomHex({ random }: World): string {
  const bytes = new Uint8Array(16)
  random.fill(bytes)
  return Buffer.from(bytes).toString('hex')
}
