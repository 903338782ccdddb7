export { Violation } from '@millrace/history-checker'
export { KEEP_EVERYTHING } from './clients/topics.ts'
export { Throttle, whyNoThrottle } from './faults/throttle.ts'
export { type Cluster, createEnvironment, type EnvironmentOptions } from './nodes/environment.ts'
export { whyNoNamespaces } from './nodes/namespaces.ts'
export type { ProcessNode } from './nodes/process-node.ts'
export { type LogLine, type NodeProgram, ServerProcess } from './nodes/server-process.ts'
export { describeSystem, describeTotals, describeVerdict } from './page/findings.ts'
export { renderPage } from './page/render-page.ts'
export { renderServicePage } from './page/service-page.ts'
export {
  CALM_US,
  isSlow,
  LATENCY_GOAL_MS,
  lengthMs,
  timeToRecoverMs,
  unexplainedPeriods,
  type Write,
} from './run/availability.ts'
export { ownCluster, type OwnClusterOptions } from './run/own-cluster.ts'
export { type ReportFiles, writeReport } from './run/report-files.ts'
export { type ChaosOptions, runChaos } from './run/run.ts'
export type { Mix, PlannedFault } from './run/schedule.ts'
export { type FaultSummary, summarizeFaults } from './run/summary.ts'
export { type ChaosProgress, runTrial, type TrialOptions } from './run/trial.ts'
export { FAULTS, SICK_FAULTS } from './types.ts'
export type {
  Availability,
  ChaosNode,
  ChaosReport,
  Environment,
  FaultKind,
  FaultRecord,
  FaultTarget,
  Judgement,
  Link,
  Period,
  System,
  Trial,
  Workload,
  WorkloadContext,
} from './types.ts'
