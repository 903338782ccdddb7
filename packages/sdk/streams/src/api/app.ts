import { argument, MillraceError } from '@millrace/base'
import type { Format, RecordHeader } from '@millrace/client'
import { text } from '@millrace/client'
import { any, checkOptions, optionNames } from '../arguments.ts'
import { type Duration, positiveMs } from '../duration.ts'
import { describeAsText, type Description } from '../graph/describe.ts'
import { diagram } from '../graph/diagram.ts'
import { buildTopology, type Topology } from '../graph/topology.ts'
import { HASHES, type Input, type Partitioner, type SourceNode, type TimestampExtractor } from '../graph/node.ts'
import { checkApp, type VersionCheck, withTopicCheck } from '../run/versions/check-version.ts'
import { describeWithSchemas } from '../run/versions/schema-check.ts'
import type { CheckOptions, RunOptions } from '../run/options.ts'
import { PROCESS } from '../run/process-world.ts'
import { startWorker } from '../run/start-worker.ts'
import type { Worker } from '../run/worker.ts'
import { merge } from '../steps/stateless.ts'
import { readStore, storeTable } from '../steps/tables.ts'
import { bytes } from '../task/as-read.ts'
import { withTombstoneRefusals } from '../task/tombstones.ts'
import { Builder } from './builder.ts'
import { Stream, GlobalTable, Table } from './stream.ts'
import { storedTable, tableStore } from './table-steps.ts'

export interface AppOptions {
  /**
   * An input that has had no records for this long counts as idle, and no longer holds back the watermark. While all
   * inputs are idle, open windows are closed based on real time. Default: 10 s.
   */
  readonly idle?: Duration
}

export interface TableOptions<K, V> {
  /** The format that decodes the keys of the topic. Default `text`. */
  readonly key?: Format<K>
  /** The format that decodes the values of the topic, such as `json<Order>()`. Default `bytes`. */
  readonly value?: Format<V>
}

/** The option for the records of a table's topic that cannot be rows. */
export interface KeylessOption {
  /** With `fail`, the default, `onError` applies to a record without a key. With `skip`, it is only counted. */
  readonly keyless?: 'fail' | 'skip'
}

/** The options of an input whose keys the tasks share. */
export interface InputOptions<K, V> extends TableOptions<K, V> {
  /**
   * Declares how all producers of the topic choose partitions, so that each task reads only its own. By default, every
   * worker reads all partitions, which is right for any producer. If the order matters after `keyBy`, one task does.
   *
   * - `murmur2` (Java), `crc32` (librdkafka), `fnv1a` (Sarama), `kafkajs-legacy`: every key is checked. A key in
   *   another partition, or an added partition, stops the worker until you remove the declaration.
   * - `custom`: keys are not checked, and state is kept per partition. Added partitions get tasks of their own, or stop
   *   the worker if the topic feeds state directly.
   */
  readonly partitioner?: Partitioner
}

export interface NamedTableOptions<K, V> extends InputOptions<K, V>, KeylessOption {
  /**
   * The name of the table's state store. If you change the name, the table is reloaded from its topic. Default: the
   * topic's name.
   */
  readonly name?: string
}

export interface StreamOptions<K, V> extends InputOptions<K, V> {
  /**
   * The source of each record's event time: `timestamp` for the record's timestamp (the default), `arrival` for the
   * time of processing, or a function that extracts the time from the value.
   */
  readonly at?: 'timestamp' | 'arrival' | ((value: V, headers: readonly RecordHeader[]) => Date | number)
  /**
   * With `forward`, the default, a tombstone bypasses the functions of steps. `to` writes it, and `toTable` deletes its
   * key. It fails where that would need its value, as after `keyBy`. With `skip`, it is ignored.
   */
  readonly tombstones?: 'forward' | 'skip'
}

/** Records that come straight from a topic are already partitioned by key. */
const AS_READ = { isRekeyed: false, hasKeyFormat: true }
const APP = optionNames<AppOptions>({ idle: any })
const keyless = argument.optional(argument.oneOf('fail', 'skip'))
const TABLE = optionNames<TableOptions<unknown, unknown> & KeylessOption>({ key: any, value: any, keyless })
const NAMED_TABLE = optionNames<NamedTableOptions<unknown, unknown>>({
  key: any,
  value: any,
  name: any,
  keyless,
  partitioner: any,
})
const STREAM = optionNames<StreamOptions<unknown, unknown>>({
  key: any,
  value: any,
  at: any,
  partitioner: any,
  tombstones: argument.optional(argument.oneOf('forward', 'skip')),
})

/**
 * Creates an application. Its name is the group ID of its workers and the prefix of its internal topics, so it must not
 * change.
 *
 * @example
 * const app = streams('order-count')
 * app.stream('orders').aggregate('counts', { n: count() }).to('orders-per-customer')
 * const worker = await app.run({ bootstrap: ['127.0.0.1:9092'], stateDir: 'state' })
 */
export function streams(name: string, options: AppOptions = {}): App {
  checkOptions('streams', APP, options)
  return new App(name, options)
}

/** An application: a topology of streams and tables. */
export class App {
  readonly name: string
  /** @internal */
  readonly idleMs: number
  private readonly builder: Builder

