import { overrideLimits, randomUuid } from '@millrace/base'
import { expect, test } from 'vitest'
import type { MetadataRecord, RecordValue } from '../../src/index.ts'
import { SPLIT_DECISIONS } from '../../src/split-decision.ts'
import { configRecord } from '../../src/image/snapshot.ts'
import { SeededRandom } from '../../../runtime/src/random.ts'
import { Fork, partitionsOf } from '../divided.ts'
import { directory, Harness } from '../harness.ts'

const BROKERS = Array.from({ length: 20 }, (_, at) => at + 1)
const SEEDS = 80

function someBrokers(random: SeededRandom, count: number): number[] {
  const rest = [...BROKERS]
  return Array.from({ length: count }, () => rest.splice(random.below(rest.length), 1)).flat()
}

/**
 * Creates a random partition. Many have a reassignment in progress, and some of those complete with their next change.
 */
function randomPartition(random: SeededRandom): Omit<RecordValue<'partition'>, 'topicId' | 'partition'> {
  const replicas = someBrokers(random, 1 + random.below(5))
  const isr = replicas.filter(() => random.below(4) > 0)
  const moves = replicas.length > 2 && random.below(2) === 0
  return {
    replicas,
    directories: replicas.map((id) => directory(id)),
    isr,
    elr: isr.length < 2 ? replicas.filter((id) => !isr.includes(id)) : [],
    lastKnownElr: isr.length === 0 ? replicas.slice(0, 1) : [],
    addingReplicas: moves ? replicas.slice(0, 1) : [],
    removingReplicas: moves ? replicas.slice(-1 - random.below(2)) : [],
    leader: isr.at(-random.below(2)) ?? -1,
    leaderEpoch: 3,
    partitionEpoch: 5,
    leaderRecovery: 0,
    lastNonIsrElectionEpoch: 0,
    lostFromEpoch: 0,
    lostToEpoch: 0,
    keptEpochs: [],
    staleLeaderEpoch: 0,
    uncompared: [],
    rebuilding: [],
  }
}

function* randomTopics(random: SeededRandom): Iterable<MetadataRecord> {
  for (let topic = 0; topic < 12; topic++) {
    const [topicId, name] = [randomUuid(random), `t${topic}`]
    yield { name: 'topic', value: { topicId, name } }
    const size = 1 + random.below(10)
    for (let partition = 0; partition < size; partition++)
      yield { name: 'partition', value: { topicId, partition, ...randomPartition(random) } }
    if (random.below(3) === 0) yield configRecord({ kind: 'topic', name }, 'min.insync.replicas', '3')
    if (random.below(3) === 0) yield configRecord({ kind: 'topic', name }, 'unclean.leader.election.enable', 'true')
    // Delete some topics, so that a node that loads a snapshot assigns different topic serial numbers.
    if (random.below(6) === 0) yield { name: 'removeTopic', value: { topicId } }
  }
}

test('replaying the records for many leaving brokers gives the same state as one atomic decision, even during reassignments', () => {
  const cluster = new Harness({ 'min.insync.replicas': '2' }).start(...BROKERS)
  let completedAmongRuns = 0
  for (let seed = 0; seed < SEEDS; seed++) {
    const random = new SeededRandom(`departures-${seed}`)
    using _ = overrideLimits({ decisionPartitions: 2 ** random.below(8) })
    const start = new Fork(cluster.committed, new Map())
    start.write([SPLIT_DECISIONS, ...randomTopics(random)])
    // Cover both code paths. The controller uses `leaveByRanges` if more than 8 brokers leave, but no more than half of
    // the 20. Otherwise it handles one broker at a time.
    const gone = someBrokers(random, 8 + random.below(4))
    const brokers = gone.map((brokerId) => ({ brokerId, brokerEpoch: cluster.epoch(brokerId) }))
    const [atomic, divided] = [new Fork(start.follower, new Map()), new Fork(start.follower, new Map())]
    atomic.atomic({ kind: 'fenceBrokers', brokers })
    divided.divided({ kind: 'fenceBrokers', brokers }, (records) => {
      const completes = records.some(({ name, value }) => name === 'partitionChange' && value.replicas !== null)
      if (completes && records.filter(({ name }) => name === 'brokersLeave').length > 1) completedAmongRuns++
    })
    const expected = partitionsOf(atomic.follower)
    for (const image of [divided.follower, divided.machine.image])
      expect({ seed, partitions: partitionsOf(image) }).toEqual({ seed, partitions: expected })
  }
  expect(completedAmongRuns).toBeGreaterThan(5)
})
