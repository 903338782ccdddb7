// The producers of an application's inputs. They write only what has one right result. For example, they change a row
// while a record that looks it up is unprocessed only if their clocks agree. A *round* lasts until the application has
// processed everything.
import { setTimeout as sleep } from 'node:timers/promises'
import {
  type Format,
  json,
  partitionOfKey,
  type Producer as ClientProducer,
  type ProducerRecord,
  type SentRecord,
} from '@millrace/client'
import type { TestCluster } from '@millrace/testing'
import type { Random } from '../../model/random.ts'
import type { Data } from './languages.ts'
import type { Codec } from './lineage.ts'
import { type Fact, type History, keyContent, MINUTE_MS, type StreamTopic, TIME_HEADER, type Topic } from './steps.ts'

/** With `none`, a producer picks a partition for each record, whatever its key. */
export const PARTITIONERS = ['murmur2', 'crc32', 'kafkajs-legacy', 'none'] as const
/** How a producer writes JSON keys: as JavaScript does, as Python does, or with the fields in another order. */
export const SPELLINGS = ['compact', 'spaced', 'reversed'] as const
export const KEYS = Array.from({ length: 12 }, (_, at) => at + 1)
const START = Date.UTC(2026, 0, 1)
const SKEW_MS = 250
/** Longer than the default `idle` timeout. */
const OPEN_TRANSACTION_MS = 12_000

export interface Producer {
  readonly topic: Topic
  partitioner: (typeof PARTITIONERS)[number]
  spelling: (typeof SPELLINGS)[number]
  key: Codec
  value: Codec
  /** The number of partitions that the producer knows of. */
  partitions: number
}

export function isStream(topic: Topic): topic is StreamTopic {
  return topic === 'orders' || topic === 'returns'
}

export class Traffic implements AsyncDisposable {
  readonly history: History = {
    orders: [],
    returns: [],
    users: new Map(),
    teams: new Map(),
    regions: new Map(),
    rowsAt: new Map(),
  }
  /** The end offset of each partition that has records, by `topic/partition`. */
  readonly ends = new Map<string, number>()
  private readonly cluster: TestCluster
  private readonly producer: ClientProducer
  private readonly prefix: string
  private readonly random: Random
  private readonly producers: readonly Producer[]
  /** The keys whose rows may change in this round. The records of streams use only the other keys. */
  private changing = KEYS
  /** The keys that were written in this round, as `topic/key`. */
  private readonly written = new Set<string>()
  private round = 0
  private seq = 0

  constructor(cluster: TestCluster, prefix: string, random: Random, producers: readonly Producer[]) {
    this.cluster = cluster
    this.producer = cluster.client.producer({ lingerMs: 0 })
    this.prefix = prefix
    this.random = random
    this.producers = producers
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.producer.close()
  }

  nextRound(): void {
    this.round++
    this.changing = this.random.shuffled(KEYS).slice(0, 5)
    this.written.clear()
  }

  /** Writes a few records to each topic. The first round only fills the tables, if there are any. */
  async send(): Promise<void> {
    const { random, producers, steady } = this
    for (const producer of producers) {
      const keys = (isStream(producer.topic) ? steady : this.changing).filter(() => random.chance(0.6))
      await this.write(
        producer,
        keys.map((key) => this.record(producer, key, random.pick(isStream(producer.topic) ? steady : KEYS))),
      )
    }
  }

  /** Writes the rows of a table and the records of the streams in turns, with one clock for all keys. */
  async sendInTurns(table: Producer): Promise<void> {
    const { random } = this
    for (const producer of [table, ...this.streams, table, ...this.streams, table]) {
      const entries = KEYS.map((key) => this.record(producer, key, random.pick(KEYS), { skewMs: 0 }))
      await this.write(producer, entries)
    }
  }

  /** Writes a much later record with an unused key to each partition of the streams, which closes all windows. */
  async closeWindows(): Promise<void> {
    for (const producer of this.streams) await this.write(producer, this.unused(producer, START + 300 * MINUTE_MS))
  }

  /** Writes a record with an unused key to each partition of a stream, whose event time is nine hours too late. */
  async sendWithWrongClock(producer: Producer): Promise<void> {
    const entries = this.unused(producer, this.now)
    await this.write(
      producer,
      entries.map((entry) => ({ ...entry, eventTime: entry.time + 9 * 60 * MINUTE_MS })),
    )
  }

  /** Writes a record that is not part of the history, because the application must skip it. */
  async sendUnwanted(producer: Producer): Promise<void> {
    const key = this.random.pick(KEYS)
    const fact = { key, ref: key, seq: ++this.seq, amount: 1 }
    await this.write(producer, [{ key, fact, time: this.now, partition: 0 }])
  }

