import type { RecordHeader } from '@millrace/client'
import type { Part } from '../graph/topology.ts'
import type { ChannelTimes } from './event-time.ts'
import type { StepError } from './step-error.ts'
import type { Store, StoreChange, StoredValue } from './store.ts'
import type { TopicRules } from './topic-rules.ts'

/** A record to write. Without `partition` the key chooses it. */
export interface OutputRecord {
  readonly topic: string
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: readonly RecordHeader[]
  readonly timestamp: number
  readonly partition?: number
  /** The bytes that choose the partition, if they are not those of the key. */
  readonly partitionKey?: Uint8Array
}

/**
 * What a task needs from where it runs: a worker with LevelDB and a cluster, or a test driver with maps. All calls are synchronous.
 */
export interface TaskHost {
  /** What the database has for a key. The changes of `commit` must be in it before `written` is called. */
  read(store: string, key: Uint8Array): StoredValue | undefined
  /** The keys of a store that has timers. Asked only when the task is created, so they can be loaded before. */
  timerKeys(store: string): Iterable<Uint8Array>
  /** A global table. */
  global(store: string): Store<unknown, unknown>
  /** Takes a record for the transaction, or for the next write before the commit. */
  send(record: OutputRecord): void
  /** What a topic that the task writes takes now. Default: everything. */
  rules?(topic: string): TopicRules
  /** The clock of `advance` at this moment, without its standstills. Timeouts count from it, because the last call of `advance` can be long ago. */
  now?(): number
  /** A row has left an asynchronous step. */
  answered?(): void
  /** Whether this call has taken long. Then the rest of the timers that are due waits for the next call of `advance`. */
  mustPause?(): boolean
  /** Whether no timer may fire now. */
  holdsTimers?(): boolean
  /** Decides about a record, window or timer that cannot be decoded, processed or encoded: it is skipped when this returns, and the task stops with what it throws. */
  failed(error: StepError): void
}

/** By step: all values in milliseconds that its setting `late` has had, if it has changed. */
export type Lates = Readonly<Record<string, readonly number[]>>

export interface TaskOptions {
  readonly application: string
  readonly part: Part
  readonly partition: number
  readonly host: TaskHost
  /** The clock, in milliseconds since 1970. */
  readonly now: number
  /** How long an input may be silent before it no longer holds back event time. */
  readonly idleMs: number
  /** How long records wait for a commit, before which the tasks behind a repartition topic cannot read them. Default: 0. */
  readonly commitMs?: number
  /** How many unchanged entries of each store stay in memory after a commit. */
  readonly cachedEntries: number
  /** Makes values in the state unchangeable, so that a function that changes one fails instead of damaging the state. Costs time, so it is for tests. */
  readonly freezes?: boolean
  /** Encodes each value of the state when it is set: one that cannot be stored is then an error of its record. Otherwise this takes less time, and `commit` throws. */
  readonly checksState?: boolean
  /** For each repartition topic that the part reads: the ids of the tasks that write to it. */
  readonly writers: Readonly<Record<string, readonly string[]>>
  /** As in `Topology`. */
  readonly hasSortedKeys?: boolean | undefined
  /** Whether a crash can come after results and state were written, and before the offsets. Then the records are processed again. */
  readonly mayRepeat?: boolean
  /** By step: `lates` of its context. */
  readonly lates?: Lates
  /** `times` of the last commit. */
  readonly times?: TaskCommit['times']
}

/**
 * What belongs together: the changes of state, which include timers, and how far event time was in each input. They are written in one batch with the
 * offsets of the inputs, after the transaction with the outputs, the changelog and the same offsets was committed.
 */
export interface TaskCommit {
  readonly changes: readonly StoreChange[]
  /** By source and writer. */
  readonly times: Readonly<Record<string, ChannelTimes>>
}
