import { type DirEntry, type Done, type File, IoError, LIMITS, type Volume, type World } from '@millrace/base'
import { call, runTask, type Task, TaskQueue } from './tasks.ts'

/** How long the disk cache is disabled after a disk error. */
const PAUSE_US = 10_000_000
const READ_TIMEOUT_US = 5_000_000
const REMOVAL_TIMEOUT_US = 5_000_000
/** The limit on concurrent reads. On a hung disk each read blocks a thread, and the logs need threads too. */
const PARALLEL_READS = 2
/**
 * The disk space that the cache leaves free, in addition to the space reserved for logs. It is capped at a tenth of the
 * file system's size.
 */
const HEADROOM_BYTES = 2 ** 30

/** Where the cache keeps its files. */
export interface DiskCacheOptions {
  readonly directory: string
  /** The node ID, which is part of the file names so that nodes can share the directory. */
  readonly nodeId: number
  readonly maxBytes: number
  /** The free space that the logs need. */
  readonly reserveBytes: () => number
}

export interface ChunkFile {
  readonly path: string
  readonly bytes: number
}

export interface ChunkFileEvents {
  /** Called when `isWritable` or `capacityBytes` may have changed. */
  changed(): void
  failed(error: IoError): void
}

/**
 * Manages the files of the chunk cache. Changes are asynchronous and run one at a time, so a slow or hung disk only
 * stops caching.
 */
export class ChunkFiles {
  /** The total size of the files. Discarded files do not count, because they are removed before the next write. */
  bytes = 0
  capacityBytes = 0
  private readonly world: World
  private readonly events: ChunkFileEvents
  private readonly reads: TaskQueue
  private readonly discarded = new Set<ChunkFile>()
  /** The calls of `removeDiscarded` that wait for their cleanup to begin. */
  private readonly removals = new Set<Done<void>>()
  private options: DiskCacheOptions | null = null
  private isEmptied = false
  private isBusy = false
  private pausedUntilUs = Number.NEGATIVE_INFINITY
  private written = 0

  constructor(world: World, events: ChunkFileEvents) {
    this.world = world
    this.events = events
    this.reads = new TaskQueue(world.timers, { parallel: PARALLEL_READS, source: 'disk cache', renewsDeadline: true })
  }

  get isWritable(): boolean {
    return this.options !== null && !this.isBusy && this.world.clock.monotonicUs() >= this.pausedUntilUs
  }

  get hasDiscarded(): boolean {
    return this.discarded.size > 0
  }

  start(options: DiskCacheOptions): void {
    this.options = options
    this.beginRemovals()
    this.maintain()
  }

  stop(): void {
    this.options = null
    this.reads.stop()
  }

  /** Removes the discarded files, and adapts the capacity to the free space. */
  maintain(): void {
    if (this.isWritable) this.change(this.cleanUp(this.options as DiskCacheOptions), () => {})
  }

  /** Awaits the running write, whose file may be discarded too, and then a cleanup. Fails if the disk hangs. */
  removeDiscarded(done: Done<void>): void {
    const timer = this.world.timers.after(REMOVAL_TIMEOUT_US, () =>
      finish(new IoError('EAGAIN', 'remote.log.cache.dir', 'the cache cannot remove its files')),
    )
    let isWaiting = true
    const finish: Done<void> = (error) => {
      timer.cancel()
      this.removals.delete(finish)
      if (isWaiting) done(error)
      isWaiting = false
    }
    this.removals.add(finish)
    this.beginRemovals()
  }

  private beginRemovals(): void {
    if (this.options === null || this.isBusy || this.removals.size === 0) return
    const served = [...this.removals]
    this.removals.clear()
    this.change(this.cleanUp(this.options), (_, error) => served.forEach((done) => done(error)))
  }

  /** Writes a chunk to a new file. Call it only while `isWritable`. The result is null if the disk is full or fails. */
  write(content: Uint8Array, done: (file: ChunkFile | null) => void): void {
    this.change(this.create(this.options as DiskCacheOptions, content), done)
  }

