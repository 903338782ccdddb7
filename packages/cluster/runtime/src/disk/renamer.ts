import { constants, statSync } from 'node:fs'
import { setTimeout } from 'node:timers'
import { type Done, IoError } from '@millrace/base'
import { ioError } from '../io-error.ts'
import type { System } from '../system.ts'
import type { FileCalls } from './file-calls.ts'

/**
 * The delays between retries of a rename that is blocked by an open file. They give a virus scanner, or another thread,
 * enough time to close the file.
 */
const PAUSES_MS = [5, 20, 100, 400, 1_000]
/** The retry delays for a synchronous rename. They are short, because waiting blocks the event loop. */
const SHORT_PAUSES_MS = [1, 5, 25]

/** Renames files and directories, and syncs directories to make the new names durable. */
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
      // Do not retry the rename of a directory. The open files inside it can be closed only in a later event loop turn,
      // so blocking this turn cannot help.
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
      // EPERM from `open` is a real permission error. It does not mean that directory syncs are unsupported.
      if (error?.code === 'EPERM') done(ioError(dir, error))
      else if (error !== null) ended(error)
      else calls.fsync(fd, (failed) => ended(this.closeSynced(fd, failed)))
    })
  }

  /**
   * Closes a descriptor after its sync, and returns the sync error or else the close error. A blocking close is safe,
   * because the disk has just responded and nothing is left to write.
   */
  private closeSynced(fd: number, syncError: NodeJS.ErrnoException | null): NodeJS.ErrnoException | null {
    try {
      this.calls.closeSync(fd)
      return syncError
    } catch (error) {
      return syncError ?? (error as NodeJS.ErrnoException)
    }
  }

  /**
   * Converts a rename error to an `IoError`. Windows reports EPERM for three different causes: an open file, an
   * existing directory, and a missing permission.
   */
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
