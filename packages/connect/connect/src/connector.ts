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

/** The context passed to a connector's functions along with its configuration. */
export interface ConfigContext {
  /** The raw configuration, for keys whose names are not fixed, such as `column.mask.with.8.chars`. */
  readonly properties: Properties
  /** Aborted when the result is no longer needed. */
  readonly signal: AbortSignal
}

interface ConnectorClass<Keys extends ConfigKeys> {
  /** The short name in `connector.class`, such as `postgres`. */
  readonly name: string
  /** Other names for `connector.class`, such as the Java class that this connector is compatible with. */
  readonly aliases?: readonly string[]
  readonly version: string
  readonly config: Keys
  /**
   * Whether the connector accepts a key with a variable name, such as `column.mask.with.8.chars`. The worker warns
   * about any other key that is not in `config`.
   */
  hasKey?(key: string): boolean
  /**
   * Checks what cannot be validated key by key, for example that the database responds. Called by the REST API's
   * validation, and by the worker before the start.
   */
  validate?(
    config: ConfigOf<Keys>,
    context: ConfigContext,
  ): Promise<readonly ConfigProblem[]> | readonly ConfigProblem[]
  /**
   * Divides the work among at most `tasks.max` tasks, and returns each task's additional settings. By default, a source
   * has one task, and a sink has `tasks.max` tasks that share the topic partitions.
   */
  taskConfigs?(
    config: ConfigOf<Keys>,
    context: ConfigContext & { readonly most: number },
  ): Promise<readonly Properties[]> | readonly Properties[]
}

/** Reads from a system and writes to topics. */
export interface SourceConnector<Keys extends ConfigKeys = ConfigKeys> extends ConnectorClass<Keys> {
  readonly kind: 'source'
  /**
   * Whether the connector supports exactly-once delivery: a restart from the last offset neither duplicates nor skips
   * records. Default: false.
   */
  exactlyOnce?(config: ConfigOf<Keys>): boolean
  /**
   * Whether the connector marks the source's transaction boundaries with `endsTransaction` on its records. Default:
   * false.
   */
  endsTransactions?(config: ConfigOf<Keys>): boolean
  /** Checks a position that a user sets through the REST API. Throws if the connector could not start there. */
  checkPosition?(position: SourcePosition): void
  /**
   * Lets `millrace connector verify` compare the tables with their topics. `context.offset` and `context.offsets`
   * reflect the progress of the running tasks.
   */
  verifier?(context: SourceContext<ConfigOf<Keys>>): Promise<SourceVerifier>
  /** Creates a task. Called on every task start and restart. Open connections in the task's `start`, not here. */
  createTask(): SourceTask<ConfigOf<Keys>>
}

/** Reads topics and writes to a system. */
export interface SinkConnector<Keys extends ConfigKeys = ConfigKeys> extends ConnectorClass<Keys> {
  readonly kind: 'sink'
  /** Lets `millrace connector verify` compare the topics with their tables. */
  verifier?(context: TaskContext<ConfigOf<Keys>>): Promise<SinkVerifier>
  /** Creates a task. Called on every task start and restart. Open connections in the task's `start`, not here. */
  createTask(): SinkTask<ConfigOf<Keys>>
}

export type Connector<Keys extends ConfigKeys = ConfigKeys> = SourceConnector<Keys> | SinkConnector<Keys>

/** The context that the worker provides to every task. */
export interface TaskContext<Config> {
  readonly config: Config
  /** The raw configuration, for keys whose names are not fixed. */
  readonly properties: Properties
  readonly connector: string
  readonly task: number
  readonly log: Logger
  /**
   * Aborted when the task must stop. `poll` and `put` should then stop waiting; errors that they throw afterwards are
   * ignored.
   */
  readonly signal: AbortSignal
  /**
   * The maximum number of bytes that this task should buffer: its share of the worker's memory. It changes when tasks
   * start and stop.
   */
  readonly bufferBytes: number
  /**
   * Reports what the task is doing or waiting for, such as `waiting for the transaction of pid 4711 since 12:04`. It is
   * part of the task's status.
   */
  status(text: string): void
  /** Sets a metric of the task. */
  gauge(name: string, value: number): void
  /**
   * Asks the worker to call `taskConfigs` again, for example because there is a new table. The tasks restart if the
   * result differs.
   */
  requestTaskConfigs(): void
}

/**
 * A connector's own setting for bad records, which overrides `errors.tolerance`: fail the task, or skip the record with
 * or without a warning.
 */
export type FailureMode = 'fail' | 'warn' | 'ignore'

export interface SourceContext<Config> extends TaskContext<Config> {
  /**
   * Reports input that cannot be converted to a record. If the error settings allow skipping it, it is counted and the
   * task continues. Otherwise this throws, and `poll` must let the error propagate.
   */
  reject(position: SourcePosition, error: unknown, mode?: FailureMode | null): void
  /**
   * The last committed offset of a source partition; null if there is none. It is never older than what `committed` has
   * reported to the task.
   */
  offset(partition: SourceMap): Promise<SourceMap | null>
  /** Returns all committed offsets of the connector. Recent commits from other workers may not be visible yet. */
  offsets(): Promise<readonly SourcePosition[]>
}

/**
 * Reads from a system. Its methods are never called concurrently, except `committed`, which may be called while `poll`
 * waits.
 *
 * When a method throws an error whose `retriable` is true, it is retried with backoff. Any other error fails the task:
 * the worker stops it and starts a new one after a backoff, from the last committed offsets.
 */
