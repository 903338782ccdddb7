import { AlterShareGroupOffsetsApi, FindCoordinatorApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { createTestCluster } from '../src/index.ts'
import { Peer } from './access/matrix.ts'
import { eventually } from './eventually.ts'
import { FEW_PARTITIONS } from './quick-groups.ts'

const STATE_TOPIC = '__share_group_state'

test('a single broker creates the state topic when it is needed, protects it, and keeps the states over a restart', async () => {
  await using cluster = await createTestCluster({ nodes: 1, properties: FEW_PARTITIONS })
  const { admin } = cluster.client
  await admin.createTopic({ name: 'jobs', partitions: 1 })
  expect((await admin.listTopics()).map(({ name }) => name)).not.toContain(STATE_TOPIC)
  const key = { groupId: 'a:b', topicId: (await admin.describeTopic('jobs')).topicId, partition: 0 }
  const states = () => cluster.node(1).broker?.context.shareStates
  await eventually(
    'the creation of the state',
    () =>
      new Promise<true | null>((resolve) => states()?.create(key, 7, (error) => resolve(error === 0 ? true : null))),
  )
  expect(await admin.describeTopic(STATE_TOPIC)).toMatchObject({ internal: true, partitions: { length: 3 } })
  await expect(admin.createPartitions(STATE_TOPIC, 4)).rejects.toThrow('the state of share groups')
  await expect(admin.alterTopicConfigs(STATE_TOPIC, { 'cleanup.policy': 'delete' })).rejects.toThrow('must be compact')
  await cluster.stop(1)
  await cluster.start(1)
  const summary = await eventually(
    'the state after the restart',
    () => new Promise<unknown>((resolve) => states()?.summary(key, (_, state) => resolve(state))),
  )
  expect(summary).toMatchObject({ startOffset: 7 })
})

test('the first request for a share group in a new cluster succeeds without a retry', async () => {
  await using cluster = await createTestCluster({ nodes: 1, properties: FEW_PARTITIONS })
  await cluster.client.admin.createTopic({ name: 'jobs', partitions: 1 })
  const peer = await Peer.open(Number(cluster.bootstrap[0]?.split(':')[1]), '127.0.0.1')
  await eventually('the coordinator', async () => {
    const { errorCode } = await peer.ask(FindCoordinatorApi, 3, { key: 'g', keyType: 0, coordinatorKeys: [] })
    return errorCode === 0 ? true : null
  })
  const topics = [{ topicName: 'jobs', partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
  const { errorCode } = await peer.ask(AlterShareGroupOffsetsApi, 0, { groupId: 'g', topics })
  peer.close()
  expect(errorCode).toBe(0)
})
