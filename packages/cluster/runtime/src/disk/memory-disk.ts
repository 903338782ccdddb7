import { IoError, type Volume } from '@millrace/base'
import type { Clock, DirEntry, Disk, Done, File, IoErrorCode, OpenMode } from '@millrace/base'
import { DeferredTurns, type Turns } from '../turns.ts'
import { MemoryBytes } from './memory-bytes.ts'
import { MemoryFile } from './memory-file.ts'
import type { MemoryNode, MemorySpace } from './memory-space.ts'

/** How a {@link MemoryDisk} behaves. */
export interface MemoryDiskOptions {
  readonly clock: Clock
  /** The size of the disk. Appends past it fail with ENOSPC. */
  readonly quotaBytes?: number
  /** Schedules the completion of calls. By default they complete in the next event loop turn. */
  readonly turns?: Turns
}

interface Directory {
  readonly entries: Map<string, MemoryNode | Directory>
  modifiedMs: number
}

/** A disk in memory with the errors and the open-file semantics of a real one. */
export class MemoryDisk implements Disk, MemorySpace {
  readonly clock: Clock
  readonly turns: Turns
  private readonly quotaBytes: number
  private readonly root: Directory
  private usedBytes = 0

  constructor(options: MemoryDiskOptions) {
    this.clock = options.clock
    this.turns = options.turns ?? new DeferredTurns()
    this.quotaBytes = options.quotaBytes ?? 2 ** 42
    this.root = { entries: new Map(), modifiedMs: this.clock.wallMs() }
  }

  take(bytes: number): boolean {
    if (this.usedBytes + bytes > this.quotaBytes) return false
    this.usedBytes += bytes
    return true
  }

  open(path: string, mode: OpenMode, done: Done<File>): void {
    this.complete(path, done, () => this.openBlocking(path, mode))
  }

  openBlocking(path: string, mode: OpenMode): File {
    const { dir, name } = this.resolve(path)
    let node = dir.entries.get(name)
    if (node !== undefined && isDirectory(node)) throw new IoError('EIO', path, 'not a regular file')
    if (node === undefined && mode === 'read') throw new IoError('ENOENT', path, 'no such file')
    if (node === undefined) {
      node = { bytes: new MemoryBytes(), modifiedMs: this.clock.wallMs() }
      this.link(dir, name, node)
    }
    const file = new MemoryFile(path, node, mode, this)
    if (mode === 'create') file.truncateBlocking(0)
    return file
  }

  list(path: string, done: Done<readonly DirEntry[]>): void {
    this.complete(path, done, () => {
      const entries = [...this.dir(path).entries].map(([name, node]) => toDirEntry(name, node))
      return entries.sort((a, b) => (a.name < b.name ? -1 : 1))
    })
  }

  mkdir(path: string, done: Done<void>): void {
    this.complete(path, done, () => {
      let dir = this.root
      for (const name of names(path)) {
        let next = dir.entries.get(name)
        if (next === undefined) this.link(dir, name, (next = { entries: new Map(), modifiedMs: this.clock.wallMs() }))
        if (!isDirectory(next)) throw new IoError('EEXIST', path, 'a file with this name exists')
        dir = next
      }
    })
  }

  rename(from: string, to: string, done: Done<void>): void {
    this.complete(from, done, () => this.renameBlocking(from, to))
  }

  renameBlocking(from: string, to: string): void {
    if (isWithin(names(from), names(to))) throw new IoError('EIO', from, 'a directory cannot be moved into itself')
    const source = this.resolve(from)
    const target = this.resolve(to)
    const node = source.dir.entries.get(source.name)
    if (node === undefined) throw new IoError('ENOENT', from, 'no such file')
    const replaced = target.dir.entries.get(target.name)
    if (replaced === node) return
    if (replaced !== undefined) this.checkReplaceable(node, replaced, to)
    if (replaced !== undefined && !isDirectory(replaced)) this.unlink(replaced)
    source.dir.entries.delete(source.name)
    this.link(target.dir, target.name, node)
  }

  remove(path: string, done: Done<void>): void {
    this.complete(path, done, () => {
      const { dir, name } = this.resolve(path)
      const node = dir.entries.get(name)
      if (node === undefined) throw new IoError('ENOENT', path, 'no such file')
      this.unlink(node)
      dir.entries.delete(name)
      dir.modifiedMs = this.clock.wallMs()
    })
  }

  syncDir(path: string, done: Done<void>): void {
    this.complete(path, done, () => void this.dir(path))
  }

  volume(path: string, done: Done<Volume>): void {
    this.complete(path, done, () => {
      if (names(path).length > 0 && !this.exists(path)) throw new IoError('ENOENT', path, 'no such file')
      return { freeBytes: this.quotaBytes - this.usedBytes, totalBytes: this.quotaBytes }
    })
  }

  /** Runs `work` now, so that calls take effect in their order, and calls `done` later. */
  private complete<T>(path: string, done: Done<T>, work: () => T): void {
    let value: T
    try {
      value = work()
    } catch (error) {
      if (!(error instanceof IoError)) throw error
      return this.turns.later(() => done(new IoError(error.code, path, error.message), undefined as T))
    }
    this.turns.later(() => done(null, value))
  }

  private link(dir: Directory, name: string, node: MemoryNode | Directory): void {
    dir.entries.set(name, node)
    dir.modifiedMs = this.clock.wallMs()
  }

  /** Frees the space at once; a real disk does so when the last open file is closed. */
  private unlink(node: MemoryNode | Directory): void {
    if (!isDirectory(node)) this.take(-node.bytes.release())
    else for (const inner of node.entries.values()) this.unlink(inner)
  }

  private checkReplaceable(node: MemoryNode | Directory, replaced: MemoryNode | Directory, path: string): void {
    let code: IoErrorCode | null = null
    if (isDirectory(node) !== isDirectory(replaced)) code = isDirectory(node) ? 'ENOENT' : 'EIO'
    else if (isDirectory(replaced) && replaced.entries.size > 0) code = 'EEXIST'
    if (code !== null) throw new IoError(code, path, 'cannot be replaced')
  }

  private exists(path: string): boolean {
    const { dir, name } = this.resolve(path)
    return dir.entries.has(name)
  }

  private resolve(path: string): { dir: Directory; name: string } {
    const all = names(path)
    const name = all.pop()
    if (name === undefined) throw new IoError('EACCES', path, 'the root cannot be changed')
    return { dir: this.walk(all, path), name }
  }

  private dir(path: string): Directory {
    return this.walk(names(path), path)
  }

  private walk(all: readonly string[], path: string): Directory {
    let dir = this.root
    for (const name of all) {
      const next = dir.entries.get(name)
      if (next === undefined || !isDirectory(next)) throw new IoError('ENOENT', path, 'no such directory')
      dir = next
    }
    return dir
  }
}

function isDirectory(node: MemoryNode | Directory): node is Directory {
  return 'entries' in node
}

function toDirEntry(name: string, node: MemoryNode | Directory): DirEntry {
  if (isDirectory(node)) return { name, kind: 'directory', size: 0, modifiedMs: node.modifiedMs }
  return { name, kind: 'file', size: node.bytes.size, modifiedMs: node.modifiedMs }
}

function names(path: string): string[] {
  return path.split('/').filter((name) => name !== '' && name !== '.')
}

function isWithin(outer: readonly string[], inner: readonly string[]): boolean {
  return inner.length > outer.length && outer.every((name, at) => inner[at] === name)
}
