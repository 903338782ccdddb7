import { argument, errorMessage, MillraceError } from '@millrace/base'
import type { PartitionMetadata, TopicMetadata } from '../cluster/metadata-cache.ts'
import { callback } from '../options.ts'
import { originalRecord } from '../records/encoder.ts'
import type { Data, ProducerRecord } from '../records/record.ts'
import type { ClientWorld } from '../world.ts'
import { contentBytes } from './batch.ts'
import { KEY_HASHES, type KeyHash } from './key-hashes.ts'

const { oneOf } = argument

/**
 * Chooses the partition of a record that does not specify one. `murmur2`, `crc32` and `kafkajs-legacy` hash the key,
 * and send keyless records to a random partition per batch, avoiding slow brokers. `round-robin` ignores the key. A
 * custom function receives the record and the number of partitions.
 */
export type Partitioner<K = Data, V = Data> =
  | 'murmur2'
  | 'crc32'
  | 'kafkajs-legacy'
  | 'round-robin'
  | ((record: ProducerRecord<K, V>, partitions: number) => number)

const PARTITIONERS = oneOf(...Object.keys(KEY_HASHES), 'round-robin')
export const PARTITIONER: argument.Validator = {
  expected: `a function, ${PARTITIONERS.expected}`,
  fits: (value) => callback.fits(value) || PARTITIONERS.fits(value),
}

const MAX_SCRATCH_TEXT = 256
/** A leader is slow if its latency exceeds `SLOW_MS` and `SLOW_FACTOR` times that of the topic's fastest leader. */
const SLOW_MS = 150
const SLOW_FACTOR = 5

/** The partition that a topic's keyless records go to for now. */
export interface StickyPartition {
  readonly topic: string
  readonly partition: number
  readonly chosenAt: number
  /** The approximate size of the records that have gone there since `chosenAt`. */
  bytes: number
}

/** What the choice of a partition for keyless records needs to know from the sender. */
interface SenderLoad {
  isFilling(sticky: StickyPartition, leader: number, now: number): boolean
  latencyMs(broker: number): number
}

/** Applies a partitioner to the records of all topics. */
export class PartitionChooser<K, V> {
  private readonly world: Pick<ClientWorld, 'random' | 'now'>
  private readonly partitioner: Partitioner<K, V>
  private readonly hash: KeyHash
  private readonly load: SenderLoad
  /** The partition for records without a key, by topic. */
  private readonly stickyPartitions = new Map<string, StickyPartition>()
  /** The last partition in round-robin order, by topic. */
  private readonly last = new Map<string, number>()
  /** Holds the bytes of a string key while its hash is computed. */
  private readonly scratch = Buffer.allocUnsafeSlow(MAX_SCRATCH_TEXT * 3)

  constructor(world: Pick<ClientWorld, 'random' | 'now'>, partitioner: Partitioner<K, V>, load: SenderLoad) {
    this.world = world
    this.partitioner = partitioner
    this.load = load
    this.hash =
      typeof partitioner === 'string' && partitioner !== 'round-robin' ? KEY_HASHES[partitioner] : KEY_HASHES.murmur2
  }

  /** The name of the key hash, or null if the partitioner is not one of the built-in hashes. */
  get hashName(): keyof typeof KEY_HASHES | null {
    const { partitioner } = this
    return typeof partitioner === 'function' || partitioner === 'round-robin' ? null : partitioner
  }

  /** Chooses a record's partition. Throws `MillraceError` if a custom partitioner throws. */
  choose(record: ProducerRecord, topic: TopicMetadata, now: number = this.world.now()): number {
    const { partitioner } = this
    const { key } = record
    if (typeof partitioner === 'function') return this.call(partitioner, record, topic)
    if (partitioner === 'round-robin') return this.next(topic)
    // librdkafka treats an empty key as no key, but only with this hash.
    if (key === undefined || key === null || (key.length === 0 && partitioner === 'crc32')) {
      const sticky = this.sticky(topic, now)
      sticky.bytes += contentBytes(record)
      return sticky.partition
    }
    return this.hashKey(key) % topic.partitions.length
  }

  forget(topic: string): void {
    this.stickyPartitions.delete(topic)
    this.last.delete(topic)
  }

  private hashKey(key: Data): number {
    if (typeof key !== 'string') return this.hash(key, key.length)
    if (key.length <= MAX_SCRATCH_TEXT) return this.hash(this.scratch, this.scratch.write(key, 'utf8'))
    const bytes = Buffer.from(key)
    return this.hash(bytes, bytes.length)
  }

  /** Returns the same partition while its batch is filling, and then picks one at random. */
  private sticky({ name, partitions }: TopicMetadata, now: number): StickyPartition {
    const last = this.stickyPartitions.get(name)
    const current = last && partitions[last.partition]
    if (last && current && this.load.isFilling(last, current.leader, now)) return last
    const led = partitions.filter(({ leader }) => leader >= 0)
    const partition = (led.length > 0 ? this.pickResponsive(led) : this.pick(partitions))?.partition ?? 0
    const next = { topic: name, partition, chosenAt: now, bytes: 0 }
    this.stickyPartitions.set(name, next)
    return next
  }

  /** Picks a partition whose leader is not slow. */
  private pickResponsive(partitions: readonly PartitionMetadata[]): PartitionMetadata | undefined {
    const first = this.pick(partitions)
    if (first === undefined || this.load.latencyMs(first.leader) <= SLOW_MS) return first
    const latencies = new Map<number, number>()
    for (const { leader } of partitions) if (!latencies.has(leader)) latencies.set(leader, this.load.latencyMs(leader))
    const limitMs = Math.max(SLOW_MS, SLOW_FACTOR * Math.min(...latencies.values()))
    const isResponsive = ({ leader }: PartitionMetadata): boolean => (latencies.get(leader) as number) <= limitMs
    return isResponsive(first) ? first : this.pick(partitions.filter(isResponsive))
  }

  private pick(partitions: readonly PartitionMetadata[]): PartitionMetadata | undefined {
    return partitions[Math.floor(this.world.random() * partitions.length)]
  }

  /** Returns the next partition in round-robin order, skipping leaderless partitions unless all are leaderless. */
  private next({ name, partitions }: TopicMetadata): number {
    const count = partitions.length
    const first = ((this.last.get(name) ?? Math.floor(this.world.random() * count)) + 1) % count
    let chosen = first
    for (let tried = 0; tried < count && (partitions[chosen]?.leader ?? -1) < 0; tried++) chosen = (chosen + 1) % count
    this.last.set(name, chosen)
    return chosen
  }

  private call(own: Exclude<Partitioner<K, V>, string>, record: ProducerRecord, topic: TopicMetadata): number {
    try {
      return own(originalRecord(record), topic.partitions.length)
    } catch (cause) {
      const reason = errorMessage(cause)
      throw new MillraceError('CONFIG_INVALID', `topic ${topic.name}: the partitioner failed: ${reason}`, {
        cause,
        fix: 'Fix the function passed as `partitioner`.',
      })
    }
  }
}
