import type { Logger } from '@millrace/base'
import type { ConfigKeys, ConfigOf } from './config.ts'
import type {
  SinkOffset,
  SinkRecord,
  SourceMap,
  SourcePosition,
  SourceRecord,
  SourceRemoval,
  TopicPartition,
} from './record.ts'
import type { SinkVerifier, SourceVerifier } from './verifier.ts'

/** A configuration as Kafka Connect's REST API represents it. */
export type Properties = Readonly<Record<string, string>>

/** A validation error in a configuration. */
export interface ConfigProblem {
  readonly key: string
  readonly message: string
}

/** What the functions of a connector get besides the configuration. */
export interface ConfigContext {
  /** The raw configuration, for keys whose names are not fixed, such as `column.mask.with.8.chars`. */
  readonly properties: Properties
  /** Aborted when the result is no longer needed. */
  readonly signal: AbortSignal
}

interface ConnectorClass<Keys extends ConfigKeys> {
  /** The short name in `connector.class`, such as `postgres`. */
  readonly name: string
  /** Aliases, such as the Java class whose keys it understands. */
  readonly aliases?: readonly string[]
  readonly version: string
  readonly config: Keys
  /** Whether a key that `config` lacks has an effect, because its name is not fixed, such as `column.mask.with.8.chars`. The worker warns of the others. */
  hasKey?(key: string): boolean
  /** Checks what cannot be validated key by key, for example that the database responds. Called by the REST API's validation, and by the worker before the start. */
  validate?(
    config: ConfigOf<Keys>,
    context: ConfigContext,
  ): Promise<readonly ConfigProblem[]> | readonly ConfigProblem[]
  /**
   * Divides the work among at most `tasks.max` tasks: returns for each the settings that it gets besides those of the connector. Without it a source has
   * one task, and a sink `tasks.max` tasks, which share the partitions of the topics.
   */
  taskConfigs?(
    config: ConfigOf<Keys>,
    context: ConfigContext & { readonly most: number },
  ): Promise<readonly Properties[]> | readonly Properties[]
}

/** Reads from a system and writes to topics. */
export interface SourceConnector<Keys extends ConfigKeys = ConfigKeys> extends ConnectorClass<Keys> {
  readonly kind: 'source'
  /** Whether a restart from the last offset neither duplicates nor skips records, so that the worker can write exactly once. Default: false. */
  exactlyOnce?(config: ConfigOf<Keys>): boolean
  /** Whether its records mark the transaction boundaries of the source (`endsTransaction`). Default: false. */
  endsTransactions?(config: ConfigOf<Keys>): boolean
  /** Checks a position that a user sets through the REST API. Throws if the connector could not start there. */
  checkPosition?(position: SourcePosition): void
  /** Lets `millrace connector verify` compare the tables with their topics. `offset` and `offsets` of the context follow the running tasks. */
  verifier?(context: SourceContext<ConfigOf<Keys>>): Promise<SourceVerifier>
  /** Returns a new task, each time that one starts or restarts. Open connections in its `start`, not here. */
  createTask(): SourceTask<ConfigOf<Keys>>
}

/** Reads topics and writes to a system. */
export interface SinkConnector<Keys extends ConfigKeys = ConfigKeys> extends ConnectorClass<Keys> {
  readonly kind: 'sink'
  /** Lets `millrace connector verify` compare the topics with their tables. */
  verifier?(context: TaskContext<ConfigOf<Keys>>): Promise<SinkVerifier>
  /** Returns a new task, each time that one starts or restarts. Open connections in its `start`, not here. */
  createTask(): SinkTask<ConfigOf<Keys>>
}

export type Connector<Keys extends ConfigKeys = ConfigKeys> = SourceConnector<Keys> | SinkConnector<Keys>

/** What every task gets. */
export interface TaskContext<Config> {
  readonly config: Config
  /** The raw configuration, for keys whose names are not fixed. */
  readonly properties: Properties
  readonly connector: string
  readonly task: number
  readonly log: Logger
  /** Aborted when the task must stop. `poll` and `put` should then stop waiting; errors that they throw afterwards are ignored. */
  readonly signal: AbortSignal
  /** The maximum number of bytes that this task should buffer: its share of the worker's memory. It changes when tasks start and stop. */
  readonly bufferBytes: number
  /** Reports what the task is doing or waiting for, such as `waiting for the transaction of pid 4711 since 12:04`. It is part of the task's status. */
  status(text: string): void
  /** Sets a metric of the task. */
  gauge(name: string, value: number): void
  /** Asks the worker to call `taskConfigs` again, for example because there is a new table. The tasks restart if the result differs. */
  requestTaskConfigs(): void
}

/** A connector's own setting for bad records, which overrides `errors.tolerance`: fail the task, or skip the record with or without a warning. */
export type FailureMode = 'fail' | 'warn' | 'ignore'

export interface SourceContext<Config> extends TaskContext<Config> {
  /**
   * Reports input that cannot become a record. If the settings skip it, it is counted, and the task continues after it. Otherwise this throws an error,
   * which `poll` must pass on.
   */
  reject(position: SourcePosition, error: unknown, mode?: FailureMode | null): void
  /** The last committed offset of a source partition; null if there is none. It is never older than what `committed` has reported to the task. */
  offset(partition: SourceMap): Promise<SourceMap | null>
  /** All committed offsets of the connector. Those that tasks on other workers have just committed may show later. */
  offsets(): Promise<readonly SourcePosition[]>
}