  /** @internal */
  constructor(name: string, { idle = '10s' }: AppOptions) {
    this.name = name
    this.idleMs = positiveMs(idle, 'idle')
    this.builder = new Builder(name)
  }

  /** Creates a stream from one topic, or from several topics that have the same formats. */
  stream<V = Uint8Array, K = string>(
    topic: string | readonly string[],
    options: StreamOptions<K, V> = {},
  ): Stream<K | null, V> {
    checkOptions('app.stream', STREAM, options)
    const { key, value } = resolveFormats(options)
    const [partitioner, skipsTombstones] = [options.partitioner, options.tombstones === 'skip']
    const at = (options.at ?? 'timestamp') as TimestampExtractor
    const inputs = [topic]
      .flat()
      .map((name) => this.source(name, 'stream', { key, value, at, partitioner, skipsTombstones }))
    const [first] = inputs
    const [keyTopic] = [topic].flat()
    const input =
      inputs.length === 1 && first !== undefined ? first : this.builder.step({ type: 'merge', inputs, create: merge() })
    return new Stream<K | null, V>(this.builder, { ...AS_READ, input, key, value, keyTopic })
  }

  /** The latest value of each key of a topic. A tombstone deletes its key. */
  table<V = Uint8Array, K = string>(topic: string, options: NamedTableOptions<K, V> = {}): Table<K, V> {
    checkOptions('app.table', NAMED_TABLE, options)
    const formats = resolveFormats(options)
    const input = this.source(topic, 'table', { ...formats, at: 'timestamp', partitioner: options.partitioner })
    const origin = { ...AS_READ, ...formats, input, keyTopic: topic }
    return new Table(
      this.builder,
      storedTable(this.builder, origin, { name: options.name ?? topic, topic, keyless: options.keyless }),
    )
  }

  /**
   * Creates a table that is fully replicated to every worker. A join can look up any key in it without repartitioning.
   * Use it only for small tables.
   */
  globalTable<V = Uint8Array, K = string>(
    topic: string,
    options: TableOptions<K, V> & KeylessOption = {},
  ): GlobalTable<K, V> {
    checkOptions('app.globalTable', TABLE, options)
    const formats = resolveFormats(options)
    const inputs = [this.source(topic, 'global', { ...formats, at: 'timestamp' })]
    const stores = [{ ...tableStore(topic, formats), source: topic }]
    const input = this.builder.step({
      type: 'globalTable',
      name: topic,
      inputs,
      stores,
      create: storeTable(topic, null, options.keyless ?? 'fail'),
    })
    return new GlobalTable({ ...AS_READ, ...formats, input, read: readStore(topic), reads: [topic], rowStore: topic })
  }

  /**
   * Starts a worker of this application. Each process that calls `run` is a worker, and the workers share the tasks
   * through a group. Resolves once this worker has joined the group. Rejects with `MillraceError` if an input does not
   * exist or the state of an earlier version would be lost, and with `AuthorizationError` if an ACL is missing.
   */
  run(options: RunOptions): Promise<Worker> {
    return startWorker(PROCESS, { topology: this.topology(), idleMs: this.idleMs }, options)
  }

  /**
   * Checks whether this version of the application can take over from the version that last ran on the cluster. It
   * starts no worker and changes nothing, so you can call it in a deployment pipeline.
   */
  check(options: CheckOptions): Promise<VersionCheck> {
    return checkApp(this.describe('json'), options)
  }

  /** The operator graph. */
  topology(): Topology {
    return buildTopology(this.name, withTombstoneRefusals(this.builder.nodes))
  }

  /** Describes the application: as text, as plain data, or as a diagram (SVG). */
  describe(as?: 'text'): string
  describe(as: 'svg'): string
  describe(as: 'json'): Description
  describe(as: 'text' | 'svg' | 'json' = 'text'): string | Description {
    const topology = this.topology()
    const description = withTopicCheck(describeWithSchemas(topology), topology)
    return as === 'json' ? description : as === 'svg' ? diagram(description) : describeAsText(description)
  }

  private source(
    topic: string,
    role: SourceNode['role'],
    decoding: Pick<SourceNode, 'key' | 'value' | 'at' | 'partitioner' | 'skipsTombstones'>,
  ): Input {
    checkPartitioner(topic, decoding)
    return this.builder.add({
      kind: 'source',
      name: this.builder.uniqueName(`read ${topic}`),
      topic,
      role,
      ...decoding,
    })
  }
}

function checkPartitioner(topic: string, { key, partitioner }: Pick<SourceNode, 'key' | 'partitioner'>): void {
  if (partitioner === undefined || partitioner === 'custom') return
  if (!HASHES.includes(partitioner))
    throw new MillraceError(
      'CONFIG_INVALID',
      `the partitioner of ${topic} must be ${HASHES.join(', ')} or custom, not ${JSON.stringify(partitioner)}`,
    )
  if (key.schemaIds !== undefined)
    throw new MillraceError(
      'CONFIG_INVALID',
      `the partitioner of ${topic} cannot be checked, because each schema gives a key other bytes`,
      { fix: "Remove the option partitioner, or set it to 'custom' if the key schema never changes." },
    )
}

function resolveFormats<K, V>({ key, value }: TableOptions<K, V>): Required<TableOptions<K, V>> {
  return { key: key ?? (text as unknown as Format<K>), value: value ?? (bytes as unknown as Format<V>) }
}
