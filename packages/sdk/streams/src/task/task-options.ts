import type { SubTopology } from '../graph/topology.ts'
import type { ChannelTimes } from './event-time.ts'
import type { KeyPage, ScanRange } from './key-scan.ts'
import type { StepError } from './step-error.ts'
import type { Store, StoreChange, StoredValue } from './store.ts'
import type { TopicLimits, RecordContent } from './topic-limits.ts'

/** A record to write. Without `partition` the key determines it. */
export interface OutputRecord extends RecordContent {
  readonly topic: string
  readonly partition?: number | undefined
  /** The bytes to partition by, if they are not those of the key. */
  readonly partitionKey?: Uint8Array | undefined
}

/**
 * What a task needs from its host: a worker with LevelDB and a cluster, or a test driver with maps.
 */
export interface TaskHost {
  /** What the database has for a key. The changes of `commit` must be in it before `written` is called. */
  read(store: string, key: Uint8Array): StoredValue | undefined
  /** Reads keys from the database. A host that returns promises awaits `jobs.loaded()` before it uses a new task. */
  keys(store: string, range: ScanRange): KeyPage | Promise<KeyPage>
  /** A global table. */
  global(store: string): Store<unknown, unknown>
  /** Takes a record for the transaction, or for the next write before the commit. */
  send(record: OutputRecord): void
  /** The current limits of a topic that the task writes. Default: none. */
  limits?(topic: string): TopicLimits
  /** The current time on the clock of `advance`, without its pauses. Timeouts start from it, because the last call of `advance` can be long ago. */
  now?(): number
  /** An asynchronous step has a result, or the database has responded to a job. */
  answered?(): void
  /** Whether this call has taken too long. The remaining due timers then wait for the next call of `advance`. */
  mustPause?(): boolean
  /** As `mustPause`, for the results of asynchronous steps, which backpressure does not hold up. */
  isTurnOver?(): boolean
  /** Whether timers are paused. */
  holdsTimers?(): boolean
  /** Logs a mistake that a worker tolerates. Without it, as in the test driver, the record fails. */
  readonly warn?: (message: string) => void
  /** Handles a record, window or timer that cannot be decoded, processed or encoded: it is skipped when this returns, and the task stops with what it throws. */
  failed(error: StepError): void
}

/** By step: all values in milliseconds that its setting `late` has had, if it has changed. */
export type GracePeriodHistory = Readonly<Record<string, readonly number[]>>

export interface TaskOptions {
  readonly application: string
  readonly subTopology: SubTopology
  readonly partition: number
  readonly host: TaskHost
  /** The clock, in milliseconds since 1970. */
  readonly now: number
  /** The idle timeout: how long an input may have no records before it no longer holds back the watermark. */
  readonly idleMs: number
  /** How long records wait for a commit, before which the tasks downstream of a repartition topic cannot read them. Default: 0. */
  readonly commitMs?: number
  /** The size of each of the two generations in the cache of a store. */
  readonly cacheBytes: number
  /** How many keys a scan reads at a time. Default: 256. */
  readonly pageSize?: number
  /** Freezes stored values, so that a function that mutates one fails instead of corrupting the state. It is slow, so it is for tests. */
  readonly freezes?: boolean
  /** Encodes each stored value when it is set, so that one that cannot be stored fails its record. Otherwise `set` is faster, and `commit` throws. */
  readonly checksState?: boolean
  /** For each repartition topic that the sub-topology reads: the ids of the tasks that write to it. */
  readonly writers: Readonly<Record<string, readonly string[]>>
  /** As in `Topology`. */
  readonly hasSortedKeys?: boolean | undefined
  /** A key of each table as its topic has it. Stored keys have sorted fields, and a scan gives them this order back. */
  readonly sampleKeys?: ReadonlyMap<string, unknown>
  /** Whether a crash can come after results and state were written, and before the offsets. Then the records are processed again. */
  readonly mayRepeat?: boolean
  /** By step: `gracePeriods` of its context. */
  readonly gracePeriods?: GracePeriodHistory
  /** `adopting` of the last commit. */
  readonly adopting?: readonly string[] | undefined
  /** `times` of the last commit. */
  readonly times?: TaskCommit['times']
}

/**
 * What is committed atomically: the state changes, including timers, and the watermark of each input. They are written in one batch with the
 * offsets of the inputs, after the transaction with the outputs, the changelog and the same offsets was committed.
 */
export interface TaskCommit {
  readonly changes: readonly StoreChange[]
  /** As in `StepContext`. */
  readonly adopting: readonly string[]
  /** By source and writer. */
  readonly times: Readonly<Record<string, ChannelTimes>>
}
