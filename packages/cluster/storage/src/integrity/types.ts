import type { Done, Uuid } from '@millrace/base'
import type { BatchCheck } from '@millrace/records'

/** Identifies the logs that hold the same records. */
export interface LogIdentity {
  readonly topic: string
  readonly topicId: Uuid
  readonly incarnation: number
  readonly partition: number
}

/** The first damaged range of a segment. */
export interface Damage {
  readonly offset: number
  /** The offset of the next batch that is known to begin after the damage. */
  readonly below: number
  readonly reason: string
}

/** What compaction has done to a replica. See `spliceProblem`. */
export interface CompactionState {
  /** No value is left that a record below this offset supersedes. */
  readonly cleanedEnd: number
  /** The log's compaction mark. */
  readonly compactedEnd: number
  readonly purgedEnd: number
  readonly hasMarkers: boolean
}

/** The batches that a repair asks for. They begin with the batch that contains `from`. */
export interface WantedBatches {
  readonly from: number
  readonly below: number
  readonly maxBytes: number
}

/** Batches of another replica, and that replica's state when it read them. */
export interface Donation extends CompactionState {
  readonly batches: Uint8Array
}

/** Reads from another replica. The result is null if that replica is unreachable, or has no intact copy. */
export type Donor = (wanted: WantedBatches, done: (donation: Donation | null) => void) => void

/**
 * Why a repair has changed nothing:
 * - `noCopy`: no donor has supplied the batches.
 * - `mismatch`: the donor's batches do not fit into this log.
 * - `busy`: the log is changing.
 * - `disk`: the new segment cannot be written.
 */
export interface RepairFailure {
  readonly kind: 'noCopy' | 'mismatch' | 'busy' | 'disk'
  readonly reason: string
  /** For `noCopy`, the damaged range whose first batch no donor has. It may lie far beyond the first damage. */
  readonly missing?: Omit<Damage, 'reason'>
}

/** How a segment is scrubbed. */
export interface ScrubOptions {
  /** Called after each read of `bytes`. The scrub waits for `resume`, and is cancelled if it receives false. */
  pace?(bytes: number, resume: (isWanted: boolean) => void): void
  /** Receives the header of each intact batch, at index `at` of `bytes`. */
  onBatch?(bytes: Uint8Array, at: number): void
  /** Selects, by their headers, the batches that `onBatch` receives whole. */
  readonly needsRecords?: (header: Uint8Array, at: number) => boolean
}

/** The result of scrubbing one segment. */
export interface Scrubbed {
  readonly baseOffset: number
  readonly endOffset: number
  readonly isDamaged: boolean
  readonly hasRebuiltIndex: boolean
}

/** Finds and repairs damage in a log that stays in service. */
export interface LogIntegrity {
  /** The confirmed damage, in offset order. */
  readonly damage: readonly Damage[]
  /** The damaged ranges for which a repair has found no intact copy, in offset order. */
  readonly unrepaired: readonly Omit<Damage, 'reason'>[]
  /** The base offsets of the segments that are damaged, or that a reader suspects. */
  readonly suspects: readonly number[]
  /** Suspects the segment that contains the offset. */
  suspect(offset: number): void
  /** Returns a check of consecutive batches against the log's leader epochs. `first` is their first offset, or -1. */
  batchCheck(first: number): BatchCheck
  /** Drops the log's batches from the tail cache, so that reads come from the files. */
  evictCached(): void
  /** Finds the next offset at which a read can begin without passing the damaged batch at `offset`. */
  findResumption(offset: number, done: (offset: number) => void): void
  /**
   * Checks the segment that contains `offset`, and its indexes. It reads in the lowest I/O class, and bypasses the page
   * cache. An error means that the segment has changed or resources were short, so the scrub must be repeated.
   * `endOffset` is then -1, unless the segment was deleted or rewritten meanwhile.
   */
  scrub(offset: number, options: ScrubOptions, done: Done<Scrubbed>): void
  /** Confirms or dismisses each suspicion, and checks that known damage is still there. */
  confirm(done: Done<void>): void
  /** Replaces a damaged segment with an intact one. Only one repair of a log may run at a time. */
  repair(damage: Damage, donors: readonly Donor[], done: (failure: RepairFailure | null) => void): void
  /** Serves the repair of another replica. */
  readonly donate: Donor
  /** Gives the log up, so that it is copied again as a whole. */
  quarantine(reason: string): void
}
