import type { StartPosition } from '@millrace/client'

/** How much of the topics a query reads, and how much it may need. */
export interface QueryBounds {
  /** Only records of the most recent period, in milliseconds. */
  readonly sinceMs?: number | undefined
  /** Where to begin in each partition. Not together with `sinceMs`. */
  readonly from?: StartPosition | undefined
  /** Where to stop in each partition: before this offset, or before the first record at or after this time. */
  readonly to?: StartPosition | undefined
  /** Default: all. */
  readonly partitions?: readonly number[] | undefined
  /**
   * The maximum number of records per topic: the first ones after `from`, else the last ones. Default: 10,000 if neither these bounds nor the statement say where to
   * begin, otherwise all.
   */
  readonly maxRecords?: number | undefined
  /** The query fails if it would read more of a topic. Default 1 GB. */
  readonly maxBytes?: number | undefined
  /** The query fails if it takes longer. Default one minute. */
  readonly maxMs?: number | undefined
  /** The query fails if the copy of the records and the statement need more. Default 2 GB. */
  readonly maxMemoryBytes?: number | undefined
}

export const DEFAULTS = {
  maxRecords: 10_000,
  maxBytes: 1e9,
  maxMs: 60_000,
  maxMemoryBytes: 2e9,
}
