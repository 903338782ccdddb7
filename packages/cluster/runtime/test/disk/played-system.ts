import fs from 'node:fs'
import type { FileCalls, System } from '../../src/index.ts'

const { O_DSYNC, O_RDONLY, O_RDWR } = fs.constants

function failure(code: string): NodeJS.ErrnoException {
  return Object.assign(new Error(`${code}: refused`), { code })
}

/**
 * Emulates the file system calls of another operating system on real files, and tracks what would survive a power loss.
 * Its rules come from libuv's source, independently of `system.ts`, so that it catches mistakes there.
 */
export class PlayedSystem {
  /** What would survive a power loss, by path: a file's content, or a directory's entry names. */
  readonly durable = new Map<string, string>()
  readonly calls: FileCalls
  private readonly name: System['name']
  private readonly open = new Map<number, { path: string; readonly flags: number }>()

  constructor(name: System['name']) {
    this.name = name
    const later = <T>(work: () => T, done: (error: NodeJS.ErrnoException | null, value: T) => void): void => {
      let result: [NodeJS.ErrnoException | null, T]
      try {
        result = [null, work()]
      } catch (error) {
        result = [error as NodeJS.ErrnoException, undefined as T]
      }
      setImmediate(done, ...result)
    }
    const writev = (fd: number, parts: Uint8Array[], at: number, done: () => void): void =>
      later(() => this.write(fd, parts, at), done)
    this.calls = {
      ...fs,
      open: (path, flags, mode, done) => later(() => this.openNow(path, flags, mode), done),
      openSync: (path, flags, mode) => this.openNow(path, flags, mode),
      writev: writev as unknown as typeof fs.writev,
      fsync: (fd, done) => later(() => this.sync(fd), done),
      fdatasync: (fd, done) => later(() => this.sync(fd), done),
      close: (fd, done) => later(() => void (this.open.delete(fd) && fs.closeSync(fd)), done),
      closeSync: (fd) => void (this.open.delete(fd) && fs.closeSync(fd)),
      rename: (from, to, done) => later(() => this.rename(from, to), done),
      renameSync: (from, to) => this.rename(from, to),
    }
  }

  private openNow(path: string, flags: number, mode: number): number {
    // Windows allows opening a directory for writing. The real system may not, so open it read-only.
    const fd = fs.openSync(path, this.name === 'windows' && isDirectory(path) ? O_RDONLY : flags, mode)
    this.open.set(fd, { path, flags })
    return fd
  }

  private write(fd: number, parts: Uint8Array[], at: number): number {
    const count = fs.writevSync(fd, parts, at)
    if (this.name === 'linux' && ((this.open.get(fd)?.flags ?? 0) & O_DSYNC) !== 0) this.sync(fd)
    return count
  }

  private sync(fd: number): void {
    const { path, flags } = this.open.get(fd) as { path: string; flags: number }
    if (this.name === 'windows' && (flags & O_RDWR) === 0) throw failure('EPERM')
    this.durable.set(path, isDirectory(path) ? fs.readdirSync(path).join() : fs.readFileSync(path, 'latin1'))
  }

  private rename(from: string, to: string): void {
    const isOpen = [...this.open.values()].some(({ path }) => path === to || path.startsWith(`${from}/`))
    if (this.name === 'windows' && (isOpen || isDirectory(to))) throw failure('EPERM')
    fs.renameSync(from, to)
    for (const file of this.open.values()) if (file.path === from) file.path = to
  }
}

function isDirectory(path: string): boolean {
  return fs.existsSync(path) && fs.statSync(path).isDirectory()
}
