import type { ConsumedRecord } from '@millrace/client'
import type { SubTopology } from '../graph/topology.ts'
import type { ChannelTimes } from './event-time.ts'
import type { KeyPage, ScanRange } from './key-scan.ts'
import type { StepError } from './step-error.ts'
import type { Store, StoreChange, StoredValue } from './store.ts'
import type { TopicLimits, RecordContent } from './topic-limits.ts'

/** A record to write. If `partition` is omitted, the key determines the partition. */
export interface OutputRecord extends RecordContent {
  readonly topic: string
  readonly partition?: number | undefined
  /** The bytes from which the partition is computed, if they differ from the encoded key. */
  readonly partitionKey?: Uint8Array | undefined
}

/**
 * The services that a task needs from its host. The host is either a worker, which uses LevelDB and a cluster, or the
 * test driver, which uses in-memory maps.
 */
export interface TaskHost {
  /**
   * Reads a key from the database. The host must store the changes from `Task.commit` there before it calls
   * `Task.written`.
   */
  read(store: string, key: Uint8Array): StoredValue | undefined
  /**
   * Reads a page of keys from the database. If this method returns promises, the host must await `jobs.loaded()` before
   * it uses a new task.
   */
  keys(store: string, range: ScanRange): KeyPage | Promise<KeyPage>
  /** Returns the store of a global table. */
  global(store: string): Store<unknown, unknown>
  /** Queues an output record for the next commit. `input` is the record that has led to it, unless a timer has. */
  send(record: OutputRecord, input?: ConsumedRecord | null): void
  /** The current limits of a topic that the task writes. Default: none. */
  limits?(topic: string): TopicLimits
  /**
   * Returns the current time, from which the timeouts of asynchronous calls are measured. The time passed to the last
   * `advance` may be too old for that. The two times are directly comparable, but this one keeps running during a
   * cluster outage.
   */
  now?(): number
  /** Called when an asynchronous step has a result, or a job's database read has completed. */
  answered?(): void
  /**
   * Whether the task must return control to the host, for example because it has run for too long. The remaining due
   * timers then wait for the next `advance`.
   */
  mustPause?(): boolean
  /** Like `mustPause`, but ignores backpressure. Used for the results of asynchronous steps. */
  isTurnOver?(): boolean
  /** Whether timers are paused. */
  holdsTimers?(): boolean
  /**
   * Logs a warning about a mistake in the application that need not stop the worker. If the host omits this function,
   * as the test driver does, the mistake fails the current record instead.
   */
  readonly warn?: (message: string) => void
  /** Keeps a late record that no step reads. */
  late?(error: StepError): void
  /**
   * Handles a record, window or timer that cannot be decoded, processed or encoded. Returning skips it, and throwing
   * stops the task.
   */
  failed(error: StepError): void
}

/** All grace periods in milliseconds that each step has had, for steps whose `late` setting has changed. */
export type GracePeriodHistory = Readonly<Record<string, readonly number[]>>

export interface TaskOptions {
  readonly application: string
  readonly subTopology: SubTopology
  readonly partition: number
  readonly host: TaskHost
  /** The clock, in milliseconds since 1970. */
  readonly now: number
  /** An input that has had no records for this long counts as idle, and no longer holds back the watermark. */
  readonly idleMs: number
  /** How long records in a repartition topic wait for a commit before downstream tasks can read them. Default: 0. */
  readonly commitMs?: number
  /** The size of each of the two generations in the cache of a store. */
  readonly cacheBytes: number
  /** How many keys a scan reads at a time. Default: 256. */
  readonly pageSize?: number
  /**
   * Freezes stored values, so that a user function that mutates a value throws instead of corrupting the state.
   * Freezing is slow, so use it only in tests.
   */
  readonly freezes?: boolean
  /**
   * Encodes each value as soon as it is set, so that a value that cannot be stored fails only the record that produced
   * it. Without this option, `set` is faster, but such a value makes the whole `commit` throw.
   */
  readonly checksState?: boolean
  /** See `PartitionOptions.trustsTimestamps`. */
  readonly trustsTimestamps?: boolean
  /** See `PartitionOptions.completeUntil`. */
  readonly completeUntil?: number | undefined
  /** For some input topics, the event time before which their records are left out. */
  readonly from?: ReadonlyMap<string, number>
  /** For each repartition topic that the sub-topology reads: the ids of the tasks that write to it. */
  readonly writers: Readonly<Record<string, readonly string[]>>
  /** See `StoredVersion.secret`. */
  readonly secret?: string | undefined
  /** Follows the task's ID in its watermark markers. See `Placements.markerSuffix`. */
  readonly markerSuffix?: string
  /** The partition count of each input topic of which the task reads all partitions. */
  readonly merged?: ReadonlyMap<string, number>
  /** Whether record keys such as `{ a, b }` and `{ b, a }`, which differ only in field order, count as equal. */
  readonly hasSortedKeys?: boolean | undefined
  /**
   * A sample key from each table's topic. Stored keys have sorted fields, and scans use the sample to restore the
   * original field order.
   */
  readonly sampleKeys?: ReadonlyMap<string, unknown>
  /**
   * Whether records may be processed again, because a crash can occur between writing the results and committing the
   * offsets.
   */
  readonly mayRepeat?: boolean
  /** The `StepContext.gracePeriods` of each step. */
  readonly gracePeriods?: GracePeriodHistory
  /** The `TaskCommit.adopting` of the last commit. */
  readonly adopting?: readonly string[] | undefined
  /** The watermarks of the last commit. */
  readonly times?: TaskCommit['times']
}

/**
 * The data that a task commits atomically: state changes, including timers, and the watermark of each input.
 *
 * The worker first commits a transaction with the outputs, the changelog and the input offsets. It then writes this
 * data and the same offsets to the database in one batch.
 */
export interface TaskCommit {
  readonly changes: readonly StoreChange[]
  /** The `EmittedRows` stores that still need a backfill after a library upgrade. See `StepContext.adopting`. */
  readonly adopting: readonly string[]
  /** The watermarks, keyed by source and then by upstream task. */
  readonly times: Readonly<Record<string, ChannelTimes>>
}
