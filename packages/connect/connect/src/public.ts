// The public API for connector authors. Future versions must keep these names. `index.ts` exports them too, along with
// the worker and the helpers that this repository's connectors share.
export type { Logger } from '@millrace/base'
export type { ConfigKey, ConfigKeys, ConfigOf, ConfigType } from './config.ts'
export type {
  ConfigContext,
  ConfigProblem,
  Connector,
  FailureMode,
  Properties,
  PartitionOrigin,
  SinkClosing,
  SinkConnector,
  SinkContext,
  SinkTask,
  SourceConnector,
  SourceContext,
  SourceTask,
  TaskContext,
  TopicDescription,
} from './connector.ts'
export { headerText } from './converters/header-text.ts'
export { runSink } from './harness/run-sink.ts'
export type { RecordToPut, SinkRun, SinkRunOptions } from './harness/run-sink.ts'
export { runSource } from './harness/run-source.ts'
export type { SourceRun, SourceRunOptions } from './harness/run-source.ts'
export type { HarnessOptions, TaskReports } from './harness/task-contexts.ts'
export { timeOf } from './logical-times.ts'
export { pause } from './pause.ts'
export type { PauseOptions } from './pause.ts'
export { COPIED_FROM, isTombstone, isUnavailable, NOTHING } from './record.ts'
export type {
  Data,
  Header,
  SinkOffset,
  SinkRecord,
  SourceMap,
  SourcePosition,
  SourceRecord,
  SourceRemoval,
  TopicPartition,
} from './record.ts'
export { DATE, DECIMAL, OPTIONAL_STRING, STRING, TIME, TIMESTAMP } from './schema.ts'
export type { Field, Schema, SchemaType } from './schema.ts'
export type {
  Cell,
  ComparedColumn,
  CompareOptions,
  KeyedRow,
  OpenSourceTable,
  RequestedTable,
  RowChange,
  RowImage,
  SinkChange,
  SinkVerifier,
  SourceRow,
  SourceTable,
  SourceVerifier,
  TableComparison,
  Wait,
} from './verifier.ts'
