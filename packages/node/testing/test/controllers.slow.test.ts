import { createClient } from '@millrace/client'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createTestCluster, type TestCluster } from '../src/index.ts'
import { eventually } from './eventually.ts'

const TOPIC = 'orders'
const FIRST = [1, 2, 3].map((id) => `${id}@node${id}:1`).join(',')

let cluster: TestCluster

async function voters(): Promise<readonly number[]> {
  const quorum = await cluster.client.admin.quorum.describe()
  return quorum.voters.map(({ id }) => id).toSorted((a, b) => a - b)
}

async function add(id: number): Promise<void> {
  const { observers, nodes } = await cluster.client.admin.quorum.describe()
  const { directoryId = '' } = observers.find((observer) => observer.id === id) ?? {}
  const listeners = nodes.find((node) => node.id === id)?.listeners ?? []
  await cluster.client.admin.quorum.addVoter({ id, directoryId, listeners })
}

async function remove(id: number): Promise<void> {
  const { voters: present } = await cluster.client.admin.quorum.describe()
  const { directoryId = '' } = present.find((voter) => voter.id === id) ?? {}
  await cluster.client.admin.quorum.removeVoter({ id, directoryId })
}

async function createAndWrite(topic: string): Promise<void> {
  await cluster.client.admin.createTopic({ name: topic, partitions: 1, replicationFactor: 3 })
  await cluster.send(topic, [{ value: topic }])
}

function hasAddresses(id: number): boolean {
  try {
    return cluster.disk(id).openBlocking('/data/controllers.json', 'read').size > 0
  } catch {
    return false
  }
}

beforeAll(async () => {
  // Every node's configuration lists the first three controllers, and never changes.
  const properties = { 'controller.quorum.voters': FIRST, 'broker.heartbeat.interval.ms': '200' }
  cluster = await createTestCluster({ nodes: 5, topics: { [TOPIC]: {} }, properties, timeoutMs: 20_000 })
})

afterAll(() => cluster?.close())

describe('the controllers of a running cluster', () => {
  it('are the configured ones at first; the others observe', async () => {
    const quorum = await cluster.client.admin.quorum.describe()
    expect(await voters()).toEqual([1, 2, 3])
    expect(quorum.observers.map(({ id }) => id).toSorted((a, b) => a - b)).toEqual([4, 5])
  })

  it('are refused with the error codes of Kafka where the request is wrong', async () => {
    const { quorum } = cluster.client.admin
    const [first] = (await quorum.describe()).voters
    const { id = 0, directoryId = '' } = first ?? {}
    const listeners = [{ name: 'CONTROLLER', host: 'node9', port: 1 }]
    const other = 'AAAAAAAAAAAAAAAAAAAAAQ'
    await expect(quorum.addVoter({ id, directoryId, listeners })).rejects.toMatchObject({ code: 126 })
    await expect(quorum.addVoter({ id: 4, directoryId: other, listeners })).rejects.toMatchObject({ code: 125 })
    await expect(quorum.removeVoter({ id, directoryId: other })).rejects.toMatchObject({ code: 127 })
    expect(await voters()).toEqual([1, 2, 3])
  })

  it('can be replaced by others while the cluster works', async () => {
    for (const id of [4, 5]) await add(id)
    expect(await voters()).toEqual([1, 2, 3, 4, 5])
    // One of the removed voters may be the active controller, which then hands over leadership.
    for (const id of [1, 2]) await remove(id)
    expect(await voters()).toEqual([3, 4, 5])
    await createAndWrite('replaced')
  })

  it('are found again by all nodes after a restart with the old files', async () => {
    const ids = [1, 2, 3, 4, 5]
    // Wait until every broker has stored the new controller addresses, which arrive with a heartbeat.
    await eventually('the addresses of the controllers', () => (ids.every(hasAddresses) ? true : null))
    for (const id of ids) cluster.kill(id)
    await Promise.all(ids.map((id) => cluster.start(id)))
    await cluster.client.admin.waitForBrokers(5)
    expect(await voters()).toEqual([3, 4, 5])
    await createAndWrite('restarted')
  })

  it('no longer include the removed ones, which can be shut down', async () => {
    for (const id of [1, 2]) cluster.kill(id)
    // Kill node 3, the last of the originally configured controllers.
    cluster.kill(3)
    cluster.kill(4)
    await cluster.start(4)
    const client = createClient({ bootstrap: cluster.bootstrap.slice(3) })
    try {
      await client.admin.createTopic({ name: 'later', partitions: 1, replicationFactor: 2 })
      expect((await client.admin.describeTopic('later')).partitions).toHaveLength(1)
    } finally {
      await client.close()
    }
  })
})
