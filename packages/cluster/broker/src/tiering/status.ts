import type { ReadStatus } from '@millrace/tiering'

/** The kinds of calls to the bucket. An `upload` of a large segment is several requests to S3. */
export type BucketCall = 'put' | 'upload' | 'get' | 'list' | 'remove' | 'abortUploads'

/** Calls of one kind since the start of the broker. */
export interface BucketCallCounts {
  requests: number
  failures: number
  bytes: number
}

/** The sealed segments that are not uploaded yet, in partitions that this broker leads. Topics with `remote.log.copy.disable` have none. */
export interface UploadBacklog {
  readonly pendingBytes: number
  readonly pendingSegments: number
  /** How long the oldest of them has waited; 0 if there is none. */
  readonly oldestPendingMs: number
}

/** What DescribeLogDirs reports about the remote tier of a partition. */
export interface RemoteSizes {
  readonly bytes: number
  /** An estimate for the whole log. Records that are in both tiers count once. */
  readonly logBytes: number
  readonly pendingBytes: number
  readonly pendingMs: number
}

/** The uploads of the partitions of one topic that this broker leads. */
export interface TopicUploadStatus extends UploadBacklog {
  readonly topic: string
  /** Why a partition makes no progress; null if nothing is in the way. */
  readonly blocked: string | null
}

/** Counts since the start of the broker. */
export interface UploadCounters {
  uploadedBytes: number
  uploadedSegments: number
  /** Failed steps of uploads, commits, retention and sweeps. They are retried. */
  failures: number
  lastError: { readonly message: string; readonly atMs: number } | null
  /** Completed sweeps of a partition's prefix, or of a deleted topic's. */
  sweeps: number
  /** The objects that they have removed. */
  sweptObjects: number
}

/** The leader's side of tiered storage. */
export interface UploadStatus extends UploadBacklog, Readonly<UploadCounters> {
  /** Increases whenever all partitions that this broker leads have completed another sweep. */
  readonly sweepRounds: number
  readonly topics: readonly TopicUploadStatus[]
}

/** The state of tiered storage on one broker. */
export interface TieringStatus extends UploadStatus {
  /** It has no credentials. */
  readonly url: string
  readonly reads: ReadStatus
  readonly requests: Readonly<Record<BucketCall, Readonly<BucketCallCounts>>>
}
