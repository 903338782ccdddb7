import type { Format, RecordHeader } from '@millrace/client'
import type { Row } from '../row.ts'
import type { StoreSpec } from '../task/store.ts'
import type { StepContext } from '../task/step-context.ts'

/**
 * A node of the operator graph. Tables, windows and `process` functions all compile to the same kinds of node. A node
 * is plain data, except for the function that creates a step's operator. Nodes are kept in topological order.
 */
export type Node = (SourceNode | StepNode | SinkNode) & { readonly detour?: Detour }

/**
 * Marks the nodes that bring a step's input to the right partitions although its keys have not changed. Releases before
 * 0.3 lacked these nodes, so the steps that they have started continue without them. See `detours.ts`.
 */
export interface Detour {
  readonly step: string
  /** The step's input without the detour, and the stores of that input if it is a table. */
  readonly from: Input
  readonly reads: readonly string[]
  /** Whether the step is known to miss rows without the detour. */
  readonly isRequired: boolean
  /** Whether the rows are moved for the option `key` of a lookup, rather than for their own keys. */
  readonly isByLookup?: boolean
}

/** Where the rows of a node come from. A node can have side outputs, such as `late`. */
export interface Input {
  readonly node: string
  readonly output?: string | undefined
}

/** A step's settings, such as the size of a window. Changing a setting counts as changing the topology. */
export type Settings = Readonly<Record<string, string | number | boolean>>

/** The source of event time: the record's timestamp, its content, or processing time. */
export type TimestampExtractor =
  | 'timestamp'
  | 'arrival'
  | ((value: unknown, headers: readonly RecordHeader[]) => number | Date)

/** The hash functions of Java, librdkafka, Sarama and KafkaJS 1. */
export const HASHES: readonly Partitioner[] = ['murmur2', 'crc32', 'fnv1a', 'kafkajs-legacy']

/** How producers choose the partition of a key. With `custom`, a key belongs to whichever partition they choose. */
export type Partitioner = 'murmur2' | 'crc32' | 'fnv1a' | 'kafkajs-legacy' | 'custom'

export interface SourceNode {
  readonly kind: 'source'
  readonly name: string
  readonly topic: string
  /**
   * The role of the source topic:
   *
   * - `stream`: an input topic whose records are events.
   * - `table`: an input topic whose tombstones delete their keys.
   * - `global`: the topic of a global table, which every worker reads in full.
   * - `repartition`: an internal topic, written by another sub-topology.
   */
  readonly role: 'stream' | 'table' | 'global' | 'repartition'
  readonly key: Format<unknown>
  readonly value: Format<unknown>
  readonly at: TimestampExtractor
  readonly skipsTombstones?: boolean
  /** The partitioner that the application declares for the producers of an input topic. */
  readonly partitioner?: Partitioner | undefined
  /** For a repartition topic: how long the steps upstream of it delay their results. */
  readonly delayMs?: number | undefined
}

export interface SinkNode {
  readonly kind: 'sink'
  readonly name: string
  readonly topic: string
  readonly role: 'topic' | 'repartition'
  readonly inputs: readonly [Input]
  readonly key: Format<unknown>
  readonly value: Format<unknown>
  /** Whether the rows are the changes of a table. */
  readonly isTable?: boolean
  /** Which tombstones of a stream are written. By default, all are. */
  readonly tombstones?: 'forward' | 'skip' | ((key: unknown) => boolean) | undefined
  /** The kind of key format, as in `Description.keyFormats`. */
  readonly keyFormat?: string | undefined
  /** The partition count of an internal topic. By default, it is derived from the input topics. */
  readonly partitions?: number
  /**
   * Chooses the partition for a key. If this function is absent or returns undefined, the key's bytes determine the
   * partition.
   */
  readonly partitionOf?: (key: unknown) => number | undefined
  /**
   * A separate key format that is used only to choose the partition. It is needed if the topic's own format can encode
   * equal keys as different bytes.
   */
  readonly partitionKey?: Format<unknown>
  /** Builds the substitute record that is sent to an internal topic if a row cannot be written. */
  readonly fallback?: (row: Row) => Pick<Row, 'key' | 'value'>
}

/** Handles one row. `input` is the index in the node's `inputs`. */
export type Receive = (row: Row, input: number) => void

/** Creates the operator of a step for one task. */
export type OperatorFactory = (context: StepContext) => Receive

export interface StepNode {
  readonly kind: 'step'
  readonly name: string
  /** The operation, such as `map` or `aggregate`. */
  readonly type: string
  readonly inputs: readonly Input[]
  /** The state stores that this step owns. */
  readonly stores: readonly StoreSpec[]
  /** The stores of other steps that this step reads. Those steps are always in the same sub-topology as this step. */
  readonly reads: readonly string[]
  readonly settings: Settings
  /** The kinds of the step's aggregates, such as `count, sum`. */
  readonly kinds?: string
  /** The grace period, by which the step's watermark lags behind its inputs. */
  readonly lateMs?: number | undefined
  /**
   * How far the step's output can lag behind its input, in event time, because results are emitted later by timers. The
   * downstream watermark is held back by the same amount.
   */
  readonly delayMs?: number | undefined
  /** How long an `asOf` join keeps a superseded value of its second input. */
  readonly keepMs?: number
  /** The message with which a tombstone fails in this step. See `task/tombstones.ts`. */
  readonly tombstoneRefusal?: string
  readonly create: OperatorFactory
}
