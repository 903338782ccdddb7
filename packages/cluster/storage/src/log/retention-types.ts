/** How much of a log is kept; -1 is unlimited. */
export interface RetentionLimits {
  readonly retentionMs: number
  readonly retentionBytes: number
}

/** The local retention of a log whose older records are in a remote tier. */
export interface LocalRetention extends RetentionLimits {
  /** Only sealed segments are uploaded, so a leader rolls the active one at this age, also if it is idle. */
  readonly rollMs: number
  /** Every replica rolls a segment that has records to delete, but not below this age, which prevents a flood of tiny segments. */
  readonly minRollMs: number
}

export interface RetentionOptions {
  /** Corrects a timestamp that was taken while the wall clock was wrong. */
  readonly correctTimestamp?: ((timestampMs: number) => number) | undefined
  /** Whether the replica leads. Others keep what their leader has. Default true. */
  readonly isLeader?: boolean
  /** A tiered log keeps all records from this offset on. Default 0. */
  readonly deletableEnd?: number
  /**
   * With this function the call returns quickly. If it leaves work, `again` is called in a later turn, and should repeat the call. Without
   * it the call reads the age of all expired segments itself.
   */
  readonly again?: () => void
}

/** Evaluates retention without deleting anything. */
export interface RetentionQuery {
  /** Where the oldest segment file begins. A crash can lower the log start, but not below this offset. */
  readonly storedStart: number
  /** Where the log would start if these limits applied to its sealed segments. It returns quickly, so a later call may find more. */
  expiredEnd(
    limits: RetentionLimits & Pick<RetentionOptions, 'correctTimestamp'>,
    highWatermark: number,
    nowMs: number,
  ): number
}

/** Limits for the compaction of a directory's logs. */
export interface CompactionSettings {
  /** Reads and writes together; infinity for no limit. */
  readonly bytesPerSecond: number
  /** Memory for the keys of the log that is being compacted. */
  readonly keyMapBytes: number
  /** The time that decides whether records and tombstones are old enough; without it the wall clock does. */
  readonly nowMs?: () => number
  /** What is known about the error of `nowMs`; without it there is none. */
  readonly tombstoneClock?: () => TombstoneClock
}

/** Keeps a wrong clock from shortening `delete.retention.ms`. */
export interface TombstoneClock {
  /** A delete horizon is permanent, so it is set only while the time is certain. */
  readonly isCertain: boolean
  /** Corrects a timestamp that was taken while the wall clock was wrong. */
  readonly correctTimestamp: (timestampMs: number) => number
}
