import { createClient } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { connectTo, type Ended, jsonLines, run } from '../command.ts'

const SOON = { timeout: 60_000 }

function millrace(cluster: TestCluster, line: string): Promise<Ended> {
  return run([...line.split(' '), ...connectTo(cluster)])
}

/** The leader and the ISR of each partition of topic `t`. */
async function states({ client }: TestCluster): Promise<readonly string[]> {
  const topic = (await client.admin.listTopics()).find(({ name }) => name === 't')
  return topic?.partitions.map(({ leader, isr }) => `${leader}: ${isr.toSorted((a, b) => a - b).join()}`) ?? []
}

async function withTopic(assignments: readonly (readonly number[])[]): Promise<TestCluster> {
  const cluster = await createTestCluster({ nodes: 3, http: true, properties: { 'changes.topic.enable': 'true' } })
  await cluster.client.admin.createTopic({ name: 't', assignments, configs: { 'min.insync.replicas': '2' } })
  return cluster
}

test('a demoted broker leaves the write path, is reported everywhere, and leads again after its promotion', async () => {
  await using cluster = await withTopic([
    [3, 1, 2],
    [1, 2, 3],
  ])
  expect(jsonLines(await millrace(cluster, 'cluster demote 3 --json'))).toMatchObject([{ broker: 3, leaders: 0 }])
  await expect.poll(() => states(cluster), SOON).toEqual(['1: 1,2', '1: 1,2'])
  expect((await millrace(cluster, 'cluster demote 2')).stderr).toContain('millrace cluster promote 3')
  expect((await millrace(cluster, 'cluster describe')).stdout).toMatch(/^ +3 .* running,demoted /m)
  expect((await millrace(cluster, 'cluster balance --dry-run')).stderr).toContain('Broker 3 is demoted.')
  const { stdout } = await millrace(cluster, 'doctor --json')
  expect(stdout).toMatch(/Broker 3 is demoted by an operator. New records of \d+ partitions .* It keeps up/)
  expect(stdout).not.toContain('not in sync')
  const metrics = (await Promise.all(cluster.http.map(async (url) => (await fetch(`${url}/metrics`)).text()))).join()
  expect(metrics).toMatch(/^millrace_controller_broker_demoted\{.*broker="3",cause="manual"\} 1$/m)
  expect(metrics).toMatch(/^millrace_broker_under_replicated_partitions [1-9]/m)
  await expect.poll(async () => (await millrace(cluster, 'changes --json')).stdout, SOON).toContain('"demotion"')
  expect((await millrace(cluster, 'cluster promote 3')).stdout).toContain('Broker 3 is promoted.')
  await expect.poll(() => states(cluster), SOON).toEqual(['3: 1,2,3', '1: 1,2,3'])
})

test('a demoted replica follows min.insync.replicas into the ISR and out again', async () => {
  await using cluster = await withTopic([[1, 2, 3]])
  await cluster.client.admin.health.demote([3])
  for (const [minimum, state] of [
    [2, '1: 1,2'],
    [3, '1: 1,2,3'],
    [1, '1: 1,2'],
  ]) {
    await millrace(cluster, `topic alter t --config min.insync.replicas=${minimum}`)
    await expect.poll(() => states(cluster), SOON).toEqual([state])
  }
})

test('a rolling restart during a demotion rejects no write, and the demoted node becomes ready', async () => {
  await using cluster = await withTopic([[1, 2, 3]])
  await cluster.client.admin.health.demote([3])
  const producer = cluster.client.producer()
  const stop = new AbortController()
  const writing = (async () => {
    while (!stop.signal.aborted) await producer.send({ topic: 't', value: 'v' })
  })()
  for (const id of [2, 3]) {
    await cluster.stop(id)
    await cluster.start(id)
    await expect.poll(async () => (await fetch(`${cluster.http[id - 1]}/readyz`)).status, SOON).toBe(200)
    await expect.poll(() => states(cluster), SOON).toEqual(['1: 1,2'])
  }
  stop.abort()
  await writing
  expect(await (await fetch(`${cluster.http[0]}/metrics`)).text()).not.toContain('NOT_ENOUGH_REPLICAS')
})

test('a demotion needs a registered broker and the ALTER permission', async () => {
  await using cluster = await createTestCluster({ nodes: 1, users: { app: 'secret' }, acls: [] })
  const { health } = cluster.client.admin
  await expect(health.demote([7])).rejects.toThrow('broker 7 is not registered')
  await health.promote([1])
  expect(await health.describe()).toMatchObject({ supportsDemotion: true, brokers: [{ id: 1, demotion: null }] })
  await using app = createClient(cluster.login('app').connection)
  await expect(app.admin.health.demote([1])).rejects.toThrow(/alter/)
  await expect(app.admin.health.describe()).rejects.toThrow(/describe/)
})
