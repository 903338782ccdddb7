// Builds large images from records, without a controller. Replicas are placed at random, so few partitions have the
// same replica list.
import { randomUuid, type Uuid } from '@millrace/base'
import { SeededRandom } from '../../../runtime/src/random.ts'
import { encodeBatch, type MetadataRecord, type PartitionImage, type RecordValue } from '../../src/index.ts'
import { ImageState } from '../../src/image/state.ts'

export interface Size {
  readonly partitions: number
  readonly brokers: number
  readonly partitionsPerTopic: number
}

/** Default values for the partition fields that are rarely set. */
export const USUAL = {
  elr: [],
  lastKnownElr: [],
  addingReplicas: [],
  removingReplicas: [],
  leaderRecovery: 0,
  lastNonIsrElectionEpoch: 0,
  lostFromEpoch: 0,
  lostToEpoch: 0,
  keptEpochs: [],
  staleLeaderEpoch: 0,
  uncompared: [],
  rebuilding: [],
} as const

type Change = Partial<RecordValue<'partitionChange'>>

const UNCHANGED = {
  ...USUAL,
  replicas: null,
  directories: null,
  isr: null,
  elr: null,
  lastKnownElr: null,
  addingReplicas: null,
  removingReplicas: null,
  lastNonIsrElectionEpoch: -1,
  lostFromEpoch: -1,
  lostToEpoch: -1,
}

export function changeRecord(old: PartitionImage, change: Change): MetadataRecord {
  const { topicId, partition, leader, leaderEpoch, partitionEpoch } = old
  const epochs = { leaderEpoch: leaderEpoch + 1, partitionEpoch: partitionEpoch + 1 }
  return { name: 'partitionChange', value: Object.assign({ topicId, partition, leader }, epochs, UNCHANGED, change) }
}

export function largeImage(size: Size): ImageState {
  const image = new ImageState()
  for (const entry of entriesOf(creation(size))) image.apply(image.index + 1, entry)
  return image
}

/** Builds log entries that change each of these partitions. */
export function changeEntries(
  partitions: Iterable<PartitionImage>,
  change: (old: PartitionImage) => Change,
): Iterable<Uint8Array> {
  function* records(): Iterable<MetadataRecord> {
    for (const old of partitions) yield changeRecord(old, change(old))
  }
  return entriesOf(records())
}

export function* allPartitions(image: ImageState): Iterable<PartitionImage> {
  for (const topic of image.topics.values()) yield* topic.partitions
}

/**
 * A partition's state after a power failure. Of the states that all partitions can be in at once, this one takes the
 * most memory.
 */
export function outage({ replicas, directories }: PartitionImage): Change {
  return {
    leader: -1,
    isr: [],
    elr: replicas.slice(1),
    lastKnownElr: replicas.slice(0, 1),
    lastNonIsrElectionEpoch: 1,
    directories,
  }
}

/** The bytes in use after a garbage collection. */
export function usedBytes(collect: () => void): number {
  collect()
  collect()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

function* entriesOf(records: Iterable<MetadataRecord>): Iterable<Uint8Array> {
  const batch: MetadataRecord[] = []
  for (const record of records) if (batch.push(record) === 2000) yield encodeBatch(batch.splice(0))
  yield encodeBatch(batch)
}

function* creation({ partitions, brokers, partitionsPerTopic }: Size): Iterable<MetadataRecord> {
  const random = new SeededRandom('large image')
  const ids = Array.from({ length: brokers }, () => randomUuid(random))
  let topicId = ''
  for (let at = 0; at < partitions; at++) {
    const partition = at % partitionsPerTopic
    if (partition === 0) {
      topicId = randomUuid(random)
      yield { name: 'topic', value: { topicId, name: `shop.orders-${at}` } }
    }
    const chosen = new Set<number>()
    while (chosen.size < 3) chosen.add(random.below(brokers))
    const replicas = [...chosen]
    const directories = replicas.map((id) => ids[id] as Uuid)
    const state = { replicas, directories, isr: replicas, leader: replicas[0] as number }
    const value = Object.assign({ topicId, partition, leaderEpoch: 0, partitionEpoch: 0 }, state, USUAL)
    yield { name: 'partition', value }
  }
}
