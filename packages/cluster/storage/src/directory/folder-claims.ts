import { type Done, IoError, type World } from '@millrace/base'
import { folderName, isUsableFolderName, markedFolderName } from '../disk/file-names.ts'
import { eachLimited } from '../disk/flow.ts'
import { holdsNothing } from '../segment/folder-listing.ts'

/**
 * Gives each new log an unused partition directory. That is Kafka's `<topic>-<partition>`, unless the name is reserved, is too long, differs
 * only in case from that of another log, or is taken on the disk. Then the name gets a random suffix (it is "marked").
 */
export class FolderClaims {
  private readonly world: World
  private readonly path: string
  /** The paths in use, keyed by their lowercase form. Older releases created some that differ only in case. */
  private readonly held = new Map<string, Set<string>>()
  /** The directories of failed creations that are not removed yet, by log name. They stay reserved. */
  private readonly abandoned = new Map<string, string>()

  constructor(world: World, path: string) {
    this.world = world
    this.path = path
  }

  hold(folder: string): void {
    const key = folder.toLowerCase()
    this.held.set(key, (this.held.get(key) ?? new Set<string>()).add(folder))
  }

  /** Call this when the directory was renamed or abandoned. */
  release(folder: string): void {
    const key = folder.toLowerCase()
    const same = this.held.get(key)
    if (same?.delete(folder) === true && same.size === 0) this.held.delete(key)
  }

  /** Removes the directory of a failed creation. If that fails, the next claim for this log does it: startup could prefer this directory to the new one. */
  abandon(name: string, folder: string, done: Done<void>): void {
    this.abandoned.set(name, folder)
    this.world.disk.remove(folder, (error) => {
      if (error !== null && error.code !== 'ENOENT') return done(error)
      this.abandoned.delete(name)
      this.release(folder)
      done(null)
    })
  }

  /** Creates and reserves an empty directory. The result is its path. */
  claim(topic: string, partition: number, done: Done<string>): void {
    const name = folderName(topic, partition)
    const left = this.abandoned.get(name)
    if (left !== undefined)
      return this.abandon(name, left, (error) =>
        error === null ? this.claim(topic, partition, done) : done(error, left),
      )
    const marked = (): void => {
      const folder = `${this.path}/${markedFolderName(topic, partition, randomHex(this.world))}`
      this.take(folder, (error) =>
        error === null ? done(null, folder) : this.world.disk.remove(folder, () => done(error, folder)),
      )
    }
    const plain = `${this.path}/${name}`
    if (!isUsableFolderName(name) || this.held.has(plain.toLowerCase())) return marked()
    this.take(plain, (error) => (error?.code === 'EEXIST' ? marked() : done(error, plain)))
  }

  /** Fails with EEXIST if something else has the name. Removes what an unfinished creation has left in the directory. */
  private take(folder: string, done: Done<void>): void {
    const { disk } = this.world
    const ended: Done<void> = (error) => {
      if (error !== null) this.release(folder)
      done(error)
    }
    this.hold(folder)
    disk.mkdir(folder, (error) => {
      if (error !== null) return ended(error)
      disk.list(folder, (unlisted, entries) => {
        if (unlisted !== null) return ended(unlisted)
        if (!holdsNothing(entries)) return ended(new IoError('EEXIST', folder, 'the directory contains other files'))
        eachLimited(entries, 1, ({ name }, removed) => disk.remove(`${folder}/${name}`, removed), ended)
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
