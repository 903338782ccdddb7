export { streams } from './api/app.ts'
export type {
  App,
  AppOptions,
  InputOptions,
  KeylessOption,
  NamedTableOptions,
  StreamOptions,
  TableOptions,
} from './api/app.ts'
export { aggregator, avg, bigintSum, collect, count, decimalSum, max, min, sum } from './api/aggregates.ts'
export type { Aggregate, Aggregates, Reversible, ReversibleAggregates } from './api/aggregates.ts'
export type { DistinctOptions } from './api/distinct.ts'
export type { AsOfOptions, GlobalJoinOptions, StreamJoinOptions, TableJoinOptions } from './api/joins.ts'
export type { ExpiringState, ProcessOptions } from './api/process.ts'
export type { GlobalTable, GroupedTable, OutputOptions, Stream, Table, Windowed, WithLate } from './api/stream.ts'
export type { AsyncOptions, PredictOptions } from './api/async.ts'
export type { StateOptions } from './api/table-steps.ts'
export type { ForeignKeyOptions } from './api/joins.ts'
export type { EmitOptions, Replaces, WindowOptions, WindowResult, WindowSize } from './api/window.ts'
export { decimal } from './decimal.ts'
export type { DecimalArithmetic, DecimalValue } from './decimal.ts'
export { testDriver } from './driver/test-driver.ts'
export type { TestDriver, TestDriverOptions, TestStore, TestTopic } from './driver/test-driver.ts'
export type { Duration } from './duration.ts'
export type { Description, InternalTopic } from './graph/describe.ts'
export { compareTopologies, differenceAsText } from './graph/difference.ts'
export type { TopologyDifference } from './graph/difference.ts'
export type { Incompatibility } from './graph/incompatibilities.ts'
export type { Partitioner } from './graph/node.ts'
export type { StreamRecord } from './row.ts'
export { effectOfAddedPartitions } from './run/versions/added-partitions.ts'
export type { AddedPartitionsEffect } from './run/versions/added-partitions.ts'
export { checkVersion } from './run/versions/check-version.ts'
export type { VersionCheck } from './run/versions/check-version.ts'
export type { StreamsConnection } from './run/connection.ts'
export { eraseState, planStateErasure, purgeState } from './run/erasure/erase-state.ts'
export type {
  EraseStateOptions,
  StateErasure,
  StateErasureOptions,
  StateErasurePlan,
  StateErasureRequest,
} from './run/erasure/erase-state.ts'
export type { InputMetrics, StreamsMetrics, TaskMetrics } from './run/metrics.ts'
export type { CheckOptions, QueryOptions, RunOptions, SnapshotOptions } from './run/options.ts'
export { planReset, resetApplication } from './run/reprocessing/reset.ts'
export type { ResetPlan } from './run/reprocessing/reset.ts'
export type { SnapshotStorage } from './run/state/snapshot-storage.ts'
export type { TaskStatus } from './run/tasks/task-runner.ts'
export { Worker } from './run/worker.ts'
export { WorkerStore } from './run/state/worker-store.ts'
export type { StoredEntry, StoreRange } from './run/state/worker-store.ts'
export type { KeyState, KeyTimers, ProcessContext } from './steps/process.ts'
export { bytes } from './task/as-read.ts'
export { StepError } from './task/step-error.ts'
