import { argument, errorMessage, MillraceError } from '@millrace/base'
import type { TopicMetadata } from '../cluster/metadata-cache.ts'
import { callback } from '../options.ts'
import { originalRecord } from '../records/encoder.ts'
import type { Data, ProducerRecord } from '../records/record.ts'
import type { ClientWorld } from '../world.ts'
import { KEY_HASHES, type KeyHash } from './key-hashes.ts'

const { oneOf } = argument

/**
 * Chooses the partition of a record that does not specify one. `murmur2`, `crc32` and `kafkajs-legacy` hash the key,
 * and send keyless records to a random partition per batch. `round-robin` ignores the key. A custom function receives
 * the record and the number of partitions.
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

/** Applies a partitioner to the records of all topics. */
export class PartitionChooser<K, V> {
  private readonly world: Pick<ClientWorld, 'random'>
  private readonly partitioner: Partitioner<K, V>
  private readonly hash: KeyHash
  private readonly hasOpenBatch: (topic: string, partition: number) => boolean
  /** The partition of the last record without a key, by topic. */
  private readonly last = new Map<string, number>()
  /** Holds the bytes of a string key while its hash is computed. */
  private readonly scratch = Buffer.allocUnsafeSlow(MAX_SCRATCH_TEXT * 3)

  constructor(
    world: Pick<ClientWorld, 'random'>,
    partitioner: Partitioner<K, V>,
    hasOpenBatch: (topic: string, partition: number) => boolean,
  ) {
    this.world = world
    this.partitioner = partitioner
    this.hasOpenBatch = hasOpenBatch
    this.hash =
      typeof partitioner === 'string' && partitioner !== 'round-robin' ? KEY_HASHES[partitioner] : KEY_HASHES.murmur2
  }

  /** The name of the key hash, or null if the partitioner is not one of the built-in hashes. */
  get hashName(): keyof typeof KEY_HASHES | null {
    const { partitioner } = this
    return typeof partitioner === 'function' || partitioner === 'round-robin' ? null : partitioner
  }

  /** Chooses a record's partition. Throws `MillraceError` if a custom partitioner throws. */
  choose(record: ProducerRecord, topic: TopicMetadata): number {
    const { partitioner } = this
    const { key } = record
    if (typeof partitioner === 'function') return this.call(partitioner, record, topic)
    if (partitioner === 'round-robin') return this.next(topic)
    // librdkafka treats an empty key as no key, but only with this hash.
    if (key === undefined || key === null || (key.length === 0 && partitioner === 'crc32')) return this.sticky(topic)
    return this.hashKey(key) % topic.partitions.length
  }

  private hashKey(key: Data): number {
    if (typeof key !== 'string') return this.hash(key, key.length)
    if (key.length <= MAX_SCRATCH_TEXT) return this.hash(this.scratch, this.scratch.write(key, 'utf8'))
    const bytes = Buffer.from(key)
    return this.hash(bytes, bytes.length)
  }

  /**
   * Returns the same partition until its batch is full or sent. Then picks a partition at random, preferring those that
   * have a leader.
   */
  private sticky({ name, partitions }: TopicMetadata): number {
    const sticky = this.last.get(name)
    if (sticky !== undefined && sticky < partitions.length && this.hasOpenBatch(name, sticky)) return sticky
    const led = partitions.filter(({ leader }) => leader >= 0)
    const from = led.length > 0 ? led : partitions
    const chosen = from[Math.floor(this.world.random() * from.length)]?.partition ?? 0
    this.last.set(name, chosen)
    return chosen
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
