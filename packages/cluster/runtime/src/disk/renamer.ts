import { constants, statSync } from 'node:fs'
import { setTimeout } from 'node:timers'
import { type Done, IoError } from '@millrace/base'
import { ioError } from '../io-error.ts'
import type { System } from '../system.ts'
import type { FileCalls } from './file-calls.ts'

/** The backoff between retries of a rename that an open file prevents. A virus scanner, or a close on another thread, finishes within it. */
const PAUSES_MS = [5, 20, 100, 400, 1_000]
/** The same for a synchronous rename, which blocks the event loop. */
const SHORT_PAUSES_MS = [1, 5, 25]

/** Renames files and directories, and syncs their names. */
export class Renamer {
  private readonly calls: FileCalls
  private readonly system: System

  constructor(calls: FileCalls, system: System) {
    this.calls = calls
    this.system = system
  }

  rename(from: string, to: string, done: Done<void>, attempt = 0): void {
    this.calls.rename(from, to, (cause) => {
      const error = cause === null ? null : this.toIoError(from, to, cause)
      const pauseMs = PAUSES_MS[attempt]
      if (error?.code !== 'EBUSY' || pauseMs === undefined) done(error)
      else setTimeout(() => this.rename(from, to, done, attempt + 1), pauseMs)
    })
  }

  renameNow(from: string, to: string, attempt = 0): void {
    try {
      this.calls.renameSync(from, to)
    } catch (cause) {
      const error = this.toIoError(from, to, cause as NodeJS.ErrnoException)
      const pauseMs = SHORT_PAUSES_MS[attempt]
      // The files in a directory are closed in later turns, so waiting would not help.
      if (error.code !== 'EBUSY' || pauseMs === undefined || isDirectory(from)) throw error
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pauseMs)
      this.renameNow(from, to, attempt + 1)
    }
  }

  sync(dir: string, done: Done<void>): void {
    const { calls, system } = this
    const ended = (error: NodeJS.ErrnoException | null): void =>
      done(error === null || system.noDirectorySync.includes(error.code ?? '') ? null : ioError(dir, error))
    calls.open(dir, system.syncNeedsWriteAccess ? constants.O_RDWR : constants.O_RDONLY, 0o644, (error, fd) => {
      // A permission error is unrelated to the file system.
      if (error?.code === 'EPERM') done(ioError(dir, error))
      else if (error !== null) ended(error)
      else calls.fsync(fd, (failed) => ended(this.closeSynced(fd, failed)))
    })
  }

  /** The disk has just responded and nothing is left to write, so this needs no thread. Returns the first error. */
  private closeSynced(fd: number, syncError: NodeJS.ErrnoException | null): NodeJS.ErrnoException | null {
    try {
      this.calls.closeSync(fd)
      return syncError
    } catch (error) {
      return syncError ?? (error as NodeJS.ErrnoException)
    }
  }

  /** Windows has one error for a file that is open, a directory that exists, and a missing permission. */
  private toIoError(from: string, to: string, cause: NodeJS.ErrnoException): IoError {
    if (!this.system.openFilesBlockRenames || cause.code !== 'EPERM') return ioError(from, cause)
    return new IoError(isDirectory(to) ? 'EEXIST' : 'EBUSY', from, cause.message, cause)
  }
}

function isDirectory(path: string): boolean {
  try {
    return statSync(path).isDirectory()
  } catch {
    return false
  }
}
