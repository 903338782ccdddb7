import type { Done } from '@millrace/base'

/** An offset in the log of the leader of `epoch`. It covers no records of later epochs. */
export interface Mark {
  readonly epoch: number
  readonly endOffset: number
}

/** The content of `purge-checkpoint`. Older releases write no compaction mark. */
export interface StoredMarks {
  readonly purge: Mark
  readonly compaction: Mark | null
}

/** What replication must know about the records that compaction has removed, here or in the log that this one was copied from. */
export interface CompactedLog {
  /** Below this offset the log may lack tombstones and transaction markers; 0 if it lacks none. */
  readonly purgedEnd: number
  /** Records were removed only in favor of later ones below this mark. Without all of those, the log may lack the latest value of a key. */
  readonly compactionMark: Mark
  /**
   * A follower adopts the `purgedEnd` of its leader, with the leader's epoch. Append nothing until `done` is called, which may be within
   * the call.
   */
  adoptPurge(mark: Mark, done: Done<void>): void
  /** Replaces the `compactionMark` of a follower. Append nothing until `done` is called, which is never within the call. */
  adoptCompaction(mark: Mark, done: Done<void>): void
}
