export { coversAllTopics, isCovered } from './tiering/backup-coverage.ts'
export type { BalancerChange, BalancerProgress } from './balancer/progress.ts'
export { balancerAuditEntries, balancerSettings, balancerState, isCopyingTo, moveKey } from './balancer/stored.ts'
export type { BalancerStatus } from './balancer/stored.ts'
export { PEER_LISTENER, findPeerEndpoint } from './brokers/brokers.ts'
export type * from './image/image.ts'
export { partitionIdKey, UNASSIGNED } from './image/image.ts'
export { leaderlessPartitions, LeaderlessReport } from './partitions/leaderless.ts'
export { loginSecret } from './security/login-secret.ts'
export { deadLetterTopicProblem } from './topics/dead-letter-topics.ts'
export {
  DEAD_LETTER_TOPIC,
  DEAD_LETTERS_LEVEL,
  featureLevel,
  FEATURES,
  nodesBelow,
  shareVersion,
} from './records/features.ts'
export { createControllerMachine } from './machine.ts'
export type { ControllerMachine } from './machine.ts'
export { hasSplitDecisions, type SplitDecision } from './split-decision.ts'
export { outdatedDirectories } from './brokers/directory-generations.ts'
export { isOffline } from './brokers/offline-directories.ts'
export { awaitingUncleanElection, runningReplicas } from './partitions/unclean-candidates.ts'
export type { ReplicaRanking } from './requests.ts'
export { isElectedUncleanly } from './partitions/replicas.ts'
export { isReassigning, neededInSync, originalReplicas, targetReplicas } from './placement/reassignment.ts'
export { decodeBatch, encodeBatch, encodeRecords, joinBatch, MetadataDecodeError } from './records/records.ts'
export type { MetadataRecord, RecordValue } from './records/records.ts'
export { wasRemoved } from './security/removed-users.ts'
export type * from './requests.ts'
export { addLeadership } from './brokers/planned-stops.ts'
export { dueSuccessors } from './partitions/handovers.ts'
export {
  comparesLogs,
  describeLevelGap,
  metadataLevel,
  MIGRATION_STEP,
  NEWEST_LEVEL,
  OLDEST_LEVEL,
} from './records/levels.ts'
export { typedForm } from './records/pseudo-settings.ts'
export { TABLE_NAMES, type TableName, type TableRows } from './records/table-records.ts'
export { minInsyncReplicas } from './configs/settings.ts'
import type { ClusterImage, FollowedImage, ImageChanges } from './image/image.ts'
import { ImageState } from './image/state.ts'

/** Creates an empty image, which can load a snapshot or apply a log from its first entry. */
export function createImage(): FollowedImage {
  return new ImageState()
}
export { applyCost } from './image/changes.ts'

/**
 * Saves memory in the controller's two images. If a changed partition is now identical in both, `proposed` drops its
 * own copy and refers to the one in `committed`.
 */
export function shareMemory(proposed: ClusterImage, committed: ClusterImage, changes: ImageChanges): void {
  if (proposed instanceof ImageState && committed instanceof ImageState) proposed.share(committed, changes)
}
export type { TierCommit, TierExtent, TierHead } from './tiering/tier-head.ts'
export { effectiveLogStart, NO_TIER_HEAD } from './tiering/tier-head.ts'
export { brokerTierLocation } from './tiering/tier-location.ts'
export { isTiered } from './tiering/tiered-topics.ts'
export { mayUpload } from './tiering/tier-commits.ts'
export { restoredClusterRecords, restoreBlocker } from './tiering/restore.ts'
export { recoveredMetadata, type RecoveredTopic } from './recovered-metadata.ts'
export { logStartRecord } from './partitions/log-starts.ts'
export {
  clusterRestoreCount,
  clusterSource,
  clusterSourceRecord,
  formerClusterIds,
  readHolds,
  holdsRecord,
  isBeingCopied,
  isLoading,
  wasRestored,
  topicClosure,
  type TopicClosure,
  topicIncarnation,
  topicSource,
  topicSourceRecord,
  restoreAttempt,
  recoveringNode,
  type RestoredTopic,
  type RestoreStep,
} from './tiering/restore-state.ts'
export { configRecord } from './image/snapshot.ts'
export { isCordoned, isLogDirCordoned, type LogDirReport } from './brokers/log-dirs.ts'
export { tierGeneration } from './tiering/tier-generation.ts'
export { isRecoverable, retentionSuspendedMs } from './tiering/recoverable-topics.ts'
export { isDeleteProtected, protectionProblem } from './topics/delete-protection.ts'
export { rowRecord } from './records/records.ts'
export {
  avoidsLeadership,
  canSpare,
  demotedOnFullDisks,
  isDemoted,
  isFitToLead,
  leaderRank,
  isUnreachable,
  machineOf,
  sparedReplicas,
} from './partitions/isr-floor.ts'
export { isActive } from './partitions/partition-decider.ts'
export { changesReachability } from './brokers/reachability.ts'
export { isOutsideTerms, latestTermId } from './controller-terms.ts'
export { METADATA_TOPIC } from './topics/topics.ts'
export { automaticFactor, PENDING_FACTOR } from './placement/pending-replicas.ts'
export {
  type Erasure,
  erasureProgress,
  erasureRefusal,
  erasuresIn,
  type ErasureStage,
  mayErase,
  reachedStage,
  uncleanBrokers,
  uncleanTiers,
} from './topics/erasures.ts'
