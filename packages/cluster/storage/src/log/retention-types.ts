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
