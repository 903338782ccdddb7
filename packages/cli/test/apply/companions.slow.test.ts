import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test } from 'vitest'
import { applyCluster, planCluster } from '../../src/index.ts'
import { connectTo, run } from '../command.ts'
import { temporaryFiles } from './fixtures.ts'

const { write } = temporaryFiles()
const cluster = await createTestCluster({ nodes: 2, timeoutMs: 60_000 })
afterAll(() => cluster.close())
const target = { connection: cluster.connection }

test('a file declares retry topics, but neither compacts them nor declares a schedule', async () => {
  const topics = { '__retry.a.b': { partitions: 3 }, '__retry.a_b': { partitions: 2 } }
  await applyCluster(write({ topics }), target)
  expect((await planCluster(write({ topics }), target)).changes).toEqual([])
  expect((await cluster.client.admin.describeTopic('__retry.a_b')).partitions).toHaveLength(2)
  const compacted = write('topics: { __retry.c: { configs: { cleanup.policy: compact } } }')
  await expect(planCluster(compacted, target)).rejects.toThrow('must have cleanup.policy: delete')
  await expect(planCluster(write('topics: { __scheduled.c: }'), target)).rejects.toThrow('is internal')
})

test('apply and topic alter change the replication factor of a schedule with that of its target', async () => {
  const { admin } = cluster.client
  const replicas = async () => (await admin.describeTopic('__scheduled.mail')).partitions[0]?.replicas
  await admin.createTopic({ name: 'mail', partitions: 1, replicationFactor: 1 })
  await cluster.client.producer().send({ topic: 'mail', value: 'later', deliverAfter: '1d' })
  await applyCluster(write('topics: { mail: { replicationFactor: 2 } }'), target)
  await expect.poll(replicas).toHaveLength(2)
  const line = 'topic alter mail --replication-factor 1 --config min.insync.replicas=1'
  expect(await run([...line.split(' '), ...connectTo(cluster)])).toMatchObject({ code: 0 })
  await expect.poll(replicas).toHaveLength(1)
})
