import type { Uuid } from '@millrace/base'

/** Identifies a partition's prefix in the bucket. */
export interface TieredPartition {
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: number
}

/** An object that covers the offsets from `baseOffset` up to, but not including, `endOffset`. */
export interface RemoteSpan {
  /** The name under the partition's prefix. */
  readonly name: string
  readonly baseOffset: number
  readonly endOffset: number
  /** The size of the record batches. */
  readonly bytes: number
  /** The max timestamp in the span, or -1 if no record has one. */
  readonly maxTimestamp: number
}

/** A segment object: `bytes` of record batches, followed by `indexBytes` of indexes and footer. */
export interface RemoteSegment extends RemoteSpan {
  readonly indexBytes: number
  /** The leader epoch of the last batch. */
  readonly lastEpoch: number
  readonly uploadedMs: number
  /**
   * The time of the last write to the local segment, which retention uses if the records have no timestamps. Defaults
   * to `uploadedMs`.
   */
  readonly modifiedMs?: number
}

/** An object that lists older segments, so that a manifest stays small. */
export interface ManifestPage extends RemoteSpan {
  readonly segments: number
}

/**
 * Lists a partition's uploaded segments in offset order. Older segments are listed in the separate objects that `pages`
 * refers to, and the newest directly in `segments`. Segments never overlap.
 */
export interface Manifest extends TieredPartition {
  readonly leaderEpoch: number
  readonly version: number
  readonly startOffset: number
  readonly endOffset: number
  readonly lastEpoch: number
  readonly pages: readonly ManifestPage[]
  readonly segments: readonly RemoteSegment[]
}
