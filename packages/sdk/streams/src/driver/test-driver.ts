import { getOrInsert, MillraceError } from '@millrace/base'
import type { ConsumedRecord, RecordHeader } from '@millrace/client'
import { SmallJson } from '../json/small-json.ts'
import type { App } from '../api/app.ts'
import { any, checkOptions, optionNames } from '../arguments.ts'
import { type Duration, durationMs } from '../duration.ts'
import type { Node, SourceNode } from '../graph/node.ts'
import type { StoredEntry } from '../run/state/worker-store.ts'
import { checkChosenCounts } from '../run/partitions/counts.ts'
import { withSortedKeys } from '../task/sorted-keys.ts'
import { buildTopology, type Topology, queryableStores, storesOf } from '../graph/topology.ts'
import { NO_HEADERS, type StreamRecord } from '../row.ts'
import { keyText, withSortedFields } from '../task/keys.ts'
import { forState } from '../task/state-format.ts'
import type { StepError } from '../task/step-error.ts'
import type { StoredValue, StoreSpec } from '../task/store.ts'
import { MemoryWorker } from './memory-worker.ts'

export interface TestDriverOptions {
  /**
   * The partition count of every topic. Default: 1. With several partitions, results are not in the order of the input
   * records.
   */
  readonly partitions?: number
  /** The initial time of the clock. Default: 2026-01-01T00:00Z. */
  readonly now?: Date | number
  /**
   * Called with the error when a record cannot be processed. The record is then skipped. Without this callback, the
   * error is thrown from the driver call that triggered it, such as `send`.
   */
  readonly onError?: (error: StepError) => void
}

const TEST_DRIVER = optionNames<TestDriverOptions>({ partitions: any, now: any, onError: any })

/** A record for a topic. */
export interface TestRecord<K, V> {
  /** The key, which is encoded with the topic's format. Default: none. */
  readonly key?: K | null
  readonly value: V | null
  /** The time of the record, as a date or in milliseconds since 1970. Default: the clock of the driver. */
  readonly timestamp?: Date | number
  /** The headers of the record. Default: none. */
  readonly headers?: readonly RecordHeader[]
  /** The partition to write to. Default: the key decides. */
  readonly partition?: number
}

/**
 * Runs an application without a cluster. Processing is synchronous, except in asynchronous steps.
 *
 * @example
 * const driver = testDriver(app)
 * driver.topic('orders').send({ key: 'ada', value: { total: 20 } })
 * expect(driver.store('counts').get('ada')).toEqual({ n: 1 })
 */
export function testDriver(app: App, options: TestDriverOptions = {}): TestDriver {
  checkOptions('testDriver', TEST_DRIVER, options)
  return new TestDriver(app, options)
}

/** An application that runs in memory with its own clock. `testDriver` creates it. */
export class TestDriver {
  private readonly worker: MemoryWorker
  private readonly topology: Topology
  private readonly topics = new Map<string, TestTopic<unknown, unknown>>()

  /** @internal */
  constructor(app: App, { partitions = 1, now = Date.UTC(2026, 0, 1), onError }: TestDriverOptions) {
    this.topology = withSortedKeys(withoutSchemas(app.topology()))
    checkChosenCounts(this.topology)
    const failed = (error: StepError): void => {
      if (onError === undefined) throw error
      onError(error)
    }
    // Disable the state cache, so that every stored value is encoded and decoded. Tests then reveal values that do not
    // survive that round trip.
    this.worker = new MemoryWorker({
      topology: this.topology,
      partitions,
      now: Number(now),
      idleMs: app.idleMs,
      cacheBytes: 0,
      failed,
    })
  }

  /**
   * Returns a topic that the application reads or writes. Keys and values are encoded with the application's formats
   * for that topic.
   */
  topic<V = unknown, K = unknown>(name: string): TestTopic<K, V> {
    const topic = getOrInsert(this.topics, name, () => new TestTopic(this.worker, name, this.resolveFormats(name)))
    return topic as TestTopic<K, V>
  }

  /** The state store of a step or a table. */
  store<V = unknown, K = unknown>(name: string): TestStore<K, V> {
    const spec = this.topology.nodes.flatMap(storesOf).find((store) => store.name === name)
    if (spec !== undefined) return new TestStore<K, V>(this.worker, spec)
    throw unknown('store', name, queryableStores(this.topology))
  }

  /** The time of the clock, in milliseconds since 1970. */
  get now(): number {
    return this.worker.now
  }

  /** Advances the clock. Timers fire, and inputs that become idle no longer hold back the watermark. */
  advance(duration: Duration): void {
    this.worker.advance(durationMs(duration, 'the duration'))
  }

  /** Resolves when the asynchronous steps have emitted all results. */
  settled(): Promise<void> {
    return this.worker.settled()
  }

  /** Simulates a crash, and restarts the application from its state. */
  restart(): void {
    this.worker.restart()
  }

