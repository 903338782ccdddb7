import { randomUUID } from 'node:crypto'
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'

/**
 * Where snapshots are stored: immutable objects of a few megabytes. Names are paths, separated by slashes. Calls can be
 * concurrent, and reject if the storage does not respond.
 */
export interface SnapshotStorage {
  /** Stores an object atomically: it must not be visible until it is complete. */
  put(name: string, content: Uint8Array): Promise<void>
  /** Reads an object. Resolves with null if there is none with this name. */
  get(name: string): Promise<Uint8Array | null>
  /** The names of all objects in a directory, and those of its subdirectories or of the objects in them. */
  list(directory: string): Promise<readonly string[]>
  /** Deletes objects, if they exist. */
  delete(names: readonly string[]): Promise<void>
}

/** Stores snapshots in a directory, which all workers should share. */
export class DirectoryStorage implements SnapshotStorage {
  private readonly path: string

  constructor(path: string) {
    this.path = path
  }

  async put(name: string, content: Uint8Array): Promise<void> {
    const path = join(this.path, name)
    await mkdir(dirname(path), { recursive: true })
    // If a crash leaves this file, it is listed, and so deleted like any object that no snapshot uses.
    const part = `${path}.part-${randomUUID()}`
    try {
      // Sync before renaming, so that the file is complete even after a power failure.
      await writeFile(part, content, { flush: true })
      await rename(part, path)
    } catch (error) {
      await rm(part, { force: true })
      throw error
    }
  }

  get(name: string): Promise<Uint8Array | null> {
    return readFile(join(this.path, name)).catch(ifMissing(null))
  }

  async list(directory: string): Promise<readonly string[]> {
    const names = await readdir(join(this.path, directory)).catch(ifMissing<string[]>([]))
    return names.map((name) => `${directory}/${name}`)
  }

  async delete(names: readonly string[]): Promise<void> {
    for (const name of names) await rm(join(this.path, name), { force: true })
  }
}

function ifMissing<T>(instead: T): (error: NodeJS.ErrnoException) => T {
  return (error) => {
    if (error.code === 'ENOENT') return instead
    throw error
  }
}