  /** Keeps a transaction open in one partition of a stream, while event time passes in the others. */
  async sendInLongTransaction(producer: Producer): Promise<void> {
    const partition = this.random.int(0, producer.partitions - 1)
    const entries = this.steady.map((key) => this.record(producer, key, key))
    const all = await this.encodeAll(producer, entries)
    const later = this.now + 3 * MINUTE_MS
    await using client = this.cluster.client.producer({ transactionalId: `${this.prefix}.producer` })
    await client.transaction(async (transaction) => {
      this.noteEnds(await transaction.sendAll(all.filter((record) => record.partition === partition)))
      await this.sendAll(all.filter((record) => record.partition !== partition))
      for (let left = OPEN_TRANSACTION_MS; left > 0; left -= 1_000) {
        const others = this.unused(producer, later).filter((entry) => entry.partition !== partition)
        await Promise.all([this.write(producer, others), sleep(1_000)])
      }
    })
    this.round += 4
  }

  get streams(): Producer[] {
    return this.producers.filter(({ topic }) => isStream(topic))
  }

  /** The keys that the records of streams may use in this round. */
  private get steady(): number[] {
    return this.streams.length < this.producers.length ? KEYS.filter((key) => !this.changing.includes(key)) : KEYS
  }

  private get now(): number {
    return START + this.round * MINUTE_MS + this.seq
  }

  /** Returns a record for each partition, with a key whose results do not count. */
  private unused({ partitions }: Producer, time: number): Entry[] {
    return Array.from({ length: partitions }, (_, partition) => {
      const key = 100 + partition
      return { key, fact: { key, seq: ++this.seq, amount: 1, ref: key }, time, partition }
    })
  }

  private record(producer: Producer, key: number, ref: number, { skewMs = SKEW_MS } = {}): Entry {
    const [{ history, random }, { topic }] = [this, producer]
    const fact = { key, ref, seq: ++this.seq, amount: random.int(1, 500) }
    // Each key has a clock of its own, which leaves the partitions unsorted.
    const time = this.now + (key % 4) * skewMs
    // A row that comes and goes within a round would leave no result that shows that both changes were processed.
    const isDeleted = random.chance(0.2) && !isStream(topic) && !this.written.has(`${topic}/${key}`)
    this.written.add(`${topic}/${key}`)
    if (isStream(topic)) {
      history[topic].push({ ...fact, time })
      const { users, teams, regions } = history
      history.rowsAt.set(fact.seq, { users: new Map(users), teams: new Map(teams), regions: new Map(regions) })
    } else if (isDeleted) history[topic].delete(key)
    else history[topic].set(key, fact)
    return { key, time, fact: isDeleted ? null : fact }
  }

  private async write(producer: Producer, entries: readonly Entry[]): Promise<void> {
    await this.sendAll(await this.encodeAll(producer, entries))
  }

  private async sendAll(records: readonly ProducerRecord[]): Promise<void> {
    if (records.length > 0) this.noteEnds(await this.producer.sendAll(records))
  }

  private noteEnds(sent: readonly SentRecord[]): void {
    for (const { topic, partition, offset } of sent) this.ends.set(`${topic}/${partition}`, offset + 1)
  }

  private async encodeAll(producer: Producer, entries: readonly Entry[]): Promise<ProducerRecord[]> {
    const { topic, value: codec } = producer
    const records: ProducerRecord[] = []
    for (const { key: id, fact, time, eventTime = time, partition } of entries) {
      const key = await this.encodeKey(producer, id)
      const data = fact && codec.write([fact.seq, fact.amount, fact.ref])
      records.push({
        topic: `${this.prefix}.${topic}`,
        partition: partition ?? this.choosePartition(producer, key),
        key,
        value: data && (await this.encode(codec.format, data, topic, 'value')),
        timestamp: time,
        headers: [{ key: TIME_HEADER, value: Buffer.from(`${eventTime}`) }],
      })
    }
    return records
  }

  private choosePartition({ partitioner, partitions }: Producer, key: Uint8Array): number {
    return partitioner === 'none' ? this.random.int(0, partitions - 1) : partitionOfKey(key, partitions, partitioner)
  }

  private async encodeKey({ topic, key: codec, spelling }: Producer, id: number): Promise<Uint8Array> {
    const data = codec.write(keyContent(id))
    if (codec.format !== json()) return this.encode(codec.format, data, topic, 'key')
    // Write JSON without the client's format, as a producer in another language would.
    const fields = Object.entries(data).map(
      ([name, value]) => `"${name}":${typeof value === 'bigint' ? value : JSON.stringify(value)}`,
    )
    const key = `{${(spelling === 'reversed' ? fields.toReversed() : fields).join()}}`
    return Buffer.from(spelling === 'spaced' ? key.replaceAll(/[:,]/g, '$& ') : key)
  }

  private async encode(format: Format<Data>, data: Data, topic: Topic, part: 'key' | 'value'): Promise<Buffer> {
    const context = { topic: `${this.prefix}.${topic}`, part }
    await format.prepareEncode?.(data, context)
    return Buffer.from(format.encode(data, context))
  }
}

/** A record to write. It is a tombstone if it has no fact. */
interface Entry {
  readonly key: number
  readonly fact: Fact | null
  /** The timestamp, and by default the event time. */
  readonly time: number
  readonly eventTime?: number
  /** By default, the producer's partitioner decides. */
  readonly partition?: number
}
