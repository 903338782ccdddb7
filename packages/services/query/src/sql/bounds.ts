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
  readonly mostRecords?: number | undefined
  /** The query fails if it would read more of a topic. Default 1 GB. */
  readonly mostBytes?: number | undefined
  /** The query fails if it takes longer. Default one minute. */
  readonly mostMs?: number | undefined
  /** The query fails if the copy of the records and the statement need more. Default 2 GB. */
  readonly mostMemoryBytes?: number | undefined
}

export const DEFAULTS = {
  mostRecords: 10_000,
  mostBytes: 1e9,
  mostMs: 60_000,
  mostMemoryBytes: 2e9,
}
