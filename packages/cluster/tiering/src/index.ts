export type * from './format/types.ts'
export * from './format/keys.ts'
export * from './format/manifest.ts'
export type { AbortedRange } from './format/segment-index.ts'
export { decodeSegmentObject, SegmentObjectWriter } from './format/segment-object.ts'
export { ManifestCache } from './read/manifest-cache.ts'
export { type JobOwner, JobRunner, type Perform, type RunningJob } from './upload/job-runner.ts'
export { Inventory } from './upload/inventory.ts'
export { deletableEnd, type LeaderPartition, segmentAfter, type TierErasure } from './upload/leader-partition.ts'
export { createPartitionTier, type PartitionTier } from './upload/partition-tier.ts'
export type { Job, TierRequest } from './upload/task.ts'
export { purgeJob, orphanScanJob } from './upload/topic-prefixes.ts'
export { RemoteReader } from './read/remote-reader.ts'
export { pendingSlice } from './read/slices.ts'
export type { ReadStatus, RemoteLog } from './read/types.ts'
export * from './format/snapshot.ts'
export { BucketOwnership } from './ownership/bucket-ownership.ts'
export { OWNERSHIP_STATES } from './ownership/ownership-state.ts'
export { isHeld, ownedStore } from './ownership/owned-store.ts'
export { type Owner, ownerName } from './ownership/owners.ts'
export * from './restore/adoption.ts'
export { Bucket, damageIn, mapConcurrently } from './restore/bucket.ts'
export { firstUploadedSince, readTier } from './restore/tier-reader.ts'
export { removeHeartbeats, Takeover } from './restore/takeover.ts'
export { type Extent, type SavedLog } from './points/format.ts'
export { type ListedPoint, POINTS_PREFIX } from './points/keys.ts'
export { PackWriter } from './points/pack.ts'
export {
  checkPoint,
  unsavedRanges,
  describeIncomplete,
  isIncomplete,
  type DamageHandler,
  listPoints,
  openPoint,
  readLogs,
  type RestorePoint,
  type SavedBatches,
} from './points/reader.ts'
export { AbandonedPartitions } from './points/abandoned-partitions.ts'
export type * from './points/calls.ts'
export { expirePoints, oldestHeads, type References } from './points/expiry.ts'
export type { DamagedRange } from './points/extent-check.ts'
export { SavedCopies, type SavedCopy, selectBatches, UNCOMPACTED, type WantedCopy } from './points/saved-copies.ts'
export { uploadLogs } from './points/upload.ts'
export { type PointContent, PointWriter } from './points/writer.ts'
export { SavedErasures } from './points/saved-erasures.ts'
export { SegmentRewrite } from './upload/segment-rewrite.ts'
