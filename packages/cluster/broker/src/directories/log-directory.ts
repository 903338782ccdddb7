import { type Done, ErrorCode, IoError, type Timers, type Uuid } from '@millrace/base'
import type { LogDirReport } from '@millrace/metadata'
import type { LogDirectory as LogStorage, PartitionLog } from '@millrace/storage'
import type { DirectoryStatus } from '../metrics.ts'

/** A log and the directory that holds it. */
export interface FoundLog {
  readonly directory: LogDirectory
  readonly log: PartitionLog
}

/** The reason why an online log directory temporarily rejects records. */
export type UnwritableReason = 'full' | 'stalled'

/** One of this broker's log directories, and whether it can be used. */
export class LogDirectory {
  readonly logs: LogStorage
  readonly path: string
  readonly directoryId: Uuid
  /** Whether `cordoned.log.dirs` in server.properties lists this directory. */
  isCordonedInFile = false
  /** The error that took the directory offline, or null. It stays offline until the broker restarts. */
  failure: IoError | null
  /** Why the disk rejects writes, as last reported to this directory's replicas. */
  lastUnwritableReason: UnwritableReason | null = null
  /** How many replicas have their log here. */
  replicas = 0
  /** Whether the last shutdown was clean, so that no log needs recovery. */
  clean = false
  /** Whether the directory had no logs at startup, as with a newly added disk. */
  wasEmpty = false
  private readonly timers: Timers
  /** The functions that abort the pending disk calls. */
  private readonly waiting = new Set<() => void>()

  constructor(logs: LogStorage, failure: IoError | null, timers: Timers) {
    this.timers = timers
    this.logs = logs
    this.failure = failure
    this.path = logs.path
    this.directoryId = logs.directoryId
  }

  get unwritableReason(): UnwritableReason | null {
    return this.logs.stalled ? 'stalled' : this.logs.full ? 'full' : null
  }

  /** The bytes that can be added before the directory is full. Negative if it is already full. */
  get spareBytes(): number {
    return this.logs.full ? -1 : this.logs.usableBytes - this.logs.neededBytes
  }

  get stalled(): boolean {
    return this.logs.stalled
  }

  /**
   * Wraps the callback of a disk operation, so that it receives EAGAIN if the disk stalls. If the operation completes
   * later, its result is dropped.
   *
   * The error is EAGAIN even if the directory has gone offline. The caller needs to know that the operation is still
   * pending and may yet write into its buffer.
   */
  failOnStall<T>(done: Done<T>): Done<T> {
    const giveUp = (): void => this.refuse(done, this.stallError())
    if (this.stalled) giveUp()
    else this.waiting.add(giveUp)
    return (error, value) => {
      if (this.waiting.delete(giveUp)) done(error, value)
    }
  }

  /** Fails a call in a later turn, because the disk is stalled. */
  refuse<T>(done: Done<T>, error = this.failure ?? this.stallError()): void {
    this.timers.after(0, () => done(error, undefined as T))
  }

  private stallError(): IoError {
    return new IoError('EAGAIN', this.path, 'the disk does not respond')
  }

  /** Fails all pending calls. Call it when the disk stalls. */
  failPendingCalls(): void {
    for (const giveUp of this.waiting) giveUp()
    this.waiting.clear()
  }

  /** Whether the disk is falling behind, so that produced batches must wait. */
  get overloaded(): boolean {
    return this.logs.overloaded
  }

  /** Whether the size and the free space of the disk are known. */
  get isMeasured(): boolean {
    return this.logs.totalBytes > 0 && this.logs.totalBytes < Number.MAX_SAFE_INTEGER
  }

  /** The directory's state, as reported to the controller. */
  get report(): LogDirReport {
    const { directoryId, path, isCordonedInFile, logs } = this
    return { directoryId, path, isCordonedInFile, freeBytes: this.isMeasured ? Math.floor(logs.usableBytes) : 0 }
  }

  get status(): DirectoryStatus {
    const { path, logs } = this
    const { usableBytes: freeBytes, totalBytes, neededBytes, compaction, journalWrites } = logs
    const common = { path, neededBytes, compaction, journalWrites }
    if (this.failure !== null) return { ...common, state: 'offline', freeBytes: null, totalBytes: null }
    return { ...common, state: this.unwritableReason ?? 'online', freeBytes, totalBytes }
  }

  /** The directory's error code in a DescribeLogDirs response. */
  get error(): ErrorCode {
    if (this.failure !== null) return ErrorCode.KAFKA_STORAGE_ERROR
    return this.stalled ? ErrorCode.REQUEST_TIMED_OUT : ErrorCode.NONE
  }
}
