export { aclsFor, json, text } from '@millrace/client'
export type { Cut } from '@millrace/runtime'
export type { SecurityOptions, TestApplication, TestLogin } from './cluster-security.ts'
export type { ReadOptions, StableOptions, WaitOptions } from './cluster-states.ts'
export { type KillableWorld, killableWorld } from '@millrace/runtime'
export type { ImitatedService } from './imitation/services.ts'
export { freePorts } from './ports.ts'
export { checkService } from './service/check-service.ts'
export type { DriveStep, ServiceCheckOptions } from './service/options.ts'
export {
  formatServiceReport,
  type ServiceDifference,
  type ServiceEvent,
  type ServiceFinding,
  type ServiceReport,
  type ServiceRunResult,
} from './service/report.ts'
export type { Duration } from './test-clock.ts'
export type {
  Delays,
  Endpoint,
  FailureOptions,
  HoldOptions,
  RequestHold,
  TestCluster,
  TestClusterOptions,
} from './test-cluster.ts'
export { createTestCluster } from './in-process-cluster.ts'
export type { TestRecord, TestTopic } from './test-topics.ts'
