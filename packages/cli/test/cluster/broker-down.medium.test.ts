import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { connectTo, run } from '../command.ts'

test('a change of a topic warns if it depends on a broker that is down', async () => {
  await using cluster = await createTestCluster({ nodes: 3, properties: { 'min.insync.replicas': '2' } })
  const { admin } = cluster.client
  const topic = (line: string) => run(['topic', ...line.split(' '), ...connectTo(cluster)])
  await admin.createTopic({ name: 't', assignments: [[1, 3]] })
  await cluster.stop(3)
  await expect.poll(async () => (await admin.describeCluster()).brokers, { timeout: 30_000 }).toHaveLength(2)
  const outage = '1 partition of topic t will reject writes'
  expect(await topic('alter t --config min.insync.replicas=1')).toMatchObject({ code: 0, stderr: '' })
  expect((await topic('alter t --config min.insync.replicas=2 --dry-run')).stdout).toContain(outage)
  expect((await topic('alter t --delete-config min.insync.replicas')).stderr).toContain(outage)
  expect((await topic('reassign t --partition 0=3')).stderr).toContain('Broker 3 is not running')
})
