export type { Logger } from '@millrace/base'
export type { ConfigKey, ConfigKeys, ConfigOf, ConfigType } from './config.ts'
export type {
  ConfigContext,
  ConfigProblem,
  Connector,
  Properties,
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
export { avroSchemaOf, schemaOfAvro } from './converters/avro-schema.ts'
export type { AvroSchema } from './converters/avro-schema.ts'
export { fromAvro, toAvro } from './converters/avro-converter.ts'
export { decodeValue, encodeValue } from './converters/json-values.ts'
export type { ValueRules } from './converters/json-values.ts'
export { decimalBytes, decimalText, isDecimal, unscaledText } from './converters/decimal.ts'
export { headerText } from './converters/header-text.ts'
export { parseExactly } from './converters/json-text.ts'
export { fileSink } from './file/file-sink.ts'
export { fileSource } from './file/file-source.ts'
export { runSink } from './harness/run-sink.ts'
export type { RecordToPut, SinkRun, SinkRunOptions } from './harness/run-sink.ts'
export { runSource } from './harness/run-source.ts'
export type { SourceRun, SourceRunOptions } from './harness/run-source.ts'
export type { HarnessOptions, Told } from './harness/task-contexts.ts'
export { timeOf } from './logical-times.ts'
export { pause } from './pause.ts'
export type { PauseOptions } from './pause.ts'
export { COPIED_FROM, isUnavailable, NOTHING } from './record.ts'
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
export { DATE, DECIMAL, OPTIONAL_STRING, orDefault, STRING, TIME, TIMESTAMP } from './schema.ts'
export type { Field, NullRule, Schema, SchemaType } from './schema.ts'
export { resolveReferences } from './settings/config-providers.ts'
export { withoutPasswords } from './settings/hidden-values.ts'
export { missingNames } from './settings/missing-names.ts'
export { readWorkerConfig } from './settings/worker-config.ts'
export type { ReadWorkerConfig, WorkerConfig } from './settings/worker-config.ts'
export type {
  Cell,
  ComparedColumn,
  KeyedRow,
  KeyWatch,
  OpenSourceTable,
  RowChange,
  RowImage,
  SinkChange,
  SinkVerifier,
  SourceRow,
  SourceTable,
  SourceVerifier,
  Wait,
} from './verifier.ts'
export type { Differences, TableReport, VerifyLine, VerifyProgress, VerifyReport } from './verify/report.ts'
export { startWorker } from './worker/worker.ts'
export type { Worker, WorkerOptions } from './worker/worker.ts'
