import type { Done } from '@millrace/base'

/** How a {@link LogCopy} is throttled. */
export interface CopyOptions {
  /** Calls `granted` in a later turn, with the number of bytes that may be copied now: from 1 to `wantedBytes`. */
  acquire(wantedBytes: number, granted: (bytes: number) => void): void
}

/** The copy of a log in another log directory. Only one of `catchUp` and `finish` may run at a time. */
export interface LogCopy<Log> {
  /** The bytes of records that are still to be copied. */
  readonly missingBytes: number
  /** Copies and syncs what the source has now. It may be called again after success, and after a shortage other than ENOSPC. */
  catchUp(done: Done<void>): void
  /**
   * Copies the rest after a successful `catchUp`; the source must get no more changes. The result is a log of the target directory that
   * equals the source and survives a power failure.
   */
  finish(highWatermark: number, done: Done<Log>): void
  /** Stops copying, and removes the files unless they have become a log. */
  close(): void
}
