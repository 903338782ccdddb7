import type { Steps } from '@millrace/base'

/** How a log stores the state of an observer that can be too large for one turn of the event loop, or to be written whole each time. */
export interface LargeState {
  /** A full snapshot has at least this size, and not many times more. */
  readonly minSnapshotBytes: number
  /** Whether an increment can follow the snapshot that was taken at `offset`. */
  knowsChangesSince(offset: number): boolean
  /**
   * Encodes the state as it is at the first step: all of it, or an increment with the changes since the snapshot at `since`. The log appends between
   * the steps, and aborts them with `return` before a truncation.
   */
  snapshotInSteps(since: number | null): Steps<Uint8Array[]>
  /** Like `load`. An increment is added to the snapshots that were loaded before it. */
  loadInSteps(snapshot: { bytes: Uint8Array; endOffset: number; isIncrement: boolean }): Steps<boolean>
}