  discard(file: ChunkFile): void {
    this.bytes -= file.bytes
    this.discarded.add(file)
  }

  /** Reads from a cached file. After an EAGAIN error, the disk may still write to `into`. */
  read({ path }: ChunkFile, { at, into }: { at: number; into: Uint8Array }, done: Done<number>): void {
    const reading = this.withFile<number>(path, 'read', (file, ended) => file.read(at, into, ended))
    // Run open, read and close as a single call, so that the file is closed even after a timeout.
    this.reads.run(
      call<number>((ended) => runTask(reading, ended)),
      READ_TIMEOUT_US,
      done,
    )
  }

  /**
   * Drops all files and disables the disk cache for a while. Otherwise a disk that accepts writes but fails reads would
   * keep losing chunks that readers need.
   */
  fail(error: IoError): void {
    this.capacityBytes = 0
    // Do not pause if the disk is full, because the cache must remove its files at once to free space.
    if (error.code !== 'ENOSPC' || this.bytes === 0) this.pausedUntilUs = this.world.clock.monotonicUs() + PAUSE_US
    this.events.failed(error)
    this.events.changed()
  }

  private change<T>(task: Task<T | null>, done: (value: T | null, error: IoError | null) => void): void {
    this.isBusy = true
    runTask(task, (error, value) => {
      this.isBusy = false
      if (this.options === null) return
      if (error !== null) this.fail(error)
      done(error === null ? value : null, error)
      this.beginRemovals()
      this.events.changed()
    })
  }

  private *cleanUp({ directory, nodeId, maxBytes, reserveBytes }: DiskCacheOptions): Task<void> {
    const { disk } = this.world
    if (this.capacityBytes === 0) yield* call((done) => disk.mkdir(directory, done))
    if (!this.isEmptied) {
      const own = new RegExp(`^millrace-${nodeId}-\\d+\\.chunk$`)
      for (const { name, kind, size } of yield* call<readonly DirEntry[]>((done) => disk.list(directory, done)))
        if (kind === 'file' && own.test(name)) this.discarded.add({ path: `${directory}/${name}`, bytes: size })
      this.isEmptied = true
    }
    for (const file of this.discarded) {
      if (this.options === null) return
      yield* call((done) => disk.remove(file.path, (error) => done(error?.code === 'ENOENT' ? null : error)))
      this.discarded.delete(file)
    }
    const { freeBytes, totalBytes } = yield* call<Volume>((done) => disk.volume(directory, done))
    const spareBytes = freeBytes - reserveBytes() - Math.min(Math.floor(totalBytes / 10), HEADROOM_BYTES)
    if (this.world.clock.monotonicUs() >= this.pausedUntilUs)
      this.capacityBytes = Math.max(0, Math.min(maxBytes, this.bytes + spareBytes))
  }

  private *create(options: DiskCacheOptions, content: Uint8Array): Task<ChunkFile | null> {
    yield* this.cleanUp(options)
    if (this.options === null || this.bytes + content.length > this.capacityBytes) return null
    const file = {
      path: `${options.directory}/millrace-${options.nodeId}-${this.written++}.chunk`,
      bytes: content.length,
    }
    this.discarded.add(file)
    yield* this.withFile<void>(file.path, 'overwrite', (opened, done) => runTask(writePieces(opened, content), done))
    this.discarded.delete(file)
    this.bytes += file.bytes
    return file
  }

  private *withFile<T>(path: string, how: 'read' | 'overwrite', use: (file: File, done: Done<T>) => void): Task<T> {
    const file = yield* call<File>((done) => this.world.disk.open(path, how, done))
    try {
      return yield* call<T>((done) => use(file, done))
    } finally {
      yield* call((done) => file.close(() => done(null)))
    }
  }
}

function* writePieces(file: File, content: Uint8Array): Task<void> {
  const size = LIMITS.remoteCacheWriteBytes
  for (let at = 0; at < content.length; at += size)
    yield* call((done) => file.writeAt(at, [content.subarray(at, at + size)], done))
}
