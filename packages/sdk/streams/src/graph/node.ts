import type { Format } from '@millrace/client'
import type { RecordHeader } from '@millrace/client'
import type { Row } from '../row.ts'
import type { StoreSpec } from '../task/store.ts'
import type { StepContext } from '../task/step-context.ts'

/**
 * The operator graph. The typed tables and windows of the API and the functions with timers compile to the same nodes: plain data, and for a step
 * the function that creates its operator. Nodes are listed after those that they read from.
 */
export type Node = SourceNode | StepNode | SinkNode

/** Where the rows of a node come from. A node can have outputs besides the main one, such as `late`. */
export interface Input {
  readonly node: string
  readonly output?: string | undefined
}

/** Values that describe a step, such as the size of a window. A change of them is a change of the topology. */
export type Settings = Readonly<Record<string, string | number | boolean>>

/** Event time: taken from the record's timestamp, from its content, or the time of its arrival in the task. */
export type TimeOf = 'timestamp' | 'arrival' | ((value: unknown, headers: readonly RecordHeader[]) => number | Date)

export interface SourceNode {
  readonly kind: 'source'
  readonly name: string
  readonly topic: string
  /**
   * - `stream`, `table`: a topic of the program. Records of a stream without a value are skipped; in a table they delete.
   * - `global`: a table that every worker has as a whole, with all partitions.
   * - `repartition`: an internal topic, written by another part of the topology.
   */
  readonly role: 'stream' | 'table' | 'global' | 'repartition'
  readonly key: Format<unknown>
  readonly value: Format<unknown>
  readonly at: TimeOf
}

export interface SinkNode {
  readonly kind: 'sink'
  readonly name: string
  readonly topic: string
  readonly role: 'topic' | 'repartition'
  readonly inputs: readonly [Input]
  readonly key: Format<unknown>
  readonly value: Format<unknown>
  /** Of an internal topic; otherwise as many as its source. */
  readonly partitions?: number
  /** The partition for a row with this key. If it is missing or returns undefined, the bytes of the key choose. */
  readonly partitionOf?: (key: unknown) => number | undefined
  /** Makes the bytes that choose the partition, where equal keys may have other bytes in the record. */
  readonly partitionKey?: Format<unknown>
  /** What an internal topic gets instead of a row that cannot be written. */
  readonly fallback?: (row: Row) => Pick<Row, 'key' | 'value'>
}

/** Handles one row. `input` is the index in the node's `inputs`. */
export type Receive = (row: Row, input: number) => void

export interface StepNode {
  readonly kind: 'step'
  readonly name: string
  /** What it does, such as `map` or `aggregate`. */
  readonly type: string
  readonly inputs: readonly Input[]
  /** The state that belongs to this step. */
  readonly stores: readonly StoreSpec[]
  /** The stores of other steps that it reads. They are in the same part of the topology. */
  readonly reads: readonly string[]
  readonly settings: Settings
  /** What its aggregates are, such as `count, sum`. */
  readonly kinds?: string
  /** How long results can leave after event time has passed them, because the step waits for late records. The steps behind it see that much less event time. */
  readonly delayMs: number
  /** Called once for each task. */
  readonly create: (context: StepContext) => Receive
}
