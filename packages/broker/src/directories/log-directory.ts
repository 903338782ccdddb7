import { ErrorCode, type IoError, type Uuid } from '@millrace/base'
import type { LogDirectory as LogStorage, PartitionLog } from '@millrace/storage'
import type { DirectoryStatus } from '../metrics.ts'

/** A log and the directory that holds it. */
export interface FoundLog {
  readonly directory: LogDirectory
  readonly log: PartitionLog
}

/** One of this broker's log directories, and whether it can be used. */
export class LogDirectory {
  readonly logs: LogStorage
  readonly path: string
  readonly directoryId: Uuid
  /** Why the directory is offline. Stays so until the next start of the broker. */
  failure: IoError | null
  /** The disk is full, and the replicas of this directory know it. */
  replicasKnowFull = false
  /** How many replicas have their log here. */
  replicas = 0
  /** The last stop was clean: no log needs recovery. */
  clean = false

  constructor(logs: LogStorage, failure: IoError | null) {
    this.logs = logs
    this.failure = failure
    this.path = logs.path
    this.directoryId = logs.directoryId
  }

  /** The disk has no room for records now. */
  get full(): boolean {
    return this.logs.full
  }

  /** The disk does not keep up, so produced batches have to wait. */
  get overloaded(): boolean {
    return this.logs.overloaded
  }

  get status(): DirectoryStatus {
    const { path, logs } = this
    const { usableBytes: freeBytes, totalBytes, neededBytes, compaction, journalWrites } = logs
    const common = { path, neededBytes, compaction, journalWrites }
    if (this.failure !== null) return { ...common, state: 'offline', freeBytes: null, totalBytes: null }
    return { ...common, state: logs.full ? 'full' : 'online', freeBytes, totalBytes }
  }

  get error(): ErrorCode {
    return this.failure === null ? ErrorCode.NONE : ErrorCode.KAFKA_STORAGE_ERROR
  }
}