/**
 * Reads from a system. Its methods are never called concurrently, except `committed`, which may be called while `poll` waits.
 *
 * When a method throws an error whose `retriable` is true, it is retried with backoff. Any other error fails the task: the worker stops it and
 * starts a new one after a backoff, from the last committed offsets.
 */
export interface SourceTask<Config> {
  /** Called once before the first `poll`. Connect to the source here, and ask `context.offset` where to resume. */
  start?(context: SourceContext<Config>): Promise<void> | void
  /**
   * Returns the next records in order, and waits while there are none. A {@link SourcePosition} among them moves the offset without a record, and a
   * {@link SourceRemoval} deletes it. After an empty array the worker polls again. It does not poll while too much is in flight.
   */
  poll(): Promise<readonly (SourceRecord | SourcePosition | SourceRemoval)[]>
  /** The records up to these positions are in their topics, and the offsets are committed: the source may now discard them. */
  committed?(positions: readonly SourcePosition[]): Promise<void> | void
  /** Called once at the end, also when `start` has failed. */
  stop?(): Promise<void> | void
}

/** The current state of a topic. The ID changes when a topic is deleted and recreated, which also resets its offsets. */
export interface TopicDescription {
  readonly id: string
  readonly partitions: number
  /** Rises with each restore of the cluster, which keeps the ID but reuses the offsets after the restore point. Absent before the first one. */
  readonly restores?: number
  /**
   * Changes with each undelete of the topic, which keeps the ID but can reuse uncommitted offsets, and after every
   * 1,000 leader elections. Absent before that.
   */
  readonly undeletes?: number
}

/** The topic of another cluster from which `millrace migrate` has copied the first records of a partition, with their offsets. */
export interface PartitionOrigin {
  readonly id: string
  /** Records from this offset on are not the origin's, although it may have had such offsets before a failover. Infinite until the copy is promoted. */
  readonly endOffset: number
}

export interface SinkContext<Config> extends TaskContext<Config> {
  /** Pauses the delivery of records from these partitions until `resume`. */
  pause(partitions: readonly TopicPartition[]): void
  /** Resumes the delivery of records from paused partitions. */
  resume(partitions: readonly TopicPartition[]): void
  /** Continues reading from another offset. */
  seek(position: SinkOffset): void
  /** Reports a record that cannot be stored. Depending on the settings it goes to the dead letter queue, is skipped, or fails the task: then this rejects. */
  reject(record: SinkRecord, error: Error, mode?: FailureMode | null): Promise<void>
  /** The current ID and partition count of a topic. A new ID means that the topic was deleted and recreated. */
  topic(name: string): Promise<TopicDescription>
  /**
   * Null if the partition is no copy, or the end of the copied records is unknown. Call it only after finding another topic ID in the target system:
   * it needs `DescribeConfigs` on the topic. Without that ACL, it warns and resolves with null.
   */
  origin(partition: TopicPartition): Promise<PartitionOrigin | null>
  /**
   * Resolves when the task is sure to still own its partitions: immediately, except after a long process pause. `put` and `flush` are called only then. A task
   * calls it again before a write that comes later, after a wait or in the background, and could overwrite what another task has written meanwhile.
   *
   * Rejects with a retriable error if the task was removed from the group, until `close` has revoked its partitions. If `put` throws that error, it is retried
   * without their records.
   */
  certainty(): Promise<void>
  /** Calls `flush` and commits soon, without waiting for `offset.flush.interval.ms`. */
  requestCommit(): void
}

export interface SinkClosing {
  /** The task was removed from the group, for example after a process pause. Another task may own its partitions, and the returned offsets are not committed. */
  readonly isLate: boolean
  /**
   * The topic was deleted and recreated. Its records are not redelivered: what is not stored now is lost. The returned offsets are not committed,
   * and `open` is called for the partition of the new topic, which starts at its first offset.
   */
  readonly isDeleted?: boolean
}

/**
 * Writes to a system. Its methods are never called concurrently.
 *
 * When `put` throws an error whose `retriable` is true, it is retried with the same records after a backoff, or as soon as offsets are committed. Any other
 * error fails the task: the worker stops it and starts a new one after a backoff, from the last committed offsets.
 */
export interface SinkTask<Config> {
  /** Called once before the other methods, with the task's settings. Connect to the target system here. */
  start?(context: SinkContext<Config>): Promise<void> | void
  /** These partitions were assigned to the task, in addition to those that it had. */
  open?(partitions: readonly TopicPartition[]): Promise<void> | void
  /**
   * Stores records, which are in order per partition. Their offsets go back only when an unclean leader election has truncated it. A task with `flush` may
   * store them later, but resolves only when it has capacity for more.
   */
  put(records: readonly SinkRecord[]): Promise<void>
  /**
   * Returns the offsets up to which everything is stored, of the partitions where they have changed. Called at the interval `offset.flush.interval.ms`,
   * also when there are no new records. Without `flush` all records are treated as stored when `put` resolves.
   */
  flush?(): Promise<readonly SinkOffset[]> | readonly SinkOffset[]
  /** The group has committed these offsets: the next task starts there or later. */
  committed?(offsets: readonly SinkOffset[]): void
  /** These partitions are revoked, or the task stops. It stores what it can now, and returns the offsets as `flush` does: the next task resumes there. */
  close?(
    partitions: readonly TopicPartition[],
    how: SinkClosing,
  ): Promise<readonly SinkOffset[]> | readonly SinkOffset[]
  /** Called once at the end, also when `start` has failed. */
  stop?(): Promise<void> | void
}
