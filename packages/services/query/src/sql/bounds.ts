import type { StartPosition } from '@millrace/client'

/** Limits on what a query reads, and on its time and memory. */
export interface QueryBounds {
  /** Reads only the records of the last `sinceMs` milliseconds. */
  readonly sinceMs?: number | undefined
  /** Where to begin in each partition. Cannot be combined with `sinceMs`. */
  readonly from?: StartPosition | undefined
  /** Where to stop in each partition: before this offset, or before the first record at or after this time. */
  readonly to?: StartPosition | undefined
  /** The partitions to read. Default: all. */
  readonly partitions?: readonly number[] | undefined
  /**
   * The maximum number of records to read per topic. If `from` is set, the first records after it are read, and
   * otherwise the newest records. Default: no limit.
   */
  readonly maxRecords?: number | undefined
  /** Whether a key or value that cannot be decoded counts as null. By default, it fails the query. */
  readonly skipUndecodable?: boolean | undefined
  /** The most bytes to read from a topic before the query fails. Default 1 GB. */
  readonly maxBytes?: number | undefined
  /** The query's timeout. Default ten minutes. */
  readonly maxMs?: number | undefined
  /** The memory limit for the loaded records and the statement. The query fails above it. Default 2 GB. */
  readonly maxMemoryBytes?: number | undefined
}

export const DEFAULTS = {
  maxBytes: 1e9,
  maxMs: 600_000,
  maxMemoryBytes: 2e9,
}