  /** Returns a step's counters by name. For example, `late` is the number of late records. */
  counters(step: string): Readonly<Record<string, number>> {
    return this.worker.counters(step)
  }

  private resolveFormats(name: string): Pick<SourceNode, 'key' | 'value'> {
    const nodes = this.topology.nodes.filter((node) => node.kind !== 'step')
    const topics = nodes.map(({ topic }) => topic)
    const found = nodes[topics.indexOf(name)]
    if (found === undefined) throw unknown('topic', name, topics)
    return found
  }
}

/** Replaces schema registry formats with JSON, as state stores do, because the test driver has no registry. */
function withoutSchemas({ name, nodes }: Topology): Topology {
  const plain = (node: Node): Node =>
    node.kind === 'step' ? node : { ...node, key: forState(node.key), value: forState(node.value) }
  return buildTopology(name, nodes.map(plain))
}

function unknown(what: string, name: string, known: readonly string[]): MillraceError {
  return new MillraceError('CONFIG_INVALID', `the application has no ${what} ${name}`, {
    fix: known.length === 0 ? `It has none.` : `It has ${[...new Set(known)].join(', ')}.`,
  })
}

/** A topic of a test driver, to which a test writes input or from which it reads results. */
export class TestTopic<K, V> {
  private readonly worker: MemoryWorker
  private readonly name: string
  private readonly formats: Pick<SourceNode, 'key' | 'value'>
  /** How many records of each partition were read. */
  private readonly positions: number[] = []

  /** @internal */
  constructor(worker: MemoryWorker, name: string, formats: Pick<SourceNode, 'key' | 'value'>) {
    this.worker = worker
    this.name = name
    this.formats = formats
  }

  /** Writes a record to the topic. The application processes the record before this call returns. */
  send({ key = null, value, timestamp = this.worker.now, headers = NO_HEADERS, partition }: TestRecord<K, V>): void {
    const encode = (part: 'key' | 'value', data: unknown): Uint8Array | null =>
      data === null ? null : this.formats[part].encode(data, { topic: this.name, part })
    const record = {
      topic: this.name,
      key: encode('key', key),
      value: encode('value', value),
      headers,
      timestamp: Number(timestamp),
    }
    this.worker.send(record, partition)
  }

  /** Returns the records that were written since the last read, ordered by partition. */
  read(): StreamRecord<K | null, V | null>[] {
    return this.worker.records(this.name).flatMap((records, partition) => {
      const fresh = records.slice(this.positions[partition] ?? 0)
      this.positions[partition] = records.length
      return fresh.map((record) => this.decodeRecord(record))
    })
  }

  /** The values since the last call. */
  readValues(): (V | null)[] {
    return this.read().map(({ value }) => value)
  }

  private decodeRecord(record: ConsumedRecord): StreamRecord<K | null, V | null> {
    const decode = (part: 'key' | 'value'): unknown =>
      record[part] === null ? null : this.formats[part].decode(record[part], { topic: this.name, part })
    const { timestamp, headers } = record
    return { key: decode('key') as K | null, value: decode('value') as V | null, timestamp, headers }
  }
}

/** Reads a state store as an interactive query would. */
export class TestStore<K, V> {
  private readonly worker: MemoryWorker
  private readonly spec: StoreSpec

  /** @internal */
  constructor(worker: MemoryWorker, spec: StoreSpec) {
    this.worker = worker
    this.spec = spec
  }

  /**
   * Returns the value of a key. In a windowed store, `start` selects the window, and the default is the key's latest
   * window.
   */
  get(key: K, start?: Date | number): V | undefined {
    const wanted = keyText(withSortedFields(key))
    const found = this.entries().filter((entry) => keyText(withSortedFields(entry.key)) === wanted)
    if (start === undefined) return found.at(-1)?.value
    return found.find((entry) => entry.start === Number(start))?.value
  }

  /**
   * Returns all entries. In a windowed store, the entries include their window's start time and are sorted by that
   * time.
   */
  entries(): StoredEntry<K, V>[] {
    const { keys, value, shown = (stored: unknown) => stored, role, name: topic, parts } = this.spec
    const decode = (entry: StoredValue): unknown => SmallJson.for(value).decode(entry.value, { topic, part: 'value' })
    const partsByKey = Map.groupBy(parts === undefined ? [] : this.worker.entries(parts.store.name), ([key]) =>
      key.slice(0, -(parts?.store.keys.suffixBytes ?? 0)),
    )
    const decoded = this.worker.entries(topic).flatMap(([key, entry]): StoredEntry<K, V>[] => {
      const found: unknown = keys.decode(Buffer.from(key, 'latin1'), { topic, part: 'key' })
      const result = shown(decode(entry), partsByKey.get(key)?.map(([, part]) => decode(part)) ?? []) as V
      if (result === undefined) return []
      return role === 'windows'
        ? [{ ...(found as { key: K; start: number }), value: result }]
        : [{ key: found as K, value: result }]
    })
    return decoded.sort((a, b) => (a.start ?? 0) - (b.start ?? 0))
  }
}
