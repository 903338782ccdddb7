import type { Uuid } from '@millrace/base'

/** A partition's manifest, and the part of the log that it covers. */
export interface TierExtent {
  /** The name of the manifest under the partition's prefix in the bucket; null if there is none. */
  readonly manifest: string | null
  /** The offset after the last uploaded record, even if that record has expired. It is 0 without a manifest. */
  readonly endOffset: number
  /** The leader epoch of the last uploaded record, or -1 without a manifest. */
  readonly lastEpoch: number
  /** The size of the manifest's record batches. */
  readonly bytes: number
  readonly segments: number
}

/** The committed state of a partition's remote tier. Only the objects that it references are part of the log. */
export interface TierHead extends TierExtent {
  /** Increases whenever the manifest is replaced or dropped. A partition without a head has version 0. */
  readonly version: number
  /** The records below this offset are deleted in both tiers. It never decreases, and may be above `endOffset`. */
  readonly startOffset: number
}

/** A leader's request to change a {@link TierHead}. */
export interface TierCommit {
  readonly topicId: Uuid
  readonly partition: number
  readonly leaderEpoch: number
  /** Raises the head's `startOffset`; a lower value has no effect. */
  readonly startOffset: number
  /**
   * The new manifest, or null to keep the current one. It is accepted only if its `version` is the tier head's version
   * plus one.
   */
  readonly next: (TierExtent & { readonly version: number }) | null
}

/** The default tier head, for a partition that has never committed one. */
export const NO_TIER_HEAD: TierHead = Object.freeze({
  version: 0,
  startOffset: 0,
  manifest: null,
  endOffset: 0,
  lastEpoch: -1,
  bytes: 0,
  segments: 0,
})

/**
 * Returns the log start offset that clients see. That is the start of the remote tier, or the start of the local log if
 * the remote tier is empty.
 */
export function effectiveLogStart(head: TierHead | null, localLogStart: number): number {
  if (head === null) return localLogStart
  return head.startOffset < head.endOffset ? head.startOffset : Math.max(head.startOffset, localLogStart)
}
