import { IoError } from '../errors/errors.ts'
import { parentPath } from './paths.ts'
import type { Disk, Done, File } from '../world/world.ts'

/** The default size limit, which is larger than any checkpoint or meta.properties file. */
const MAX_BYTES = 64 * 1024 * 1024

/**
 * Reads a small file. The result is null if the file does not exist. Fails with EIO if the file is larger than
 * `maxBytes` (default 64 MiB), because such a file cannot be the expected one.
 */
export function readSmallFile(disk: Disk, path: string, done: Done<Uint8Array | null>, maxBytes = MAX_BYTES): void {
  disk.open(path, 'read', (error, file) => {
    if (error !== null) return error.code === 'ENOENT' ? done(null, null) : done(error, null)
    if (file.size > maxBytes)
      return closeWith(file, new IoError('EIO', path, `the file is too large (${file.size} bytes)`), done)
    const into = new Uint8Array(file.size)
    fill(file, into, 0, (failed, count) =>
      file.close(() => done(failed, failed === null ? into.subarray(0, count) : null)),
    )
  })
}

/**
 * Replaces a small file atomically, so that readers see either the old or the new content, even after a crash. The new
 * content is durable once `done` reports success. A crash or an error may leave `NAME.tmp` behind, which the next call
 * overwrites.
 */
export function replaceSmallFile(
  disk: Disk,
  directory: string,
  name: string,
  content: Uint8Array | readonly Uint8Array[],
): (done: Done<void>) => void {
  const path = `${directory}/${name}`
  const parts = content instanceof Uint8Array ? [content] : content
  return (done) => {
    disk.open(`${path}.tmp`, 'create', (error, file) => {
      if (error !== null) return done(error)
      const refused = tryAppend(file, parts)
      if (refused !== null) return closeWith(file, refused, done)
      publishFile(disk, file, path, done)
    })
  }
}

/**
 * Syncs an open file, closes it, renames it to its final name in the same directory, and syncs that directory. Content
 * and name are on disk when `done` reports success.
 *
 * Without the file sync, a power failure could leave an empty file under the final name. Without the directory sync,
 * this could happen:
 * 1. The rename succeeds, but only in the page cache.
 * 2. The caller relies on the new content, and deletes data that only the old content refers to.
 * 3. The power fails. The old file is back, and its data is gone.
 */
export function publishFile(disk: Disk, file: File, path: string, done: Done<void>): void {
  file.sync((unsynced) => {
    if (unsynced !== null) return closeWith(file, unsynced, done)
    file.close((unclosed) => {
      if (unclosed !== null) return done(unclosed)
      disk.rename(file.path, path, (unnamed) => {
        if (unnamed !== null) return done(unnamed)
        disk.syncDir(parentPath(path), done)
      })
    })
  })
}

/** Appends to a file. Returns the I/O error, or null on success. */
export function tryAppend(file: File, parts: readonly Uint8Array[]): IoError | null {
  try {
    file.appendBlocking(parts)
    return null
  } catch (error) {
    if (error instanceof IoError) return error
    throw error
  }
}

function fill(file: File, into: Uint8Array, at: number, done: Done<number>): void {
  if (at === into.length) return done(null, at)
  file.read(at, into.subarray(at), (error, count) => {
    if (error !== null || count === 0) return done(error, at)
    fill(file, into, at + count, done)
  })
}

function closeWith<T>(file: File, error: IoError, done: Done<T>): void {
  file.close(() => done(error, undefined as T))
}
