import { randomUUID } from 'node:crypto'
import fs from 'node:fs'
import type { FileHandle } from 'node:fs/promises'
import { dirname, join, sep } from 'node:path'
import { IoError } from '@millrace/base'
import type { ByteRange, Done, ObjectContent, ObjectEntry, ObjectPage, ObjectQuery } from '@millrace/base'
import { Renamer } from '../disk/renamer.ts'
import { ioError } from '../io-error.ts'
import { SYSTEM_FILES, currentSystem } from '../system.ts'
import { PAGE_ENTRIES, beyondEnd, buildPage } from './backed-store.ts'
import type { ObjectBackend } from './backed-store.ts'

/**
 * The name of an empty directory that marks the store's root. If the marker disappears, the file system has been
 * unmounted and the root is only the bare mount point.
 */
const MARKER = '.millrace'
/** Matches the temporary file of an unfinished upload, and captures the upload's start time. */
const TEMPORARY = /^\.upload-(\d+)-[\da-f-]{36}$/
/** Matches the placeholder that an NFS client creates when an open file is deleted. */
const NFS_REMNANT = /^\.nfs[\da-f]+$/
/**
 * An upload syncs its file each time it has written this many bytes. That keeps the final sync short enough to meet the
 * caller's deadline.
 */
const SYNC_BYTES = 32 * 2 ** 20
const READ_BYTES = 64 * 2 ** 20
const CREATE_ATTEMPTS = 20

/**
 * Limits how many libuv pool threads a set of calls may occupy. A hung call keeps its thread even after it is
 * cancelled.
 */
class ThreadLimiter {
  private free: number
  private readonly waiting = new Set<() => void>()

  constructor(threads: number) {
    this.free = threads
  }

  /**
   * Runs `work` once a thread is free. `work` must use only one thread at a time. If `signal` is aborted during the
   * wait, `work` never runs.
   */
  async run<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    signal?.throwIfAborted()
    if (this.free > 0) this.free--
    else await this.acquire(signal)
    try {
      return await work()
    } finally {
      const [next] = this.waiting
      if (next === undefined) this.free++
      else next()
    }
  }

  private acquire(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        this.waiting.delete(leave)
        signal?.removeEventListener('abort', leave)
        if (signal?.aborted === true) reject(signal.reason)
        else resolve()
      }
      this.waiting.add(leave)
      signal?.addEventListener('abort', leave)
    })
  }
}

/**
 * All stores in the process share this limit, so that a hung network file system cannot take the threads that partition
 * logs need. Node's default pool has four threads.
 */
const threads = new ThreadLimiter(Number(process.env['UV_THREADPOOL_SIZE']) >= 16 ? 4 : 2)
const names = new Renamer(fs, currentSystem())
const rename = (from: string, to: string): Promise<void> => awaitChange((done) => names.rename(from, to, done))
const syncDir = (path: string): Promise<void> => awaitChange((done) => names.sync(path, done))

/**
 * Stores objects as files under a directory, which several processes may share. Like a bucket, the directory must
 * already exist.
 */
export class FileBackend implements ObjectBackend {
  private readonly root: string
  private readonly pageEntries: number
  private marked = false

  constructor(root: string, pageEntries: number = PAGE_ENTRIES) {
    this.root = root
    this.pageEntries = pageEntries
  }

  async write(key: string, content: ObjectContent, signal: AbortSignal): Promise<void> {
    const path = join(this.root, key)
    const temporary = join(dirname(path), `.upload-${Date.now()}-${randomUUID()}`)
    try {
      const file = await threads.run(() => this.create(key, temporary), signal)
      try {
        try {
          await fill(file, content, signal)
        } finally {
          await threads.run(() => file.close())
        }
        await this.inRoot(() => this.publish(key, temporary), signal)
      } catch (error) {
        // Remove the temporary file. If that fails, `abortUploads` removes it later.
        await threads.run(() => this.unlink(key, temporary)).catch(() => undefined)
        throw error
      }
    } catch (error) {
      if (!isMissing(error) || !ioError(path, error).path.startsWith(join(this.root, sep))) throw error
      throw new IoError('EOTHER', path, 'the upload or its directory was removed before it was complete', error)
    }
  }

