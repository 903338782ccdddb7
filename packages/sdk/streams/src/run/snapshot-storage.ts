import { randomUUID } from 'node:crypto'
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'

/**
 * Where snapshots are stored: objects of a few megabytes that are written once and never changed. Names have folders, separated by slashes. Calls can come at the
 * same time, and reject when the storage does not answer.
 */
export interface SnapshotStorage {
  /** Stores an object. Until all of it is stored, it must not be seen. */
  put(name: string, content: Uint8Array): Promise<void>
  /** Null if there is no such object. */
  get(name: string): Promise<Uint8Array | null>
  /** The names of all objects in a folder. */
  list(folder: string): Promise<readonly string[]>
  /** Deletes objects, if they exist. */
  delete(names: readonly string[]): Promise<void>
}

/** Stores snapshots in a folder, which all workers should see. */
export class FolderStorage implements SnapshotStorage {
  private readonly path: string

  constructor(path: string) {
    this.path = path
  }

  async put(name: string, content: Uint8Array): Promise<void> {
    const path = join(this.path, name)
    await mkdir(dirname(path), { recursive: true })
    const part = join(this.path, `.part-${randomUUID()}`)
    try {
      // On the disk before it has its name, so that it is whole after a power failure, too.
      await writeFile(part, content, { flush: true })
      await rename(part, path)
    } catch (error) {
      await rm(part, { force: true })
      throw error
    }
  }

  get(name: string): Promise<Uint8Array | null> {
    return readFile(join(this.path, name)).catch(nothing(null))
  }

  async list(folder: string): Promise<readonly string[]> {
    const names = await readdir(join(this.path, folder)).catch(nothing<string[]>([]))
    return names.map((name) => `${folder}/${name}`)
  }

  async delete(names: readonly string[]): Promise<void> {
    for (const name of names) await rm(join(this.path, name), { force: true })
  }
}

function nothing<T>(instead: T): (error: NodeJS.ErrnoException) => T {
  return (error) => {
    if (error.code === 'ENOENT') return instead
    throw error
  }
}
