import nodeFs from 'node:fs'
import { stat } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { type DirEntry, type Disk, type Done, type File, IoError, type OpenMode, type Volume } from '@millrace/base'
import { callbackify } from '../callbackify.ts'
import { ioError } from '../io-error.ts'
import { type System, currentSystem } from '../system.ts'
import type { FileCalls } from './file-calls.ts'
import { Listing } from './listing.ts'
import { Renamer } from './renamer.ts'
import { NodeFile } from './node-file.ts'
import { OpenInodes } from './open-inodes.ts'
import { beginRemoval } from './unlinked-file.ts'
import { DIRECTORY_MODE, FILE_MODE } from './file-modes.ts'

const { O_CREAT, O_DSYNC, O_RDONLY, O_RDWR, O_TRUNC } = nodeFs.constants
/** The open flags for each mode. `append` avoids O_APPEND, which would ignore the explicit write position. */
const FLAGS = {
  read: O_RDONLY,
  append: O_RDWR | O_CREAT,
  create: O_RDWR | O_CREAT | O_TRUNC,
  // With O_DSYNC a write returns when it is on disk, in a third of the time of a write and a sync.
  overwrite: O_RDWR | O_CREAT | O_DSYNC,
} satisfies Record<OpenMode, number>

function noFile(path: string): IoError {
  return new IoError('EIO', path, 'not a regular file')
}

/**
 * Whether opening a file in `read` mode failed for lack of write access. On some systems, that mode requests write
 * access too, because syncing needs it. The file can then still be opened read-only, but cannot be synced.
 */
function isReadOnly(error: NodeJS.ErrnoException | null, mode: OpenMode, flags: number): boolean {
  return mode === 'read' && flags !== O_RDONLY && ['EPERM', 'EACCES', 'EROFS', 'EBUSY'].includes(error?.code ?? '')
}

/**
 * Implements `Disk` on the machine's file system. Differences between operating systems are described by
 * {@link System}.
 */
export class NodeDisk implements Disk {
  readonly removeGradually?: NonNullable<Disk['removeGradually']>
  private readonly inodes = new OpenInodes()
  private readonly calls: FileCalls
  private readonly system: System
  private readonly names: Renamer

  /** Tests pass other `calls` to make system calls fail, or to simulate another system. */
  constructor(calls: FileCalls = nodeFs, system = currentSystem()) {
    this.calls = calls
    this.system = system
    this.names = new Renamer(calls, system)
    if (system.removesGradually)
      this.removeGradually = (path, maxBytes, done) =>
        callbackify(beginRemoval(path, maxBytes, this.inodes), path, done)
  }

  open(path: string, mode: OpenMode, opened: Done<File>): void {
    const { calls } = this
    const ended = this.inodes.opening()
    const done: Done<File> = (error, file) => {
      ended()
      opened(error, file)
    }
    const attempt = (flags: number): void =>
      calls.open(path, flags, FILE_MODE, (error, fd) => {
        if (isReadOnly(error, mode, flags)) return attempt(O_RDONLY)
        if (error !== null) return done(ioError(path, error), NO_FILE)
        nodeFs.fstat(fd, (failed, stats) => {
          if (failed === null && stats.isFile()) done(null, this.file(path, fd, stats, mode))
          else calls.close(fd, () => done(ioError(path, failed ?? noFile(path)), NO_FILE))
        })
      })
    attempt(this.flags(mode))
  }

  openBlocking(path: string, mode: OpenMode): File {
    let fd = -1
    try {
      fd = this.descriptor(path, mode, this.flags(mode))
      const stats = nodeFs.fstatSync(fd)
      if (!stats.isFile()) throw noFile(path)
      return this.file(path, fd, stats, mode)
    } catch (cause) {
      if (fd !== -1) nodeFs.closeSync(fd)
      throw ioError(path, cause)
    }
  }

  private descriptor(path: string, mode: OpenMode, flags: number): number {
    try {
      return this.calls.openSync(path, flags, FILE_MODE)
    } catch (error) {
      if (isReadOnly(error as NodeJS.ErrnoException, mode, flags)) return this.descriptor(path, mode, O_RDONLY)
      throw error
    }
  }

  /**
   * Returns the open flags for a mode. Files opened for reading must support sync, which needs write access on some
   * systems.
   */
  private flags(mode: OpenMode): number {
    if (mode === 'read' && this.system.syncNeedsWriteAccess) return O_RDWR
    return mode === 'overwrite' && !this.system.syncsOnWrite ? FLAGS.append : FLAGS[mode]
  }

  private file(path: string, fd: number, stats: nodeFs.Stats, mode: OpenMode): File {
    const closed = this.inodes.opened(stats)
    return new NodeFile(path, fd, stats.size, mode, { calls: this.calls, system: this.system, closed })
  }

  list(path: string, done: Done<readonly DirEntry[]>, progressed?: () => void): void {
    new Listing(path, done, progressed).start()
  }

  mkdir(path: string, done: Done<void>): void {
    nodeFs.mkdir(path, { recursive: true, mode: DIRECTORY_MODE }, (error) => done(failure(path, error)))
  }

  rename(from: string, to: string, done: Done<void>): void {
    this.names.rename(from, to, done)
  }

  renameBlocking(from: string, to: string): void {
    this.names.renameNow(from, to)
  }

  remove(path: string, done: Done<void>): void {
    nodeFs.unlink(path, (error) => {
      if (error === null || error.code === 'ENOENT') return done(failure(path, error))
      nodeFs.rm(path, { recursive: true }, (failed) => done(failure(path, failed)))
    })
  }

  syncDir(path: string, done: Done<void>): void {
    this.names.sync(path, done)
  }

  volume(path: string, done: Done<Volume>): void {
    nodeFs.statfs(path, (error, stats) => {
      if (error !== null) return done(ioError(path, error), { freeBytes: 0, totalBytes: 0 })
      const { bavail, blocks, bsize } = stats
      done(null, { freeBytes: bavail * bsize, totalBytes: blocks * bsize })
    })
  }

  mountPoint(path: string, done: Done<string>): void {
    callbackify(findMountPoint(resolve(path)), path, done)
  }
}

/**
 * Finds the mount point of `path` by walking up until the device changes. A directory that does not exist yet is
 * assumed to be on its parent's device.
 */
async function findMountPoint(path: string): Promise<string> {
  const parent = dirname(path)
  const device = await readDeviceId(path)
  if (parent === path || (device !== null && device !== (await readDeviceId(parent)))) return path
  return findMountPoint(parent)
}

async function readDeviceId(path: string): Promise<number | null> {
  try {
    return (await stat(path)).dev
  } catch (error) {
    if (ioError(path, error).code === 'ENOENT') return null
    throw error
  }
}

/** A placeholder result to pass to `done` with an error. */
const NO_FILE = null as unknown as File

function failure(path: string, error: unknown): ReturnType<typeof ioError> | null {
  return error === null || error === undefined ? null : ioError(path, error)
}