  read(key: string, range: ByteRange | null, signal: AbortSignal): Promise<Uint8Array> {
    return this.inRoot(() => readRange(join(this.root, key), range), signal)
  }

  list(query: ObjectQuery, signal: AbortSignal): Promise<ObjectPage> {
    return this.inRoot(async () => {
      const entries: ObjectEntry[] = []
      for await (const entry of this.entries(query, signal)) if (entries.push(entry) > this.pageEntries) break
      return buildPage(entries, this.pageEntries)
    }, signal)
  }

  remove(key: string, signal: AbortSignal): Promise<void> {
    return this.inRoot(() => this.unlink(key, join(this.root, key)), signal)
  }

  async abortUploads(prefix: string, ageMs: number, signal: AbortSignal): Promise<void> {
    const latestMs = ageMs === 0 ? Infinity : Date.now() - ageMs
    for (const name of await this.inRoot(() => this.listNames(prefix), signal)) {
      if (name.endsWith('/')) await this.abortUploads(prefix + name, ageMs, signal)
      else if (Number(TEMPORARY.exec(name)?.[1]) <= latestMs) await this.remove(prefix + name, signal)
    }
  }

  /**
   * Runs `work`, and checks both before and afterwards that the store is still mounted. A result from an unmounted
   * directory would be wrong.
   */
  private inRoot<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    return threads.run(async () => {
      await this.checkRoot()
      try {
        return await work()
      } finally {
        await this.checkRoot()
      }
    }, signal)
  }

  private async checkRoot(): Promise<void> {
    const wasMarked = this.marked
    if (await isDirectory(join(this.root, MARKER))) this.marked = true
    else if (wasMarked)
      throw new IoError('EOTHER', this.root, `the directory ${this.root} has vanished or was emptied; mount it again`)
    else if (!(await isDirectory(this.root)))
      throw new IoError('EOTHER', this.root, `there is no directory ${this.root}; create or mount it`)
  }

  /**
   * Creates the file and its parent directories, but never the store's root. Retries if a parent disappears, because a
   * concurrent delete removes directories that are empty.
   */
  private async create(key: string, temporary: string): Promise<FileHandle> {
    for (let attempt = 1; ; attempt++) {
      await this.checkRoot()
      try {
        if (!this.marked) await makeDirectory(join(this.root, MARKER))
        for (const directory of this.parentDirectories(key).toReversed()) await makeDirectory(directory)
        return await fs.promises.open(temporary, 'wx')
      } catch (error) {
        if (!isMissing(error) || attempt === CREATE_ATTEMPTS) throw error
      }
    }
  }

  /**
   * Renames an upload to its final name, and syncs all parent directories. Even directories that already existed are
   * synced, because another writer may have just created them without syncing yet.
   */
  private async publish(key: string, temporary: string): Promise<void> {
    await rename(temporary, join(this.root, key))
    for (const directory of [...this.parentDirectories(key), this.root]) await syncDir(directory)
  }

  /** Removes a file in the directory of `key`, and the directories that this leaves empty. */
  private async unlink(key: string, path: string): Promise<void> {
    await unlessMissing(fs.promises.unlink(path))
    await unlessMissing(syncDir(dirname(path)))
    try {
      for (const directory of this.parentDirectories(key)) await fs.promises.rmdir(directory)
    } catch {
      // The directory is in use or already gone. Leaving it is harmless, because listings omit empty directories.
    }
  }

  /** The directories between a key and the root, innermost first. */
  private parentDirectories(key: string): string[] {
    const parts = key.split('/').slice(0, -1)
    return parts.map((_, up) => join(this.root, ...parts.slice(0, parts.length - up)))
  }

  private async *entries(query: ObjectQuery, signal: AbortSignal): AsyncGenerator<ObjectEntry> {
    const cursor = query.cursor ?? ''
    for (const name of await this.listNames(query.prefix)) {
      signal.throwIfAborted()
      const key = query.prefix + name
      if (name.endsWith('/') && query.delimited !== true) {
        if (key > cursor || cursor.startsWith(key)) yield* this.entries({ prefix: key, cursor }, signal)
      } else if (key > cursor && !TEMPORARY.test(name)) {
        const bytes = await this.readSize(key, signal)
        if (bytes !== null) yield { key, bytes }
      }
    }
  }

  /**
   * Returns the size of a listed entry, or null for a directory without objects.
   *
   * A file that was deleted after `readdir` gets size 0 and stays in the listing. Suppose that a writer creates file B
   * and deletes file A just after `readdir`. If A were dropped, the listing would show neither file.
   */
  private async readSize(key: string, signal: AbortSignal): Promise<number | null> {
    if (key.endsWith('/')) return (await this.entries({ prefix: key }, signal).next()).done === true ? null : 0
    return (await unlessMissing(fs.promises.stat(join(this.root, key))))?.size ?? 0
  }

  /**
   * Returns the sorted names in a directory. Subdirectories get a trailing slash, so that they sort like the keys
   * inside them.
   */
  private async listNames(prefix: string): Promise<string[]> {
    const found = await unlessMissing(fs.promises.readdir(join(this.root, prefix), { withFileTypes: true }))
    return (found ?? [])
      .filter(({ name }) => !SYSTEM_FILES.includes(name) && !NFS_REMNANT.test(name))
      .map((entry) => (entry.isDirectory() ? `${entry.name}/` : entry.name))
      .toSorted()
  }
}

