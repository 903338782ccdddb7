export { BrokerDisks, type DiskMove, type DiskMoveProgress, findDisk, planDiskDrain, planDiskMove } from './disks.ts'
export { type AdminClient, type OngoingMove, type ClusterView, LONG_TIMEOUT, viewCluster } from './cluster-view.ts'
export { cancelMoves, finishOngoing } from './ongoing.ts'
export { checkUncordoned, cordon, cordonStates, uncordon } from './cordon.ts'
export { drainOf, drainWarnings, rejectHidden, rejectStuck } from './drain.ts'
export { checkEmpty, emptyBroker } from './empty-broker.ts'
export {
  type BrokerLoad,
  byLoad,
  Layout,
  type PartitionSlot,
  type PlannedBroker,
  type PlannedPartition,
} from './layout.ts'
export { Mover, type MoverParts, withMover } from './mover.ts'
export { awaitMoves, type MissedMove, type MoveTarget } from './moving.ts'
export { balanceSteps, drainSteps, type Plan, planBalance, type PlannedMove, type StuckReplica } from './plan.ts'
export { MoveProgress } from './progress.ts'
export { isSilent, quorumMembers, sparesOf, sparesText, stopAdvice, votesIn, votesOf, votesWithout } from './quorum.ts'
export type { QuorumMember, Votes } from './quorum.ts'
export { type PlannedOffset, planOffsets } from './offset-reset.ts'
export { type Change, type ChangeRecord, readChangeRecords } from './changes.ts'
export { MoveThrottle, removeLeftThrottle } from './throttle.ts'
export type { Steps } from './steps.ts'
