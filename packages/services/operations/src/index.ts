export { BrokerDisks, type DiskMoveProgress, findDisk, planDiskDrain, planDiskMove } from './disks.ts'
export {
  type AdminClient,
  type OngoingMove,
  type ClusterView,
  LONG_TIMEOUT,
  isCordoned,
  viewCluster,
} from './cluster-view.ts'
export { blockerFix } from './conditions.ts'
export { cancelMoves } from './cancel-moves.ts'
export { finishOngoing } from './ongoing.ts'
export { checkUncordoned, cordon, cordonStates, uncordon } from './cordon.ts'
export { planDrainOrThrow, drainWarnings, rejectHidden, rejectStuck } from './drain.ts'
export { checkEmpty, emptyBroker } from './empty-broker.ts'
export { type BrokerLoad, byLoad, Layout, type PartitionSlot } from './layout.ts'
export { Mover, withMover } from './mover.ts'
export { awaitMoves, type MissedMove, type MoveTarget } from './moving.ts'
export { balanceSteps, drainSteps, type Plan, planBalance, type PlannedMove } from './plan.ts'
export { MoveProgress } from './progress.ts'
export {
  isUnresponsive,
  quorumMembers,
  toleratedFailures,
  toleranceText,
  stopAdvice,
  toQuorumStatus,
  readQuorumStatus,
  quorumWithout,
  removeVote,
  voterHealth,
} from './quorum.ts'
export type { QuorumMember, QuorumStatus } from './quorum.ts'
export { type PlannedOffset, planOffsets } from './offset-reset.ts'
export { type Change, type ChangeRecord, namesIn, readChangeRecords, shownSettings } from './changes.ts'
export { MoveThrottle } from './throttle.ts'
export { applyCluster, clusterFileSchema, exportCluster, loadClusterFile, planCluster } from './apply/api.ts'
export type { ClusterFile, LoadOptions } from './apply/file/cluster-file.ts'
export type {
  ApplyOptions,
  ClusterExport,
  ClusterPlan,
  ExportOptions,
  FieldChange,
  PlannedChange,
  PlanOptions,
  ResourceKind,
  RiskType,
  TargetOptions,
} from './apply/types.ts'
export { toPrincipal, toUser } from './apply/file/names.ts'
export { schemaText } from './schema-text.ts'
export { inferSchemaType } from './schema-type.ts'
export { checkAcls, findUnmatchableAcls } from './unmatchable-acls.ts'
export { aclWarnings } from './apply/resources/unmatched.ts'
export { findSharedPrefix } from './shared-prefix.ts'
export { readTopology, StreamsApplications } from './streams-applications.ts'
export { isPublicSetting } from './secret-settings.ts'
export { describeTopicRisks } from './apply/resources/topic-risks.ts'
export { checkStop, judgeStop, nodesText, refusalWithoutController, type StopCheck, stopEffects } from './stop-check.ts'
export { type ClusterNode, groupByMachine, NoControllerError, readNodes, readStopEvidence } from './stop-evidence.ts'
export { callWorker, streamFromWorker, type WorkerAccess, type WorkerRequest } from './connect-rest.ts'
export { type ErasurePlan, type ErasureRequest, planErasure } from './erasure.ts'
