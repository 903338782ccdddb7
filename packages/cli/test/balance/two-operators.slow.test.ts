import type { Admin } from '@millrace/client'
import { cordon, MoveThrottle } from '@millrace/operations'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { connectTo, run, start } from '../command.ts'

const RATE = 'leader.replication.throttled.rate'
const REPLICAS = 'leader.replication.throttled.replicas'

async function setRate(admin: Admin, rate: string): Promise<void> {
  await admin.configs.alter([{ type: 'broker', name: '1', changes: { [RATE]: rate } }])
}

/** Creates a cluster with topic `t` on broker 1, throttled so that a move cannot finish until the rate is raised. */
async function throttledCluster(list = '*'): Promise<TestCluster> {
  const cluster = await createTestCluster({ nodes: 3 })
  await cluster.client.admin.createTopic({ name: 't', assignments: [[1]], configs: { [REPLICAS]: list } })
  for (let at = 0; at < 4; at++) await cluster.send('t', [{ value: 'x'.repeat(900_000) }])
  await setRate(cluster.client.admin, '1')
  return cluster
}

async function throttles(admin: Admin): Promise<unknown> {
  const all = [...(await admin.brokerConfigs(1)), ...(await admin.topicConfigs('t'))]
  const set = all.filter(({ name, source }) => name.includes('throttled') && source !== 'default')
  return Object.fromEntries(set.map(({ name, value }) => [name, value]))
}

it.each([
  ['topic reassign t --partition 0=2 --wait', 't-0 was not moved to 2: it is on 1.'],
  ['cluster drain 1', 'The drain of broker 1 was cancelled'],
])('%s fails if another operator cancels its move', async (command, message) => {
  await using cluster = await throttledCluster()
  const waiting = run([...command.split(' '), ...connectTo(cluster)])
  await expect.poll(() => cluster.client.admin.reassignments('t')).toHaveLength(1)
  await run(['cluster', 'drain', '1', '--cancel', ...connectTo(cluster)])
  const { code, stdout, stderr } = await waiting
  expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining(message) as string })
  expect(stdout).not.toMatch(/Moved|can be stopped/)
})

it('a drain waits for a move that another operator has redirected', async () => {
  await using cluster = await throttledCluster()
  const { admin } = cluster.client
  const drain = start(['cluster', 'drain', '1', ...connectTo(cluster)])
  await expect.poll(() => admin.reassignments('t')).toHaveLength(1)
  await admin.reassign('t', [{ partition: 0, replicas: [3, 2] }])
  await drain.stderr.until('Finishing 1 partition')
  expect(drain.stdout.text).not.toContain('has no partitions')
  await admin.alterTopicConfigs('t', { [REPLICAS]: null })
  expect((await drain.ended).stdout).toContain('Broker 1 has no partitions')
  expect((await admin.describeTopic('t')).partitions[0]?.replicas).toEqual([3, 2])
})

it.each(['*', '0:1'])("an operator's throttle of %s survives a killed command and a drain", async (list) => {
  await using cluster = await throttledCluster(list)
  const { admin } = cluster.client
  await new MoveThrottle(admin, 5).apply([{ topic: 't', partition: 0, sources: [1], added: [2] }])
  expect(await run(['cluster', 'drain', '1', '--throttle', '100MB', ...connectTo(cluster)])).toMatchObject({ code: 0 })
  await expect.poll(() => throttles(admin)).toEqual({ [RATE]: '1', [REPLICAS]: list })
})

it('a rate that an operator sets during a move stays', async () => {
  await using cluster = await throttledCluster()
  const { admin } = cluster.client
  const throttle = new MoveThrottle(admin, 5)
  await throttle.apply([{ topic: 't', partition: 0, sources: [1], added: [2] }])
  await setRate(admin, '7')
  await throttle.remove()
  await expect.poll(() => throttles(admin)).toEqual({ [RATE]: '7', [REPLICAS]: '*' })
})

it('a broker that was cordoned while it was down gets no replicas', async () => {
  await using cluster = await createTestCluster({ nodes: 3 })
  const { admin } = cluster.client
  await admin.createTopic({ name: 't', assignments: [[1], [1]] })
  await cluster.stop(3)
  await expect.poll(async () => (await admin.describeCluster()).brokers).toHaveLength(2)
  expect(await cordon(cluster.client, 3)).toBe(true)
  await cluster.start(3)
  await expect.poll(async () => (await admin.describeCluster()).brokers).toHaveLength(3)
  await expect(admin.createTopic({ name: 'u', assignments: [[3]] })).rejects.toThrow('broker 3 is cordoned')
  expect(await run(['topic', 'reassign', 't', '--brokers', '2,3', '--wait', ...connectTo(cluster)])).toEqual({
    code: 0,
    stdout: expect.stringMatching(/^Moved t-0 to 2\. It was on .*\nMoved t-1 to 2\. It was on .*\n$/),
    stderr: 'Broker 3 is left out, because it is cordoned.\n',
  })
})

it('the documented ACLs suffice to drain, cancel and balance', async () => {
  const principal = 'User:ann'
  const onCluster = { principal, resourceType: 'cluster', resourceName: 'kafka-cluster' } as const
  const onTopics = { principal, resourceType: 'topic', resourceName: '*' } as const
  await using cluster = await createTestCluster({
    nodes: 2,
    users: { ann: 'secret' },
    acls: [
      { ...onCluster, operation: 'alter' },
      { ...onCluster, operation: 'alter-configs' },
      { ...onTopics, operation: 'describe' },
      { ...onTopics, operation: 'alter-configs' },
    ],
  })
  await cluster.client.admin.createTopic({ name: 't', assignments: [[1], [2]] })
  for (const command of ['drain 2 --throttle 100MB', 'drain 2 --cancel', 'balance --throttle 100MB'])
    expect(await run(['cluster', ...command.split(' '), ...connectTo(cluster.login('ann'))])).toMatchObject({ code: 0 })
})
