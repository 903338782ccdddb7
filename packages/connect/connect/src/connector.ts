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
import type { CompareOptions, SinkVerifier, SourceVerifier, TableComparison } from './verifier.ts'

/** A configuration as Kafka Connect's REST API represents it. */
export type Properties = Readonly<Record<string, string>>

/** A validation error or warning in a configuration. */
export interface ConfigProblem {
  readonly key: string
  readonly message: string
  /**
   * A warning appears in the validation result and in the connector's status, but the connector runs.
   * Default: `error`.
   */
  readonly severity?: 'error' | 'warning'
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
   * Runs the checks that go beyond individual settings, such as whether the database responds. Called when the REST API
   * validates a configuration, and before the worker starts the connector.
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
  /**
   * Whether the record belongs to a topic in which each key's last record is the present state of that key. The worker
   * creates such a topic as a compacted one, unless the connector has transformations. Default: false.
   */
  isChangelog?(record: SourceRecord, config: ConfigOf<Keys>): boolean
  /** Checks a position that a user sets through the REST API. Throws if the connector could not start there. */
  checkPosition?(position: SourcePosition): void
  /**
   * Returns the offsets that remain when a user removes all `offsets`, because they describe the topics rather than a
   * position in the source. Default: none.
   */
  offsetsAfterReset?(offsets: readonly SourcePosition[]): readonly SourcePosition[]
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
  /** Logs a warning once, and keeps it in the task's status until the task restarts, whatever `status` reports. */
  warn(text: string): void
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
   * Reports input that cannot be converted to a record. If the error settings allow skipping the input, the failure is
   * counted and the task continues. Otherwise this method throws, and `poll` must let the error propagate.
   */
  reject(position: SourcePosition, error: unknown, mode?: FailureMode | null): void
  /**
   * Returns the last committed offset of a source partition, or null if there is none. The result is never older than
   * the offsets that the worker has passed to the task's `committed` method.
   */
  offset(partition: SourceMap): Promise<SourceMap | null>
  /** Returns all committed offsets of the connector. Recent commits from other workers may not be visible yet. */
  offsets(): Promise<readonly SourcePosition[]>
  /**
   * Compares a table of the connector's `verifier` with its topic, or rejects with the reason why that is impossible.
   * The comparison waits for the task to catch up, so `poll` must not wait for it.
   */
  compare(table: string, options: CompareOptions): Promise<TableComparison>
}

/**
 * A task that reads from an external system. Its methods are never called concurrently, except `committed`, which may
 * be called while `poll` waits.
 *
 * If a method throws an error with `retriable: true`, the call is retried with backoff. Any other error fails the task.
 * The worker then stops the task and, after a backoff, starts a new task from the last committed offsets.
 */
export interface SourceTask<Config> {
  /** Called once before the first `poll`. Connect to the source here, and ask `context.offset` where to resume. */
  start?(context: SourceContext<Config>): Promise<void> | void
  /**
   * Returns the next records in order, waiting if there are none yet. The result may also contain a
   * {@link SourcePosition}, which moves an offset without writing a record, or a {@link SourceRemoval}, which deletes
   * an offset.
   *
   * If the result is empty, the worker polls again. The worker pauses polling while too many records are still being
   * written.
   */
  poll(): Promise<readonly (SourceRecord | SourcePosition | SourceRemoval)[]>
  /**
   * Called when the records up to these positions are written and their offsets are committed. The source system may
   * now discard the data up to these positions.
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
   * A counter that changes when the topic is undeleted. An undelete keeps the topic ID, but can reuse uncommitted
   * offsets. Absent while the counter is 0.
   *
   * An undelete is detected by the 1,000 that it adds to the leader epoch, so 1,000 leader elections also change the
   * counter.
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
   * The offset after the last copied record, or infinity while the mirror topic has not been promoted. After a
   * failover, the original topic and the copy may have different records from this offset onward.
   */
  readonly endOffset: number
}

export interface SinkContext<Config> extends TaskContext<Config> {
  /** Identifies the last time that a user reset or altered the connector's offsets. Absent until the first time. */
  readonly lastReset?: string | undefined
  /** Pauses the delivery of records from these partitions until `resume`. */
  pause(partitions: readonly TopicPartition[]): void
  /** Resumes the delivery of records from paused partitions. */
  resume(partitions: readonly TopicPartition[]): void
  /** Continues reading from another offset. */
  seek(position: SinkOffset): void
  /**
   * Reports a record that cannot be stored. Depending on the settings, the record goes to the dead letter queue, is
   * skipped, or fails the task. In the last case, the promise rejects. Call it only if the error proves a fault of this
   * record. A `retriable` error is never tolerated.
   */
  reject(record: SinkRecord, error: Error, mode?: FailureMode | null): Promise<void>
  /** The current ID and partition count of a topic. A new ID means that the topic was deleted and recreated. */
  topic(name: string): Promise<TopicDescription>
  /**
   * Returns where a migrated partition was copied from. Returns null if the partition was not migrated, or if the end
   * of the copied records is unknown.
   *
   * This needs the `DescribeConfigs` permission on the topic, so call it only if the topic ID stored in the target
   * system differs from the current ID. Without that permission, the method logs a warning and resolves with null.
   */
  origin(partition: TopicPartition): Promise<PartitionOrigin | null>
  /**
   * Resolves once the task is known to still own its partitions. That is immediate, except after a long process pause.
   * The worker checks this before `put` and `flush`. Call it again before any delayed or background write that could
   * overwrite another task's data.
   *
   * If the task was removed from the group, every call rejects with a retriable error until the worker has called
   * `close` for the lost partitions. If `put` throws that error, the worker retries `put` without the records of those
   * partitions.
   */
  certainty(): Promise<void>
  /** Calls `flush` and commits soon, without waiting for `offset.flush.interval.ms`. */
  requestCommit(): void
}

export interface SinkClosing {
  /**
   * Whether the task was removed from the group, for example after a process pause. If so, another task may already own
   * the partitions, and the offsets that `close` returns are not committed.
   */
  readonly isLate: boolean
  /**
   * Whether the topic was deleted and recreated. The old topic's records are not redelivered, so anything not stored
   * now is lost. The offsets that `close` returns are not committed. The worker then calls `open` for the new topic's
   * partition, and reads that partition from the beginning.
   */
  readonly isDeleted?: boolean
}

/**
 * A task that writes to an external system. Its methods are never called concurrently.
 *
 * If `put` throws an error with `retriable: true`, the call is retried with the same records after a backoff, or as
 * soon as offsets are committed. Any other error fails the task. The worker then stops the task and, after a backoff,
 * starts a new task from the last committed offsets.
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