export interface SourceTask<Config> {
  /** Called once before the first `poll`. Connect to the source here, and ask `context.offset` where to resume. */
  start?(context: SourceContext<Config>): Promise<void> | void
  /**
   * Returns the next records in order, and waits while there are none. A {@link SourcePosition} among them moves the
   * offset without a record, and a {@link SourceRemoval} deletes it. After an empty array the worker polls again. It
   * does not poll while too much is in flight.
   */
  poll(): Promise<readonly (SourceRecord | SourcePosition | SourceRemoval)[]>
  /**
   * Called when the records up to these positions are written and their offsets committed. The source may now discard
   * them.
   */
  committed?(positions: readonly SourcePosition[]): Promise<void> | void
  /** Called once at the end, even if `start` has failed. */
  stop?(): Promise<void> | void
}

/**
 * The current state of a topic. The ID changes when a topic is deleted and recreated, which also resets its offsets.
 */
export interface TopicDescription {
  readonly id: string
  readonly partitions: number
  /**
   * Increases with each restore of the cluster. A restore keeps the topic ID, but reuses the offsets after the restore
   * point. Absent until the first restore.
   */
  readonly restores?: number
  /**
   * Changes with each undelete of the topic, and also after every 1,000 leader elections. An undelete keeps the topic
   * ID, but can reuse uncommitted offsets. Absent until it first changes.
   */
  readonly undeletes?: number
}

/**
 * The topic in another cluster from which `millrace migrate` copied a partition's first records. The copies have the
 * same offsets.
 */
export interface PartitionOrigin {
  readonly id: string
  /**
   * The offset after the last copied record, or infinity until the mirror topic is promoted. After a failover, the
   * origin may have had different records beyond this offset.
   */
  readonly endOffset: number
}

export interface SinkContext<Config> extends TaskContext<Config> {
  /** Pauses the delivery of records from these partitions until `resume`. */
  pause(partitions: readonly TopicPartition[]): void
  /** Resumes the delivery of records from paused partitions. */
  resume(partitions: readonly TopicPartition[]): void
  /** Continues reading from another offset. */
  seek(position: SinkOffset): void
  /**
   * Reports a record that cannot be stored. Depending on the settings, the record goes to the dead letter queue, is
   * skipped, or fails the task. In the last case, the promise rejects.
   */
  reject(record: SinkRecord, error: Error, mode?: FailureMode | null): Promise<void>
  /** The current ID and partition count of a topic. A new ID means that the topic was deleted and recreated. */
  topic(name: string): Promise<TopicDescription>
  /**
   * Returns where a migrated partition was copied from. Null if it was not migrated, or if the end of the copied
   * records is unknown.
   *
   * This needs `DescribeConfigs` on the topic, so call it only after finding a different topic ID in the target system.
   * Without that ACL, it warns and resolves with null.
   */
  origin(partition: TopicPartition): Promise<PartitionOrigin | null>
  /**
   * Resolves once the task is known to still own its partitions. That is immediate, except after a long process pause.
   * The worker checks this before `put` and `flush`. Call it again before any delayed or background write that could
   * overwrite another task's data.
   *
   * If the task was removed from the group, this rejects with a retriable error until `close` has revoked its
   * partitions. If `put` throws that error, it is retried without the records of those partitions.
   */
  certainty(): Promise<void>
  /** Calls `flush` and commits soon, without waiting for `offset.flush.interval.ms`. */
  requestCommit(): void
}

export interface SinkClosing {
  /**
   * Whether the task was removed from the group, for example after a process pause. If so, another task may own its
   * partitions, and the returned offsets are not committed.
   */
  readonly isLate: boolean
  /**
   * Whether the topic was deleted and recreated. Its records are not redelivered, so anything not stored now is lost.
   * The returned offsets are not committed, and `open` is called for the new topic's partition, which starts at its
   * first offset.
   */
  readonly isDeleted?: boolean
}

/**
 * Writes to a system. Its methods are never called concurrently.
 *
 * When `put` throws an error whose `retriable` is true, it is retried with the same records after a backoff, or as soon
 * as offsets are committed. Any other error fails the task: the worker stops it and starts a new one after a backoff,
 * from the last committed offsets.
 */
export interface SinkTask<Config> {
  /** Called once before the other methods, with the task's settings. Connect to the target system here. */
  start?(context: SinkContext<Config>): Promise<void> | void
  /** Called with the partitions that were newly assigned to the task. */
  open?(partitions: readonly TopicPartition[]): Promise<void> | void
  /**
   * Stores records, which arrive in order within each partition. Offsets go backwards only if an unclean leader
   * election has truncated the partition. A task that implements `flush` may buffer the records, but should resolve
   * only when it has room for more.
   */
  put(records: readonly SinkRecord[]): Promise<void>
  /**
   * Returns the offset up to which everything is stored, for each partition that has advanced. Called every
   * `offset.flush.interval.ms`, even without new records. Without `flush`, all records count as stored when `put`
   * resolves.
   */
  flush?(): Promise<readonly SinkOffset[]> | readonly SinkOffset[]
  /** Called after the group has committed these offsets. The next task starts there or later. */
  committed?(offsets: readonly SinkOffset[]): void
  /**
   * Called when partitions are revoked or the task stops. Store as much as possible, and return offsets as `flush`
   * does. The next task resumes from them.
   */
  close?(
    partitions: readonly TopicPartition[],
    how: SinkClosing,
  ): Promise<readonly SinkOffset[]> | readonly SinkOffset[]
  /** Called once at the end, even if `start` has failed. */
  stop?(): Promise<void> | void
}