/**
 * Awaits a disk operation. Rejects with the underlying system error, because object stores and disks use different
 * error codes.
 */
function awaitChange(change: (done: Done<void>) => void): Promise<void> {
  return new Promise((resolve, reject) => change((error) => (error === null ? resolve() : reject(error.cause))))
}

async function fill(file: FileHandle, content: ObjectContent, signal: AbortSignal): Promise<void> {
  let unsyncedBytes = 0
  for await (const piece of content) {
    const bytes = piece.length === 1 ? (piece[0] as Uint8Array) : Buffer.concat(piece)
    await threads.run(() => file.writeFile(bytes), signal)
    unsyncedBytes += bytes.length
    if (unsyncedBytes < SYNC_BYTES) continue
    await threads.run(() => file.datasync(), signal)
    unsyncedBytes = 0
  }
  await threads.run(() => file.sync(), signal)
}

async function readRange(path: string, wanted: ByteRange | null): Promise<Uint8Array> {
  const file = await fs.promises.open(path, 'r')
  try {
    const stats = await file.stat()
    if (stats.isDirectory()) throw new IoError('ENOENT', path, 'the object does not exist')
    const range = wanted ?? { at: 0, bytes: stats.size }
    if (range.at + range.bytes > stats.size) throw beyondEnd(path, range)
    const bytes = range.into ?? Buffer.allocUnsafeSlow(range.bytes)
    for (let at = 0; at < bytes.length;) {
      const { bytesRead } = await file.read(bytes, at, Math.min(READ_BYTES, bytes.length - at), range.at + at)
      if (bytesRead === 0) throw beyondEnd(path, range)
      at += bytesRead
    }
    return bytes
  } finally {
    await file.close()
  }
}

async function makeDirectory(path: string): Promise<void> {
  await fs.promises.mkdir(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EEXIST') throw error
  })
}

async function isDirectory(path: string): Promise<boolean> {
  return (await unlessMissing(fs.promises.stat(path)))?.isDirectory() === true
}

function unlessMissing<T>(work: Promise<T>): Promise<T | null> {
  return work.catch((error: unknown) => {
    if (isMissing(error)) return null
    throw error
  })
}

function isMissing(error: unknown): boolean {
  return ioError('', error).code === 'ENOENT'
}
