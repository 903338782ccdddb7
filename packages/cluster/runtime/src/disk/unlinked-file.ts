import { constants, type FileHandle, lstat, open, rm, unlink } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { Removal } from '@millrace/base'
import { callbackify } from '../callbackify.ts'
import type { OpenInodes } from './open-inodes.ts'

/** Implements `Disk.removeGradually`: a file keeps its blocks while it is open, and truncation frees some of them. */
export async function beginRemoval(path: string, maxBytes: number, inodes: OpenInodes): Promise<Removal> {
  const stats = await lstat(path)
  const isLarge = stats.isFile() && stats.size > maxBytes
  // A file that cannot be opened, such as a read-only one, can still be removed at once.
  const file = isLarge ? await open(path, constants.O_WRONLY | constants.O_NOFOLLOW).catch(() => null) : null
  if (file === null) {
    await (stats.isDirectory() ? rm(path, { recursive: true }) : unlink(path))
    return { freedBytes: stats.size, next: null }
  }
  return closeAtEnd(file, async () => {
    await unlink(path)
    const unlinked = await file.stat()
    const isOpen = inodes.watch(unlinked)
    // A power failure must not bring the name back with a part of the content.
    await using directory = await open(dirname(path))
    await directory.sync()
    return { freedBytes: 0, next: unlinked.nlink > 0 || isOpen() ? null : nextStep(path, file, unlinked.size) }
  })
}

function nextStep(path: string, file: FileHandle, size: number): Removal['next'] {
  const shorten = async (bytes: number): Promise<Removal> => {
    if (bytes >= size) return { freedBytes: size, next: null }
    await file.truncate(size - bytes)
    // A journaling file system frees blocks at its next commit, which would otherwise combine many steps.
    await file.datasync()
    return { freedBytes: bytes, next: nextStep(path, file, size - bytes) }
  }
  return (bytes, done) =>
    callbackify(
      closeAtEnd(file, () => shorten(bytes)),
      path,
      done,
    )
}

/** Runs a step, and closes the file if the step fails or is the last one. */
async function closeAtEnd(file: FileHandle, step: () => Promise<Removal>): Promise<Removal> {
  let removal: Removal | null = null
  try {
    removal = await step()
    return removal
  } finally {
    if (removal === null || removal.next === null) await file.close()
  }
}
