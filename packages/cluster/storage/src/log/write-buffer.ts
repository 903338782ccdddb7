import { IoError, LIMITS, type Steps, type Timer, type World } from '@millrace/base'
import type { BackgroundWork } from '../disk/background-work.ts'
import { tryIo } from '../disk/flow.ts'
import type { Chunk, Slab, TailCache } from '../segment/tail-cache.ts'

/** A log whose segment file lacks recent appends. */
export interface BufferedLog {
  /** Writes the buffered appends to the segment file. If it throws `IoError`, nothing has changed. */
  writeBuffered(): void
}

/**
 * Buffers appends so that they reach their segment files in fewer, larger writes. This needs a third of the CPU time of
 * unbuffered writes. After a crash, buffered appends are restored from the journal.
 */
export class WriteBuffer {
  /** The maximum number of bytes that one log may buffer. */
  readonly bytesPerLog: number
  private readonly tails: TailCache
  private readonly world: World
  private readonly path: string
  private readonly background: BackgroundWork
  private readonly failed: (error: IoError) => void
  private readonly isResourceExhausted: (error: IoError) => boolean
  private readonly whenResponsive: (work: () => void) => void
  /** The logs with buffered appends, in the order of their oldest ones. */
  private readonly logs = new Set<BufferedLog>()
  private bytes = 0
  private timer: Timer | null = null
  private ended = false

  constructor({ world, path, tails, background }: WriteBufferDeps, options: WriteBufferOptions) {
    this.world = world
    this.path = path
    this.bytesPerLog = options.bytesPerLog
    this.tails = tails
    this.background = background
    this.failed = options.failed
    this.isResourceExhausted = options.isResourceExhausted
    this.whenResponsive = options.whenResponsive
  }

  /** Call this when a log buffers another append. */
  add(log: BufferedLog, bytes: number): void {
    this.bytes += bytes
    this.logs.add(log)
    if (this.isOverLimit)
      for (const oldest of this.logs) {
        this.write(oldest)
        if (!this.isOverLimit) break
      }
    this.scheduleWrite()
  }

  /** The tail cache counts too, because the buffered appends of idle logs pin cache memory that busy logs need. */
  private get isOverLimit(): boolean {
    return this.bytes > LIMITS.delayedBytes || this.tails.isOverLimit
  }

  /** Call this when the buffered appends of a log were written or dropped. */
  remove(log: BufferedLog, bytes: number): void {
    this.bytes -= bytes
    this.logs.delete(log)
  }

  /**
   * Writes the buffered appends of all logs. Returns the first error, or null. The error may be a temporary resource
   * shortage or a disk failure.
   */
  writeBuffered(): IoError | null {
    let rejected: IoError | null = null
    for (const log of this.logs) {
      const error = this.write(log)
      rejected ??= error
    }
    return rejected
  }

  /** Like `writeBuffered`, but in short turns. Appends that arrive meanwhile may stay in the buffer. */
  writeInTurns(done: (error: IoError | null) => void): void {
    this.whenResponsive(() => this.background.run(this.writeEach(), done))
  }

  private *writeEach(): Steps<IoError | null> {
    let rejected: IoError | null = null
    // Iterate over a copy, because busy logs return to the end of the set, and the loop would never finish.
    for (const log of Array.from(this.logs)) {
      if (this.ended) return new IoError('ECLOSED', this.path, 'the log directory is closed')
      const error = this.logs.has(log) ? this.write(log) : null
      rejected ??= error
      yield
    }
    return rejected
  }

  private write(log: BufferedLog): IoError | null {
    const error = tryIo(() => log.writeBuffered())
    if (error === null || this.ended) return null
    if (!this.isResourceExhausted(error)) this.failed(error)
    return error
  }

  /** Stops automatic writes, leaving any remaining appends in the buffer. */
  end(): void {
    this.ended = true
    this.timer?.cancel()
    this.timer = null
  }

  private scheduleWrite(): void {
    if (this.ended || this.logs.size === 0) return
    this.timer ??= this.world.timers.after(LIMITS.delayedWriteUs, () =>
      this.writeInTurns(() => {
        this.timer = null
        this.scheduleWrite()
      }),
    )
  }
}

/** The log directory. */
interface WriteBufferDeps {
  readonly world: World
  readonly path: string
  readonly tails: TailCache
  readonly background: BackgroundWork
}

export interface WriteBufferOptions {
  readonly bytesPerLog: number
  /** Runs work in the background; see `DiskWatchdog`. */
  readonly whenResponsive: (work: () => void) => void
  /** Called when a background write fails. */
  readonly failed: (error: IoError) => void
  /** Whether an error is a resource shortage, so that a retry may succeed. See `LogDeps`. */
  readonly isResourceExhausted: (error: IoError) => boolean
}

interface Region {
  readonly slab: Slab
  readonly at: number
  to: number
}

/** The buffered appends of one log: their positions in the tail cache, in order. */
export class BufferedAppends {
  /** The offset of the first buffered record. */
  from = -1
  bytes = 0
  private regions: Region[] = []
  private readonly tails: TailCache

  constructor(tails: TailCache) {
    this.tails = tails
  }

  add(copy: Chunk): void {
    const { slab, at, end } = copy
    if (this.bytes === 0) this.from = copy.baseOffset
    this.bytes += end - at
    const last = this.regions.at(-1)
    if (last !== undefined && last.slab === slab && last.to === at) {
      last.to = end
      return
    }
    this.tails.pin(slab)
    this.regions.push({ slab, at, to: end })
  }

  get parts(): Uint8Array[] {
    return this.regions.map(({ slab, at, to }) => slab.bytes.subarray(at, to))
  }

  clear(): void {
    for (const { slab } of this.regions) this.tails.unpin(slab)
    this.regions = []
    this.bytes = 0
  }
}
