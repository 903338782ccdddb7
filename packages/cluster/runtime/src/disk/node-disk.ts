import nodeFs from 'node:fs'
import { stat } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { type DirEntry, type Disk, type Done, type File, IoError, type OpenHow, type Volume } from '@millrace/base'
import { callbackify } from '../callbackify.ts'
import { ioError } from '../io-error.ts'
import { type System, thisSystem } from '../system.ts'
import type { FileCalls } from './file-calls.ts'
import { NameChanges } from './name-changes.ts'
import { NodeFile } from './node-file.ts'

const { O_CREAT, O_DSYNC, O_RDONLY, O_RDWR, O_TRUNC } = nodeFs.constants
/** `append` does not use O_APPEND: appends are written at an explicit position, which O_APPEND ignores. */
const FLAGS = {
  read: O_RDONLY,
  append: O_RDWR | O_CREAT,
  create: O_RDWR | O_CREAT | O_TRUNC,
  // With O_DSYNC a write returns when it is on disk, in a third of the time of a write and a sync.
  overwrite: O_RDWR | O_CREAT | O_DSYNC,
} satisfies Record<OpenHow, number>
/** Concurrent `stat` calls of one listing. Each may block a thread of the pool, which all disks share. */
const STATS_AT_ONCE = 4

function noFile(path: string): IoError {
  return new IoError('EIO', path, 'not a regular file')
}

/** Whether opening a file for reading failed only because write access was requested, too. Its syncs then fail. */
function isOnlyReadable(error: NodeJS.ErrnoException | null, how: OpenHow, flags: number): boolean {
  return how === 'read' && flags !== O_RDONLY && ['EPERM', 'EACCES', 'EROFS', 'EBUSY'].includes(error?.code ?? '')
}

/** The machine's file system. It provides the guarantees of `Disk` with the semantics of its {@link System}. */
export class NodeDisk implements Disk {
  private readonly calls: FileCalls
  private readonly system: System
  private readonly names: NameChanges

  /** Tests pass other `calls` to make system calls fail, or to simulate another system. */
  constructor(calls: FileCalls = nodeFs, system = thisSystem()) {
    this.calls = calls
    this.system = system
    this.names = new NameChanges(calls, system)
  }

  open(path: string, how: OpenHow, done: Done<File>): void {
    const { calls } = this
    const attempt = (flags: number): void =>
      calls.open(path, flags, 0o644, (error, fd) => {
        if (isOnlyReadable(error, how, flags)) return attempt(O_RDONLY)
        if (error !== null) return done(ioError(path, error), NO_FILE)
        nodeFs.fstat(fd, (failed, stats) => {
          if (failed === null && stats.isFile()) done(null, this.file(path, fd, stats.size, how))
          else calls.close(fd, () => done(ioError(path, failed ?? noFile(path)), NO_FILE))
        })
      })
    attempt(this.flags(how))
  }

  openNow(path: string, how: OpenHow): File {
    let fd = -1
    try {
      fd = this.descriptor(path, how, this.flags(how))
      const stats = nodeFs.fstatSync(fd)
      if (!stats.isFile()) throw noFile(path)
      return this.file(path, fd, stats.size, how)
    } catch (cause) {
      if (fd !== -1) nodeFs.closeSync(fd)
      throw ioError(path, cause)
    }
  }

  private descriptor(path: string, how: OpenHow, flags: number): number {
    try {
      return this.calls.openSync(path, flags, 0o644)
    } catch (error) {
      if (isOnlyReadable(error as NodeJS.ErrnoException, how, flags)) return this.descriptor(path, how, O_RDONLY)
      throw error
    }
  }

  /** A file that is opened for reading can be synced, too. */
  private flags(how: OpenHow): number {
    if (how === 'read' && this.system.syncNeedsWriteAccess) return O_RDWR
    return how === 'overwrite' && !this.system.syncsOnWrite ? FLAGS.append : FLAGS[how]
  }

  private file(path: string, fd: number, size: number, how: OpenHow): File {
    return new NodeFile(path, fd, size, how, { calls: this.calls, system: this.system })
  }

  list(path: string, done: Done<readonly DirEntry[]>, progressed?: () => void): void {
    nodeFs.readdir(path, (error, found) => {
      if (error !== null) done(ioError(path, error), [])
      else new Listing(path, found.sort(), done, progressed).start()
    })
  }

  mkdir(path: string, done: Done<void>): void {
    nodeFs.mkdir(path, { recursive: true }, (error) => done(failure(path, error)))
  }

  rename(from: string, to: string, done: Done<void>): void {
    this.names.rename(from, to, done)
  }

  renameNow(from: string, to: string): void {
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
    callbackify(mountPointOf(resolve(path)), path, done)
  }
}

/** Goes up from `path` while the parent directory is on the same device. A directory that does not exist yet is assumed to be on its parent's device. */
async function mountPointOf(path: string): Promise<string> {
  const parent = dirname(path)
  const device = await deviceOf(path)
  if (parent === path || (device !== null && device !== (await deviceOf(parent)))) return path
  return mountPointOf(parent)
}

async function deviceOf(path: string): Promise<number | null> {
  try {
    return (await stat(path)).dev
  } catch (error) {
    if (ioError(path, error).code === 'ENOENT') return null
    throw error
  }
}

/** The value passed to `done` together with an error. */
const NO_FILE = null as unknown as File

function failure(path: string, error: unknown): ReturnType<typeof ioError> | null {
  return error === null || error === undefined ? null : ioError(path, error)
}

/** One call of `list`: reads sizes and times of all entries, in the order of their names. Entries that are deleted meanwhile are omitted. */
class Listing {
  private readonly path: string
  private readonly found: readonly string[]
  private readonly done: Done<readonly DirEntry[]>
  private readonly progressed: (() => void) | undefined
  private readonly entries: (DirEntry | null)[] = []
  private asked = 0
  private completed = 0
  private failed: unknown = null

  // oxlint-disable-next-line max-params -- the arguments of `list`, and the names.
  constructor(path: string, found: readonly string[], done: Done<readonly DirEntry[]>, progressed?: () => void) {
    this.progressed = progressed
    this.path = path
    this.found = found
    this.done = done
  }

  start(): void {
    if (this.found.length === 0) this.done(null, [])
    else while (this.asked < this.found.length && this.asked < STATS_AT_ONCE) this.askNext()
  }

  private askNext(): void {
    const at = this.asked++
    const name = this.found[at] as string
    this.entries.push(null)
    nodeFs.stat(join(this.path, name), (error, stats) => {
      if (error === null) {
        const kind = stats.isDirectory() ? 'directory' : 'file'
        this.entries[at] = { name, kind, size: kind === 'file' ? stats.size : 0, modifiedMs: Math.floor(stats.mtimeMs) }
      } else if (error.code !== 'ENOENT') this.failed = error
      this.completed++
      this.progressed?.()
      if (this.asked < this.found.length) this.askNext()
      else if (this.completed === this.found.length) this.finish()
    })
  }

  private finish(): void {
    if (this.failed !== null) return this.done(ioError(this.path, this.failed), [])
    const entries = this.entries.filter((entry) => entry !== null)
    this.done(null, entries)
  }
}
