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

/** A configuration as Kafka Connect's REST API has it. */
export type Properties = Readonly<Record<string, string>>

/** A problem of a configuration. */
export interface ConfigProblem {
  readonly key: string
  readonly message: string
}

/** What the functions of a connector get besides the configuration. */
export interface ConfigContext {
  /** The configuration as text, for keys whose names are not fixed, such as `column.mask.with.8.chars`. */
  readonly properties: Properties
  /** Aborted when nobody waits for the result any more. */
  readonly signal: AbortSignal
}

interface ConnectorClass<Keys extends ConfigKeys> {
  /** The short name in `connector.class`, such as `postgres`. */
  readonly name: string
  /** Other names, such as the Java class whose keys it understands. */
  readonly aliases?: readonly string[]
  readonly version: string
  readonly config: Keys
  /** Whether a key that `config` lacks has an effect, because its name is not fixed, such as `column.mask.with.8.chars`. The worker warns of the others. */
  hasKey?(key: string): boolean
  /** Checks what single keys cannot tell, for example that the database answers. The REST API calls it to validate a configuration, and the worker before the start. */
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
  /** Whether a restart from the last offset repeats no record and leaves none out, so that the worker can write exactly once. Default: no. */
  exactlyOnce?(config: ConfigOf<Keys>): boolean
  /** Whether its records say where the transactions of the source end (`endsTransaction`). Default: no. */
  endsTransactions?(config: ConfigOf<Keys>): boolean
  /** Checks a position that a user sets through the REST API. Throws if the connector could not start there. */
  checkPosition?(position: SourcePosition): void
  /** Lets `millrace connector verify` compare the tables with their topics. `offset` and `offsets` of the context follow the running tasks. */
  verifier?(context: SourceContext<ConfigOf<Keys>>): Promise<SourceVerifier>
  createTask(): SourceTask<ConfigOf<Keys>>
}

/** Reads topics and writes to a system. */
export interface SinkConnector<Keys extends ConfigKeys = ConfigKeys> extends ConnectorClass<Keys> {
  readonly kind: 'sink'
  /** Lets `millrace connector verify` compare the topics with their tables. */
  verifier?(context: TaskContext<ConfigOf<Keys>>): Promise<SinkVerifier>
  createTask(): SinkTask<ConfigOf<Keys>>
}

export type Connector<Keys extends ConfigKeys = ConfigKeys> = SourceConnector<Keys> | SinkConnector<Keys>

/** What every task gets. */
export interface TaskContext<Config> {
  readonly config: Config
  /** The configuration as text, for keys whose names are not fixed. */
  readonly properties: Properties
  readonly connector: string
  readonly task: number
  readonly log: Logger
  /** Aborted when the task must end. What `poll` or `put` waits for should end then; an error that it throws afterwards does not count. */
  readonly signal: AbortSignal
  /** How many bytes this task should keep in its own buffers at most: its part of the worker's memory. It changes when tasks come and go. */
  readonly bufferBytes: number
  /** Tells people what the task does or waits for, such as `waiting for the transaction of pid 4711 since 12:04`. It is part of the task's status. */
  status(text: string): void
  /** Sets a metric of the task. */
  gauge(name: string, value: number): void
  /** Lets the worker call `taskConfigs` again, for example because there is a new table. The tasks start again if the result differs. */
  requestTaskConfigs(): void
}

export interface SourceContext<Config> extends TaskContext<Config> {
  /** The last committed offset of a source partition; null if there is none. It is never older than what `committed` has told the task. */
  offset(partition: SourceMap): Promise<SourceMap | null>
  /** All committed offsets of the connector. Those that tasks on other workers have just committed may show later. */
  offsets(): Promise<readonly SourcePosition[]>
}

/**
 * Reads from a system. Its methods are called one after the other, except `committed`, which may be called while `poll` waits.
 *
 * When a method throws an error whose `retriable` is true, it is called again after a pause. Any other error fails the task: the worker stops it and
 * starts another one after a pause, from the last committed offsets.
 */
