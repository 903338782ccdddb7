import { limitState } from '@millrace/base'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterEach, beforeEach, expect, it } from 'vitest'

const WAIT = { timeout: 10_000 }
const FLOOD = 100
const FORCED = { pattern: 'jobs-*', idleMs: 0, force: true }

let cluster: TestCluster

const create = (groupId: string): Promise<void> =>
  cluster.client.admin.shareGroups.alterOffsets(groupId, [{ topic: 't', partition: 0, offset: 0 }])
const report = (kind: string) =>
  cluster
    .node(1)
    .broker?.stateReports()
    .find((found) => found.kind === kind)

/** Restarts the node with a flood of share groups that the coordinator of this kind cannot load. */
async function unload(kind: 'groups' | 'queues'): Promise<Disposable> {
  await Promise.all(Array.from({ length: FLOOD }, (_, at) => create(`jobs-${at}`)))
  await cluster.stop(1)
  const limit = limitState(undefined, { [kind]: 22_000, total: 30_000 })
  await cluster.start(1)
  await expect.poll(() => report(kind)?.unloadedPartitions, WAIT).toHaveLength(1)
  return limit
}

beforeEach(async () => {
  const properties = { 'offsets.topic.num.partitions': '1', 'share.coordinator.state.topic.num.partitions': '1' }
  cluster = await createTestCluster({ nodes: 1, properties })
  await cluster.client.admin.createTopic({ name: 't', partitions: 1 })
})

afterEach(() => cluster.close())

it('a forced prune knows the idle time of a share group after a restart', async () => {
  await create('jobs-nightly')
  await cluster.stop(1)
  await cluster.start(1)
  const { admin } = cluster.client
  expect(await admin.prune('groups', { ...FORCED, idleMs: 86_400_000 })).toMatchObject({ count: 0 })
  expect(await admin.prune('groups', FORCED)).toMatchObject({ count: 1 })
})

it('a share group that is pruned from an unloaded partition takes its queue state along', async () => {
  await create('mail')
  using _ = await unload('groups')
  expect(await cluster.client.admin.prune('groups', FORCED)).toMatchObject({ count: FLOOD })
  expect(report('queues')?.count).toBe(1)
})

it('pruning unloaded queue state spares a group with members', async () => {
  const { client } = cluster
  await create('jobs-live')
  await client.producer().send({ topic: 't', value: 'backlog' })
  using _ = await unload('queues')
  const seen: unknown[] = []
  await using queue = client.queue({ group: 'jobs-live', topics: ['t'] })
  void queue.run(({ offset }) => void seen.push(offset))
  await expect
    .poll(() => client.admin.groups.list(), WAIT)
    .toContainEqual(expect.objectContaining({ groupId: 'jobs-live', state: 'Stable' }))
  const { count } = await client.admin.prune('groups', FORCED)
  await expect.poll(() => seen, WAIT).toEqual([0])
  expect(count).toBe(FLOOD)
  expect(report('queues')).toMatchObject({ count: 1, unloadedPartitions: [] })
})
