import { type Done, IoError, type World } from '@millrace/base'
import { dirName, isUsableDirName, suffixedDirName } from '../disk/file-names.ts'
import { eachLimited } from '../disk/flow.ts'
import { hasNoData } from '../segment/dir-listing.ts'

/**
 * Gives each new log an unused partition directory. That is Kafka's `<topic>-<partition>`, unless the name is reserved, is too long, differs
 * only in case from that of another log, or is taken on the disk. Then the name gets a random suffix (it is "marked").
 */
export class PartitionDirClaims {
  private readonly world: World
  private readonly path: string
  /** The paths in use, keyed by their lowercase form. Older releases created some that differ only in case. */
  private readonly reserved = new Map<string, Set<string>>()
  /** The directories of failed creations that are not removed yet, by log name. They stay reserved. */
  private readonly abandoned = new Map<string, string>()

  constructor(world: World, path: string) {
    this.world = world
    this.path = path
  }

  reserve(dir: string): void {
    const key = dir.toLowerCase()
    this.reserved.set(key, (this.reserved.get(key) ?? new Set<string>()).add(dir))
  }

  /** Call this when the directory was renamed or abandoned. */
  release(dir: string): void {
    const key = dir.toLowerCase()
    const same = this.reserved.get(key)
    if (same?.delete(dir) === true && same.size === 0) this.reserved.delete(key)
  }

  /** Removes the directory of a failed creation. If that fails, the next claim for this log does it: startup could prefer this directory to the new one. */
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

  /** Fails with EEXIST if something else has the name. Removes what an unfinished creation has left in the directory. */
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

/** 32 digits that make a name unique. */
export function randomHex({ random }: World): string {
  const bytes = new Uint8Array(16)
  random.fill(bytes)
  return Buffer.from(bytes).toString('hex')
}
