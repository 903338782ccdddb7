import { ErrorCode, OFFSETS_TOPIC, overrideLimits, ZERO_UUID } from '@millrace/base'
import type { OffsetCommitResponse, OffsetFetchResponse } from '@millrace/groups'
import type { MetadataRecord } from '@millrace/metadata'
import { describe, expect, test } from 'vitest'
import type { GroupCall } from '../../src/types.ts'
import { commitByHand, type Outcome } from '../coordinators/groups/requests.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

const PARTITIONS = 12

/** Starts a cluster with topic `a` on brokers 1 and 2, and topic `b` on brokers 1 and 3. */
async function started(): Promise<VirtualCluster> {
  const cluster = new VirtualCluster('many replicas', 3)
  await cluster.topic(
    'a',
    Array.from({ length: PARTITIONS }, () => [1, 2]),
  )
  await cluster.topic('b', [[1, 3]])
  return cluster
}

const setting = (resourceKind: number, resourceName: string, name: string): MetadataRecord => ({
  name: 'config',
  value: { resourceKind, resourceName, name, value: '100000' },
})

/** Runs `change`, and returns the topics whose replicas on broker 1 received a metadata update. */
async function updatedBy(cluster: VirtualCluster, change: () => void): Promise<readonly string[]> {
  const updated = new Set<string>()
  for (const replica of [cluster.named(1, 'a'), cluster.named(1, 'b')]) {
    const update = replica.update.bind(replica)
    replica.update = (...args) => {
      updated.add(replica.topic)
      update(...args)
    }
  }
  change()
  await cluster.pass(100)
  return [...updated].toSorted()
}

const ledBy = (cluster: VirtualCluster, id: number): number => cluster.broker(id).status().partitions.leaders

function askGroup<R>(cluster: VirtualCluster, id: number, request: GroupCall<R>['request']): Promise<Outcome<R>> {
  const { groups } = cluster.broker(id).context
  return cluster.answer((end) => groups.submit<R>({ groupId: 'g', request, completed: end, failed: end }))
}

async function committedAt(cluster: VirtualCluster, id: number): Promise<number | undefined> {
  const fetch = { groupId: 'g', memberId: null, memberEpoch: -1, topics: [{ name: 't', partitions: [0] }] }
  const outcome = await askGroup<OffsetFetchResponse>(cluster, id, (reply) => ({
    kind: 'offsetFetch',
    ...fetch,
    reply,
  }))
  return typeof outcome === 'number' ? undefined : outcome.topics[0]?.partitions[0]?.offset
}

describe('a change of the metadata', () => {
  test('reaches only the replicas that it affects', async () => {
    const cluster = await started()
    const { controller } = cluster
    const commit = (record: MetadataRecord) => updatedBy(cluster, () => controller.commit([record]))
    expect(await commit(setting(2, 'b', 'retention.ms'))).toEqual(['b'])
    expect(await commit(setting(4, '2', 'log.retention.ms'))).toEqual([])
    expect(await commit(setting(4, '1', 'log.retention.ms'))).toEqual(['a', 'b'])
    expect(await commit(setting(4, '', 'log.retention.ms'))).toEqual(['a', 'b'])
    const { id: brokerId, epoch: brokerEpoch, directories } = controller.image.brokers.get(2)!
    const generations = directories.map((directoryId) => ({ directoryId, generation: Number.MAX_SAFE_INTEGER }))
    const reportGeneration = (): void =>
      void controller.decide({ kind: 'reportGenerations', brokerId, brokerEpoch, generations })
    expect(await updatedBy(cluster, reportGeneration)).toEqual([])
    expect(cluster.broker(1).inspection.image.brokers.get(2)?.generations).toEqual(generations)
    expect(await updatedBy(cluster, () => controller.fence(3))).toEqual(['b'])
  })

  test('reaches many replicas over several turns', async () => {
    using _ = overrideLimits({ replicasPerTurn: 5 })
    const cluster = await started()
    cluster.kill(1)
    cluster.controller.fence(1)
    const leaderships = new Set<number>()
    await cluster.until(() => leaderships.add(ledBy(cluster, 2)).has(PARTITIONS))
    expect([...leaderships]).toEqual([0, 5, 10, PARTITIONS])
  })

  test('may be interrupted by a shutdown, after which the broker starts with all of its replicas', async () => {
    using _ = overrideLimits({ replicasPerTurn: 1 })
    const cluster = await started()
    await cluster.stop(2)
    cluster.start(2)
    expect(await cluster.until(() => cluster.broker(2).status().partitions.serving === 3)).toBe(true)
    expect(cluster.broker(2).status()).toMatchObject({ phase: 'starting', fenced: true })
    await cluster.stop(2)
    cluster.start(2)
    expect(await cluster.until(() => cluster.controller.partition('a', PARTITIONS - 1).isr.length === 2)).toBe(true)
    expect(cluster.broker(2).status().counters.quarantines).toBe(0)
    expect(await cluster.produce(1, 'a', PARTITIONS - 1)).toBe(ErrorCode.NONE)
  })

  test('reaches all replicas before a controlled shutdown ends, so that clients are sent to the new leaders', async () => {
    using _ = overrideLimits({ replicasPerTurn: 1 })
    const cluster = await started()
    const broker = cluster.broker(1)
    cluster.controller.holdsMetadata = true
    broker.stop(() => {})
    await cluster.pass(500)
    cluster.controller.holdsMetadata = false
    cluster.controller.commit([setting(2, 'b', 'retention.ms')])
    expect(await cluster.until(() => broker.status().phase === 'stopped')).toBe(true)
    expect(Array.from(broker.inspection.replicas(), ({ image }) => image.leader)).not.toContain(1)
    expect(broker.context.image.topicByName('b')?.partitions[0]?.leader).toBe(3)
  })

  test('that moves a coordinator and recreates a topic removes the offsets that older releases committed for it', async () => {
    const cluster = new VirtualCluster('moved and recreated', 2)
    const { controller } = cluster
    await cluster.topic(OFFSETS_TOPIC, [[1, 2]])
    await cluster.topic('t', [[1]])
    const commit = { groupId: 'g', topicId: ZERO_UUID, offset: 1000 }
    await askGroup<OffsetCommitResponse>(cluster, 1, (reply) => commitByHand(commit, reply))
    expect(await committedAt(cluster, 1)).toBe(1000)
    controller.holdsMetadata = true
    controller.force(OFFSETS_TOPIC, { leader: 2 })
    controller.deleteTopic('t')
    controller.holdsMetadata = false
    controller.createTopic('t', [[1]])
    await cluster.pass(1000)
    expect(await committedAt(cluster, 2)).toBe(-1)
  })
})
