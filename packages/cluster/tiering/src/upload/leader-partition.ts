import { firstIndex, type Random, type Uuid } from '@millrace/base'
import type { TierHead } from '@millrace/metadata'
import type { TieredPartition } from '../format/types.ts'

/** `retention.ms` and `retention.bytes`; -1 is unlimited. */
export interface TotalRetention {
  readonly retentionMs: number
  readonly retentionBytes: number
}

/** A segment of the local log. It ends where the next one begins. */
export interface LocalSegment {
  readonly baseOffset: number
  readonly size: number
}

/** Erasures that are applied to a remote tier together. */
export interface TierErasure {
  readonly ids: readonly Uuid[]
  /** No later record is erased. */
  readonly end: { readonly epoch: number; readonly endOffset: number }
  /** Returns a batch without its erased records, or null if it cannot be read. */
  readonly erase: (batch: Uint8Array) => Uint8Array | null
}

/** The tiering state machine's view of a partition during one leader epoch. The methods return the current state. */
export interface LeaderPartition {
  readonly id: TieredPartition
  readonly leaderEpoch: number
  /**
   * The tiering mode. `readOnly` corresponds to `remote.log.copy.disable`. `off` means that tiered storage was
   * disabled, and only sweeps still run.
   */
  readonly mode: 'copy' | 'readOnly' | 'off'
  readonly random: Pick<Random, 'uint32'>
  /** Returns the partition's tier head. It may be stale, but includes all commits from earlier leader epochs. */
  head(): TierHead
  /**
   * Returns the oldest tier heads that restore points refer to. The objects of these heads and of all newer heads must
   * not be removed.
   */
  keptHeads?(): readonly TierHead[]
  /**
   * Whether this replica may be outdated, for example because its disk was restored from a backup. Another replica
   * could then still replace its records, so they must not be uploaded.
   */
  isSuspect(): boolean
  /** Returns the erasures that wait for this remote tier, except `finished`. All local logs are clean by then. */
  erasure?(finished: ReadonlySet<Uuid>): TierErasure | null
  localStart(): number
  /** Returns the local segments, oldest first. The last is the active segment. */
  segments(): readonly LocalSegment[]
  /** The records below this offset are committed, and so are the markers of their transactions. */
  stableEnd(): number
  retention(): TotalRetention
  /** Where the local log would start under these limits if there were no remote tier. */
  expiredEnd(limits: TotalRetention): number
  /** Returns the age of a timestamp, by the clock that retention uses. */
  ageMs(timestamp: number): number
  /**
   * Whether the broker recently started with empty disks. It then has no local history to check its wall clock against,
   * and must rely on the upload times in the bucket.
   */
  isClockNew(): boolean
  /** Whether the log began with the records of a backup. */
  wasRestored(): boolean
  /** The current time on a monotonic clock. */
  nowUs(): number
}

/**
 * Returns the offset below which retention may delete local records. Every record below it is either in a committed
 * manifest, or deleted in both tiers.
 *
 * A completed upload is not enough:
 * 1. The leader uploads offsets 100 to 199, and deletes its local segment. Followers adopt its log start.
 * 2. The leader epoch changes before the controller has committed the new head, so the commit is rejected.
 * 3. No head refers to the object, and the next sweep removes it. The records are in neither tier.
 */
export function deletableEnd(head: TierHead | null): number {
  return head === null ? 0 : Math.max(head.endOffset, head.startOffset)
}

/** The index of the first segment that begins above the offset. */
export function segmentAfter(segments: readonly LocalSegment[], offset: number): number {
  return firstIndex(segments.length, (at) => (segments[at] as LocalSegment).baseOffset > offset)
}
