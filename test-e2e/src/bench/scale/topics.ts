import { randomUuid, type Uuid } from '@millrace/base'
import type { MetadataRecord } from '@millrace/metadata'
import { SeededRandom } from '@millrace/runtime'
import { RACKS, type StubBroker } from './stub-broker.ts'

const RECORDS_PER_ENTRY = 2000
/** The old names of two fields, for the earlier versions that `--before` measures. */
const FORMER_FIELDS = { lineEpoch: 0, suspectEpoch: 0 }

/**
 * Generates the metadata entries that create a cluster's topics, identically for every measured version. Leaders are
 * assigned round-robin, and each follower is a random broker in another rack.
 */
export function* topicEntries(
  brokers: readonly StubBroker[],
  size: { readonly partitions: number; readonly topicPartitions: number },
): Generator<readonly MetadataRecord[]> {
  const random = new SeededRandom('topics')
  const racks = Array.from({ length: RACKS }, (_, rack) => brokers.filter((broker) => broker.rack === rack))
  const records: MetadataRecord[] = []
  let topicId: Uuid = ''
  for (let count = 0; count < size.partitions; count++) {
    const partition = count % size.topicPartitions
    if (partition === 0) {
      topicId = randomUuid(random)
      records.push({ name: 'topic', value: { topicId, name: `topic-${count / size.topicPartitions}` } })
    }
    const leader = brokers[count % brokers.length] as StubBroker
    const others = racks.filter((_, rack) => rack !== leader.rack)
    const followers = others.map((rack) => rack[random.below(rack.length)] as StubBroker)
    if (random.below(2) === 0) followers.reverse()
    records.push(partitionRecord(topicId, partition, [leader, ...followers]))
    if (records.length >= RECORDS_PER_ENTRY) yield records.splice(0)
  }
  if (records.length > 0) yield records
}

function partitionRecord(topicId: Uuid, partition: number, brokers: readonly StubBroker[]): MetadataRecord {
  const replicas = brokers.map(({ id }) => id)
  return {
    name: 'partition',
    value: {
      topicId,
      partition,
      replicas,
      directories: brokers.map(({ directoryId }) => directoryId),
      isr: replicas,
      elr: [],
      lastKnownElr: [],
      addingReplicas: [],
      removingReplicas: [],
      leader: replicas[0] as number,
      leaderEpoch: 0,
      partitionEpoch: 0,
      leaderRecovery: 0,
      lastNonIsrElectionEpoch: 0,
      lostFromEpoch: 0,
      lostToEpoch: 0,
      keptEpochs: [],
      staleLeaderEpoch: 0,
      uncompared: [],
      rebuilding: [],
      ...FORMER_FIELDS,
    },
  }
}
