// Describes the contents of an artificially aged log directory. Every record is derived from its position, so responses
// can be checked without keeping a copy.

export interface Sizes {
  /** The number of segments in the single-partition topic `history`. */
  readonly segments: number
  /** The number of leader epochs in the topic `history`, at most two per segment. */
  readonly leaderEpochs: number
  /** The number of aborted transactions in the single-partition topic `payments`, each from a different producer. */
  readonly abortedTransactions: number
  /** The number of keys in the compacted, single-partition topic `profiles`. */
  readonly keys: number
  /** The size of the last segment in each partition of `clicks`, the topic being written when the node is killed. */
  readonly lastSegmentBytes: number
  /** The bytes appended to each partition of `clicks` before the node is killed. */
  readonly appendedBytes: number
}

export const MIB = 1024 * 1024

/** Returns the sizes of the test data. A `scale` of 1 is the full-size benchmark. */
export function sizesAt(scale: number): Sizes {
  const scaled = (full: number, unit: number): number => Math.max(1, Math.round((full * scale) / unit)) * unit
  return {
    segments: scaled(50_000, 10),
    leaderEpochs: scaled(20_000, 4),
    abortedTransactions: scaled(2_000_000, COMMIT_EVERY),
    keys: scaled(20_000_000, KEYS_IN_BATCH * UPDATE_EVERY),
    lastSegmentBytes: scaled(256 * MIB, CLICK_BYTES),
    appendedBytes: scaled(32 * MIB, CLICK_BYTES),
  }
}

export const HISTORY = 'history'
export const PAYMENTS = 'payments'
export const PROFILES = 'profiles'
export const CLICKS = 'clicks'
export const CLICK_PARTITIONS = [0, 1, 2, 3] as const
/**
 * The partition of `clicks` whose first record is dated in the future. No later record has a higher timestamp, so the
 * partition's time index does not grow.
 */
export const FUTURE_PARTITION = 3

/** The start offset of every log. */
export const FIRST_OFFSET = 5_000_000_000

export const RECORDS_IN_BATCH = 5
export const RECORDS_IN_SEGMENT = 2 * RECORDS_IN_BATCH
/** The number of aborted transactions before each committed one. */
const COMMIT_EVERY = 100
export const KEYS_IN_BATCH = 1000
/** One in this many keys has a second value that has not been compacted yet. */
export const UPDATE_EVERY = 20
export const CLICK_BYTES = 16 * 1024

export const HOUR_MS = 3_600_000
const AGE_MS = 2 * 365 * 24 * HOUR_MS

export interface PartitionEnd {
  readonly topic: string
  readonly partition: number
  readonly endOffset: number
}

export class Contents {
  readonly sizes: Sizes
  /**
   * The timestamp of the last records in `history`, and of the records in the other topics. It is only an hour ago, so
   * that the producer IDs in those topics have not expired.
   */
  readonly recentMs = Date.now() - HOUR_MS

  constructor(sizes: Sizes) {
    this.sizes = sizes
  }

  get partitions(): readonly PartitionEnd[] {
    return [
      { topic: HISTORY, partition: 0, endOffset: this.historyEnd },
      { topic: PAYMENTS, partition: 0, endOffset: this.offsetOfTransaction(this.transactions) },
      { topic: PROFILES, partition: 0, endOffset: this.profilesEnd },
      ...CLICK_PARTITIONS.map((partition) => ({ topic: CLICKS, partition, endOffset: FIRST_OFFSET + this.clicks })),
    ]
  }

  // In the topic `history`, each record's value is its offset.

  get historyEnd(): number {
    return this.segmentAt(1)
  }

  /**
   * Returns the base offset of a segment of `history`. `share` is its position in the log, from 0 (start) to 1 (end).
   */
  segmentAt(share: number): number {
    return FIRST_OFFSET + Math.floor(this.sizes.segments * share) * RECORDS_IN_SEGMENT
  }

  timeOf(offset: number): number {
    return this.recentMs - (this.historyEnd - offset) * Math.floor(AGE_MS / (this.historyEnd - FIRST_OFFSET))
  }

  epochOf(offset: number): number {
    return Math.floor((Math.floor((offset - FIRST_OFFSET) / RECORDS_IN_BATCH) * this.sizes.leaderEpochs) / this.batches)
  }

  startOfEpoch(epoch: number): number {
    return FIRST_OFFSET + Math.ceil((epoch * this.batches) / this.sizes.leaderEpochs) * RECORDS_IN_BATCH
  }

  private get batches(): number {
    return (this.historyEnd - FIRST_OFFSET) / RECORDS_IN_BATCH
  }

  // In `payments`, each transaction is one record and a marker. The transaction's number is also its producer ID.

  get transactions(): number {
    return (this.sizes.abortedTransactions / COMMIT_EVERY) * (COMMIT_EVERY + 1)
  }

  isCommitted(transaction: number): boolean {
    return transaction % (COMMIT_EVERY + 1) === COMMIT_EVERY
  }

  offsetOfTransaction(transaction: number): number {
    return FIRST_OFFSET + 2 * transaction
  }

  // `profiles` has each key once, in order, and then the updates.

  get cleanedEnd(): number {
    return FIRST_OFFSET + this.sizes.keys
  }

  get profilesEnd(): number {
    return this.cleanedEnd + this.sizes.keys / UPDATE_EVERY
  }

  keyOf(offset: number): number {
    return offset < this.cleanedEnd ? offset - FIRST_OFFSET : (offset - this.cleanedEnd) * UPDATE_EVERY
  }

  // One idempotent producer has written all of `clicks`, in batches of one record.

  get clicks(): number {
    return this.sizes.lastSegmentBytes / CLICK_BYTES
  }

  get clickProducer(): number {
    return this.transactions
  }
}
