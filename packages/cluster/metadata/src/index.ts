export { wasCreatedWithBackups } from './backup-default.ts'
export type { BalancerChange, BalancerProgress } from './balancer/progress.ts'
export { balancerAuditEntries, balancerSettings, balancerState, isCopyingTo, moveKey } from './balancer/stored.ts'
export type { BalancerStatus } from './balancer/stored.ts'
export { PEER_LISTENER, findPeerEndpoint } from './brokers.ts'
export type * from './image.ts'
export { partitionKey, UNASSIGNED } from './image.ts'
export { leaderlessPartitions, LeaderlessReport } from './leaderless.ts'
export { loginSecret } from './login-secret.ts'
export { deadLetterTopicProblem } from './dead-letter-topics.ts'
export { DEAD_LETTERS_LEVEL, featureLevel, FEATURES, nodesBelow, shareVersion } from './features.ts'
export { createControllerMachine } from './machine.ts'
export type { ControllerMachine } from './machine.ts'
export type { SplitDecision } from './split-decision.ts'
export { isOffline } from './offline-directories.ts'
export { isElectedUncleanly } from './replicas.ts'
export { isReassigning, neededInSync, originalReplicas, targetReplicas } from './reassignment.ts'
export { decodeBatch, encodeBatch, encodeRecords, joinBatch, MetadataDecodeError } from './records.ts'
export type { MetadataRecord, RecordValue } from './records.ts'
export { wasRemoved } from './removed-users.ts'
export type * from './requests.ts'
export {
  brokersWithout,
  describeLevelGap,
  describeOutdatedNodes,
  hasSplitDecisions,
  type LevelFeature,
  levelOfFeature,
  levelOfRecord,
  metadataLevel,
  NEWEST_LEVEL,
  supports,
} from './levels.ts'
export { settingForm } from './record-forms.ts'
export { TABLE_NAMES, type TableName, type TableRows } from './table-records.ts'
export { minInsyncReplicas } from './settings.ts'
import type { ClusterImage, FollowedImage, ImageChanges } from './image.ts'
import { ImageState } from './state.ts'

/** Creates an empty image, which can load a snapshot or apply a log from its first entry. */
export function createImage(): FollowedImage {
  return new ImageState()
}
export { applyCost } from './changes.ts'

/** Lets the image of a machine free its copy of the partitions that the committed image has just changed in the same way. */
export function shareMemory(proposed: ClusterImage, committed: ClusterImage, changes: ImageChanges): void {
  if (proposed instanceof ImageState && committed instanceof ImageState) proposed.share(committed, changes)
}
export type { TierCommit, TierExtent, TierHead } from './tier-head.ts'
export { effectiveLogStart, NO_TIER_HEAD } from './tier-head.ts'
export { brokerTierLocation } from './tier-location.ts'
export { isTiered } from './tiered-topics.ts'
export { mayUpload } from './tier-commits.ts'
export { restoredClusterRecords, restoreBlocker } from './restore.ts'
export { logStartRecord } from './log-starts.ts'
export {
  clusterSource,
  clusterSourceRecord,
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
  type RestoredTopic,
  type RestoreStep,
} from './restore-state.ts'
export { configRecord } from './snapshot.ts'
export { isCordoned, isLogDirCordoned, type LogDirReport } from './log-dirs.ts'
export { tierGeneration } from './tier-generation.ts'
export { isDeleteProtected } from './delete-protection.ts'
export { rowRecord } from './records.ts'
