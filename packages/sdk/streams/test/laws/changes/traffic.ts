// The producers of an application's inputs. They write only what has one right result. For example, they do not change
// a row while a record that looks it up is unprocessed. A *round* lasts until the application has processed everything.
import { type Format, partitionOfKey } from '@millrace/client'
import type { TestCluster, TestRecord } from '@millrace/testing'
import type { Random } from '../../model/random.ts'
import type { Data } from './languages.ts'
import type { Codec } from './lineage.ts'
import { type Fact, type History, keyContent, MINUTE_MS, type StreamTopic, type Topic } from './steps.ts'

export const PARTITIONERS = ['murmur2', 'crc32', 'kafkajs-legacy'] as const
export const KEYS = Array.from({ length: 12 }, (_, at) => at + 1)
const START = Date.UTC(2026, 0, 1)

export interface Producer {
  readonly topic: Topic
  partitioner: (typeof PARTITIONERS)[number]
  key: Codec
  value: Codec
  /** The number of partitions that the producer knows of. */
  partitions: number
}

export function isStream(topic: Topic): topic is StreamTopic {
  return topic === 'orders' || topic === 'returns'
}

export class Traffic {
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
  private readonly prefix: string
  private readonly random: Random
  private readonly producers: readonly Producer[]
  /** The keys whose rows may change in this round. The records of streams use only the other keys. */
  private changing = KEYS
  /** How the producer was set up when it last wrote a key in this round, by `topic/key`. */
  private readonly written = new Map<string, Producer>()
  private round = 0
  private seq = 0

  constructor(cluster: TestCluster, prefix: string, random: Random, producers: readonly Producer[]) {
    this.cluster = cluster
    this.prefix = prefix
    this.random = random
    this.producers = producers
  }

  nextRound(): void {
    this.round++
    this.changing = this.random.shuffled(KEYS).slice(0, 5)
    this.written.clear()
  }

  /** Writes a few records to each topic. The first round only fills the tables, if there are any. */
  async send(): Promise<void> {
    const { random, producers } = this
    const hasTables = producers.some(({ topic }) => !isStream(topic))
    const steady = hasTables ? KEYS.filter((key) => !this.changing.includes(key)) : KEYS
    for (const producer of producers) {
      const keys = (isStream(producer.topic) ? steady : this.changing).filter(() => random.chance(0.6))
      const ordered = keys.filter((key) => this.staysInOrder(producer, key))
      await this.write(
        producer,
        ordered.map((key) => this.record(producer, key, random.pick(isStream(producer.topic) ? steady : KEYS))),
      )
    }
  }

  /** Writes a much later record with an unused key to each partition of the streams, which closes all windows. */
  async closeWindows(): Promise<void> {
    const time = START + 300 * MINUTE_MS
    for (const producer of this.producers.filter(({ topic }) => isStream(topic))) {
      const closing = new Map<number, Entry>()
      for (let key = 100; closing.size < producer.partitions; key++) {
        const { partition } = await this.place(producer, key)
        closing.set(partition, { key, fact: { key, seq: ++this.seq, amount: 1, ref: key }, time })
      }
      await this.write(producer, [...closing.values()])
    }
  }

  /** Another key schema or partitioner can move a key anywhere, so nothing orders it after its unread records. */
  private staysInOrder(producer: Producer, key: number): boolean {
    const earlier = this.written.get(`${producer.topic}/${key}`) ?? producer
    return earlier.key === producer.key && earlier.partitioner === producer.partitioner
  }

  private record(producer: Producer, key: number, ref: number): Entry {
    const [{ history, random }, { topic }] = [this, producer]
    const fact = { key, ref, seq: ++this.seq, amount: random.int(1, 500) }
    const time = START + this.round * MINUTE_MS + fact.seq
    // A row that comes and goes within a round would leave no result that shows that both changes were processed.
    const isDeleted = random.chance(0.2) && !isStream(topic) && !this.written.has(`${topic}/${key}`)
    this.written.set(`${topic}/${key}`, { ...producer })
    if (isStream(topic)) {
      history[topic].push({ ...fact, time })
      const { users, teams, regions } = history
      history.rowsAt.set(fact.seq, { users: new Map(users), teams: new Map(teams), regions: new Map(regions) })
    } else if (isDeleted) history[topic].delete(key)
    else history[topic].set(key, fact)
    return { key, time, fact: isDeleted ? null : fact }
  }

  private async write(producer: Producer, entries: readonly Entry[]): Promise<void> {
    const { topic, value: codec } = producer
    const records: TestRecord[] = []
    for (const { key, fact, time } of entries) {
      const placed = await this.place(producer, key)
      const data = fact && codec.write([fact.seq, fact.amount, fact.ref])
      records.push({
        ...placed,
        timestamp: time,
        value: data && (await this.encode(codec.format, data, topic, 'value')),
      })
      const topicPartition = `${this.prefix}.${topic}/${placed.partition}`
      this.ends.set(topicPartition, (this.ends.get(topicPartition) ?? 0) + 1)
    }
    if (records.length > 0) await this.cluster.send(`${this.prefix}.${topic}`, records)
  }

  private async place(producer: Producer, id: number): Promise<{ key: Uint8Array; partition: number }> {
    const { topic, key: codec, partitions, partitioner } = producer
    const key = await this.encode(codec.format, codec.write(keyContent(id)), topic, 'key')
    return { key, partition: partitionOfKey(key, partitions, partitioner) }
  }

  private async encode(format: Format<Data>, data: Data, topic: Topic, part: 'key' | 'value'): Promise<Uint8Array> {
    const context = { topic: `${this.prefix}.${topic}`, part }
    await format.prepareEncode?.(data, context)
    return Buffer.from(format.encode(data, context))
  }
}

/** A record to write. It is a tombstone if it has no fact. */
interface Entry {
  readonly key: number
  readonly fact: Fact | null
  readonly time: number
}
