import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { Level } from 'level'
import { MillraceError } from '@millrace/base'
import { ioError } from './io-error.ts'
import { DIRECTORY_MODE } from './disk/file-modes.ts'

/** The subdirectory that holds the lock: an empty LevelDB database. */
export const DIRECTORY_LOCK = '.millrace-lock'

/** A directory that no other process can lock. */
export interface DirectoryLock {
  /** Unlocks the directory. The operating system does so too when the process exits. */
  release(): Promise<void>
}

/**
 * Locks a directory, creating it if necessary. Node has no file locks, so this borrows LevelDB's kernel lock, which is
 * released even if the process is killed. Rejects with the `MillraceError` DIRECTORY_LOCKED if any process, including
 * this one, already holds the lock.
 */
export async function lockDirectory(path: string): Promise<DirectoryLock> {
  const at = join(path, DIRECTORY_LOCK)
  try {
    await mkdir(at, { recursive: true, mode: DIRECTORY_MODE })
  } catch (error) {
    throw ioError(path, error)
  }
  return (await open(path, at)) ?? (await recreate(path, at))
}

/** Opens the lock database. Returns null if that fails for any reason other than the lock being held. */
async function open(path: string, at: string): Promise<DirectoryLock | null> {
  const level = new Level(at)
  try {
    await level.open()
  } catch (error) {
    const { code } = ((error as Error).cause ?? error) as NodeJS.ErrnoException
    if (code !== 'LEVEL_LOCKED') return null
    throw new MillraceError('DIRECTORY_LOCKED', `${path} is in use by another process.`, {
      cause: error,
      fix: 'Stop that process, or set another directory in log.dirs.',
    })
  }
  return { release: () => level.close() }
}

/** Deletes and recreates a damaged lock database, which is safe because it holds no data. */
async function recreate(path: string, at: string): Promise<DirectoryLock> {
  try {
    await rm(at, { recursive: true, force: true })
  } catch (error) {
    throw ioError(path, error)
  }
  const lock = await open(path, at)
  if (lock !== null) return lock
  throw new MillraceError('IO_FAILED', `The directory ${path} cannot be locked.`, {
    fix: 'Check that this process may write to it and that its disk is not full.',
  })
}