export interface SourceTask<Config> {
  start?(context: SourceContext<Config>): Promise<void> | void
  /**
   * Returns the next records in order, and waits while there are none. A {@link SourcePosition} among them moves the offset without a record, and a
   * {@link SourceRemoval} deletes it. An empty array lets the worker ask again. The worker does not ask while too much is in flight.
   */
  poll(): Promise<readonly (SourceRecord | SourcePosition | SourceRemoval)[]>
  /** The records up to these positions are in their topics, and the offsets are committed: the source may now forget them. */
  committed?(positions: readonly SourcePosition[]): Promise<void> | void
  /** Called once at the end, also when `start` has failed. */
  stop?(): Promise<void> | void
}

/** A topic as it is now. The id changes when a topic is deleted and created again, where its offsets begin again, too. */
export interface TopicDescription {
  readonly id: string
  readonly partitions: number
}

export interface SinkContext<Config> extends TaskContext<Config> {
  /** Gives no more records of these partitions, or all again. */
  pause(partitions: readonly TopicPartition[]): void
  resume(partitions: readonly TopicPartition[]): void
  /** Reads on from another offset. */
  seek(position: SinkOffset): void
  /** Hands over a record that cannot be stored. By the connector's settings it goes to the dead letter queue, is left out, or the task fails: then this rejects. */
  reject(record: SinkRecord, error: Error): Promise<void>
  topic(name: string): Promise<TopicDescription>
  /**
   * Resolves when the task certainly still has its partitions: at once, unless the process has stood still for long. `put` and `flush` are called only then. A task
   * calls it again before a write that comes later, after a wait or in the background, and could replace what another task has written meanwhile.
   *
   * Rejects with a retriable error if the group has excluded the task, until `close` has taken its partitions. When `put` throws that error, it is called again
   * without their records.
   */
  certainty(): Promise<void>
  /** Calls `flush` and commits soon, without waiting for `offset.flush.interval.ms`. */
  requestCommit(): void
}

export interface SinkClosing {
  /** The group has excluded the task, for example because the process stood still. Another task may have its partitions already, and the returned offsets are not committed. */
  readonly isLate: boolean
  /**
   * The topic was deleted, and another one has its name. Its records do not come again: what is not stored now is lost. The returned offsets are not committed,
   * and `open` is called for the partition of the new topic, which begins again at its first offset.
   */
  readonly isDeleted?: boolean
}

/**
 * Writes to a system. Its methods are called one after the other.
 *
 * When `put` throws an error whose `retriable` is true, it is called again with the same records after a pause, or as soon as offsets are committed. Any other
 * error fails the task: the worker stops it and starts another one after a pause, from the last committed offsets.
 */
export interface SinkTask<Config> {
  start?(context: SinkContext<Config>): Promise<void> | void
  /** The task now has these partitions, besides those that it had. */
  open?(partitions: readonly TopicPartition[]): Promise<void> | void
  /**
   * Stores records, which are in order per partition. Their offsets go back only when an unclean leader election has truncated it. A task with `flush` may
   * store them later, but resolves only when it has room for more.
   */
  put(records: readonly SinkRecord[]): Promise<void>
  /**
   * Returns the offsets up to which everything is stored, of the partitions where they have changed. Called at the interval `offset.flush.interval.ms`,
   * also when there are no new records. Without `flush` all records count as stored when `put` resolves.
   */
  flush?(): Promise<readonly SinkOffset[]> | readonly SinkOffset[]
  /** The group has these offsets: the next task starts there or later. */
  committed?(offsets: readonly SinkOffset[]): void
  /** The task loses these partitions, or ends. It stores what can be stored now, and returns the offsets as `flush` does: the next task reads on there. */
  close?(
    partitions: readonly TopicPartition[],
    how: SinkClosing,
  ): Promise<readonly SinkOffset[]> | readonly SinkOffset[]
  /** Called once at the end, also when `start` has failed. */
  stop?(): Promise<void> | void
}
