import type { ReadStatus } from '@millrace/tiering'

/** The kinds of calls to the bucket. An `upload` of a large segment is several requests to S3. */
export type BucketCall = 'put' | 'upload' | 'get' | 'list' | 'remove' | 'abortUploads'

/** Counters for one kind of bucket call since the broker started. */
export interface BucketCallCounts {
  requests: number
  failures: number
  bytes: number
}

/**
 * The sealed segments that are not uploaded yet, in partitions that this broker leads. Topics with
 * `remote.log.copy.disable` have none.
 */
export interface UploadBacklog {
  readonly pendingBytes: number
  readonly pendingSegments: number
  /** How long the oldest pending segment has waited, or 0 if there is none. */
  readonly oldestPendingMs: number
}

/** What DescribeLogDirs reports about the remote tier of a partition. */
export interface RemoteSizes {
  readonly bytes: number
  /** The estimated size of the whole log. Records that are in both tiers count once. */
  readonly logBytes: number
  readonly pendingBytes: number
  readonly pendingMs: number
}

/** The upload status of one topic, for the partitions that this broker leads. */
export interface TopicUploadStatus extends UploadBacklog {
  readonly topic: string
  /** If the uploads of any partition are stuck, the reason for one such partition. Otherwise null. */
  readonly blocked: string | null
}

/** Upload counters since the broker started. */
export interface UploadCounters {
  uploadedBytes: number
  uploadedSegments: number
  /** Failed steps of uploads, commits, retention and sweeps. They are retried. */
  failures: number
  lastError: { readonly message: string; readonly atMs: number } | null
  /** The number of completed sweeps for leftover objects, each covering one partition or deleted topic. */
  sweeps: number
  /** The number of objects that sweeps have removed. */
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
  /** The bucket's URL, without credentials. */
  readonly url: string
  readonly reads: ReadStatus
  readonly requests: Readonly<Record<BucketCall, Readonly<BucketCallCounts>>>
}
