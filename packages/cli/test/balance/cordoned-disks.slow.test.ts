import { cordon, uncordon } from '@millrace/operations'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { connectTo, run } from '../command.ts'

const DISKS = { 'log.dirs': '/a,/b' }

async function succeed(cluster: TestCluster, command: string): Promise<void> {
  expect(await run([...command.split(' '), ...connectTo(cluster)])).toMatchObject({ code: 0 })
}

async function cordonedPaths({ client }: TestCluster, id: number): Promise<readonly string[]> {
  return (await client.admin.logDirs.describe([id])).filter(({ cordoned }) => cordoned).map(({ path }) => path)
}

it('a cancelled drain keeps the cordons of individual disks, unless they cover the whole broker', async () => {
  await using cluster = await createTestCluster({ nodes: 2, properties: DISKS })
  await succeed(cluster, 'disk cordon 2 /b')
  await succeed(cluster, 'cluster drain 2')
  expect(await cordonedPaths(cluster, 2)).toEqual(['/a', '/b'])
  for (const _ of [1, 2]) {
    await succeed(cluster, 'cluster drain 2 --cancel')
    await expect.poll(() => cordonedPaths(cluster, 2)).toEqual(['/b'])
  }
  await succeed(cluster, 'disk cordon 2 /a')
  await succeed(cluster, 'cluster drain 2 --cancel')
  await expect.poll(() => cordonedPaths(cluster, 2)).toEqual([])
})

it.each([
  { source: 'static', value: '/b', dynamic: null },
  { source: 'dynamic-broker', value: '/a', dynamic: '/a' },
])('a $source disk cordon survives cordoning and uncordoning the stopped broker', async ({ dynamic, ...expected }) => {
  const name = 'cordoned.log.dirs'
  await using cluster = await createTestCluster({ nodes: 3, properties: { ...DISKS, [name]: '/b' } })
  const { admin } = cluster.client
  await admin.configs.alter([{ type: 'broker', name: '3', changes: { [name]: dynamic } }])
  await cluster.stop(3)
  await expect.poll(async () => (await admin.describeCluster()).brokers).toHaveLength(2)
  expect([await cordon(cluster.client, 3), await uncordon(cluster.client, 3)]).toEqual([true, true])
  await cluster.start(3)
  expect((await admin.brokerConfigs(3)).find((entry) => entry.name === name)).toMatchObject(expected)
})

it('a drain avoids a broker with one failed and one cordoned disk', async () => {
  await using cluster = await createTestCluster({ nodes: 3, properties: DISKS })
  const { admin } = cluster.client
  await succeed(cluster, 'disk cordon 2 /a')
  await admin.createTopic({ name: 't', assignments: [[1], [3], [3], [3]] })
  cluster.failDisk(2, '/b')
  await admin.createTopic({ name: 'u', assignments: [[3, 2]] })
  await expect.poll(async () => (await admin.logDirs.describe([2]))[1]?.error).not.toBeNull()
  await succeed(cluster, 'cluster drain 1')
  expect((await admin.describeTopic('t')).partitions[0]?.replicas).toEqual([3])
})

it.each(['cordon', 'drain'])(
  'disk %s on a drained broker outlasts the drain, as does a static cordon',
  async (verb) => {
    const properties = { 'log.dirs': '/a,/b,/c', 'cordoned.log.dirs': '/c,/removed' }
    await using cluster = await createTestCluster({ nodes: 2, properties })
    await succeed(cluster, 'cluster drain 2')
    await succeed(cluster, `disk ${verb} 2 /b`)
    expect(await cordonedPaths(cluster, 2)).toEqual(['/a', '/b', '/c'])
    await succeed(cluster, 'cluster drain 2 --cancel')
    await expect.poll(() => cordonedPaths(cluster, 2)).toEqual(['/b', '/c'])
  },
)

it('a disk command does not reopen a drained broker', async () => {
  await using cluster = await createTestCluster({ nodes: 2, properties: DISKS })
  await succeed(cluster, 'cluster drain 2')
  const ended = await run(['disk', 'drain', '2', '/a', '--cancel', ...connectTo(cluster)])
  expect(await cordonedPaths(cluster, 2)).toEqual(['/a', '/b'])
  expect(ended).toMatchObject({ code: 1, stderr: expect.stringContaining('cluster drain 2 --cancel') })
})

it('a cancelled drain fails if a static cordon keeps the broker closed', async () => {
  await using cluster = await createTestCluster({ nodes: 1, properties: { ...DISKS, 'cordoned.log.dirs': '*' } })
  const ended = await run(['cluster', 'drain', '1', '--cancel', ...connectTo(cluster)])
  expect(ended).toMatchObject({ code: 1, stdout: '', stderr: expect.stringContaining('disk uncordon 1') })
  await succeed(cluster, 'disk uncordon 1 /a')
  expect(await cordonedPaths(cluster, 1)).toEqual(['/b'])
})
