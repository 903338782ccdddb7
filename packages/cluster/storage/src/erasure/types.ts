import type { Uuid } from '@millrace/base'
import type { AppliedErasures } from './checkpoint.ts'
import type { Eraser } from './eraser.ts'

/** A topic, and what is erased from it. */
export interface ErasedTopic {
  readonly id: Uuid
  readonly name: string
  readonly eraser: Eraser
  /** Whether the cluster has a topic with this ID. */
  exists(topicId: Uuid): boolean
}

/**
 * Erases records from the files of one log directory, in the I/O class of compaction. Only one change may run at a
 * time. Each can be repeated, and rejects with an `IoError` that says what it waits for.
 */
export interface ErasedDirectory<Log> {
  /** All open logs of a topic, including those that no replica uses. */
  logsOf(topicId: Uuid): readonly Log[]
  /** Rewrites a log, after a running compaction. `checked` receives the size of each finished segment. */
  eraseLog(log: Log, eraser: Eraser, checked: (bytes: number) => void): Promise<void>
  /** Erases the files of a topic that are not segments of a log. Call it once all its logs are erased. */
  eraseLeftovers(topic: ErasedTopic, isErased: (log: Log) => boolean): Promise<void>
  /** Resolves when all files are gone that the journal has written so far. */
  eraseJournal(): Promise<void>
  readApplied(): Promise<AppliedErasures>
  writeApplied(applied: AppliedErasures): Promise<void>
}
