export { checkAddresses } from './doctor/addresses.ts'
export { checkBackups, checkBucket, checkExcludedState } from './doctor/bucket.ts'
export { backupText } from './judge/backups.ts'
export { stateKindText } from './judge/budgets.ts'
export { checkCertificates } from './doctor/certificates.ts'
export { type CheckResult, toResults } from './doctor/check-result.ts'
export { checkClocks } from './doctor/clocks.ts'
export type { NodeReport } from './doctor/clocks.ts'
export {
  checkBrokers,
  checkDisks,
  checkPartitions,
  checkSettings,
  checkTopics,
  checkVersions,
} from './doctor/cluster.ts'
export { checkIntegrity } from './doctor/integrity.ts'
export { type ActivityReport, checkBudgets, checkRequests } from './doctor/requests.ts'
export { checkValidation, type ValidationReport } from './doctor/validation.ts'
export { diagnoseInvalidWrites, type InvalidWrites } from './judge/invalid-records.ts'
export { checkControllers, diagnoseRefusal } from './doctor/controllers.ts'
export { aclMissing, checkPermissions, messageAndCommand, missingAcls } from './doctor/permissions.ts'
export type { Finding, Subject } from './finding.ts'
export { findingsAbout, rankFindings } from './judge/ranking.ts'
export { expiryFinding, taskFailed, workerLost } from './judge/reported.ts'
export { diagnoseRetries, lastErrorText, releaseCommand, waitingRetriesText } from './judge/retries.ts'
export { chooseFinding, diagnoseStop, hasFinished } from './judge/stopped-groups.ts'
export { findSkew, MIN_SKEWED_LAG, type Skew, skewText } from './hot-key.ts'
export * from './node-groups.ts'
export { buildOverview, hasController, isLagKnown, UNKNOWN_GROUPS } from './overview.ts'
export type { Overview } from './overview.ts'
export type {
  BrokerState,
  ClusterSnapshot,
  DirectoryState,
  Gap,
  GroupState,
  LostMember,
  PartitionState,
  TopicState,
} from './snapshot.ts'
export type { ClusterView, History, Series } from './view.ts'
export { watchCertificates } from './watch/certificate-watch.ts'
export { ClusterWatch } from './watch/cluster-watch.ts'
export { confirmedPartitions } from './watch/liveness.ts'
export { readSubscription, stillRead } from './watch/subscriptions.ts'
export { readRecordedFindings } from './watch/recorded-findings.ts'
export { parseSamples } from './watch/metrics-text.ts'
export { type NodeRetries, retrySchedules, withErrorMessages } from './watch/retries-reader.ts'
export type { NodeEndpoints } from './watch/traffic-reader.ts'
export { diagnoseHealth } from './judge/health.ts'
