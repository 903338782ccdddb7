import type { NewAcl } from '@millrace/client'
import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import type { Connector, SinkConnector, SourceConnector } from '../src/index.ts'
import type { Worker } from '../src/worker/worker.ts'
import { pause } from '../src/pause.ts'
import { Numbers } from './numbers.ts'
import { configure, startCluster, startTestWorker } from './workers.ts'

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, acls: [], registry: true, timeoutMs: 60_000 })
})
afterAll(() => cluster.close())

const WAIT = { interval: 100, timeout: 60_000 }

async function startWorker(group: string, connector: Connector): Promise<Worker> {
  const properties = {
    'group.id': group,
    // A transaction would hide the repeated records.
    'exactly.once.source.support': 'disabled',
    'offset.storage.partitions': '1',
    'status.storage.partitions': '1',
    'offset.flush.interval.ms': '60000',
    'schema.registry.url': cluster.registry,
  }
  return startTestWorker(cluster, { connectors: [connector], properties })
}

/** Adds a deny ACL and waits until the node enforces it. Resolves with a function that removes the ACL. */
async function deny(group: string, resourceName: string, operation: NewAcl['operation']) {
  const principal = `User:worker-of-${group}`
  const acl = { principal, resourceType: 'topic', resourceName, operation, permission: 'deny' } as const
  await cluster.client.admin.acls.create([acl])
  await cluster.addApplication({ kind: 'producer', user: `barrier-${group}`, topics: ['barrier'] })
  return () => cluster.client.admin.acls.delete([acl])
}

function failedThreeTimes(worker: Worker, connector: string): Promise<void> {
  return vi.waitFor(() => expect(worker.assignments.runner(connector, 0)?.failures).toBeGreaterThanOrEqual(3), WAIT)
}

async function values(topic: string): Promise<readonly unknown[]> {
  return (await cluster.records(topic)).map(({ value }) => value)
}

describe.concurrent('a task that is denied a topic does not repeat its records at each retry', () => {
  it('a source whose offsets are denied', async () => {
    const numbers = new Numbers('numbers')
    numbers.available = 1
    await using worker = await startWorker('offsets', numbers.connector)
    const allow = await deny('offsets', 'offsets-offsets', 'write')
    await configure(worker, 'source', { 'connector.class': 'numbers' })
    await failedThreeTimes(worker, 'source')
    expect(await values('numbers')).toEqual(['1'])

    await allow()
    numbers.available = 2
    await vi.waitFor(async () => expect(await values('numbers')).toContain('2'), WAIT)
  })

  it.each([
    { by: 'cluster', converter: 'StringConverter' },
    { by: 'registry', converter: 'AvroConverter' },
  ])('a snapshot of two tables, of which the $by denies the second', async ({ by, converter }) => {
    const [first, second] = [`${by}-first`, `${by}-second`]
    const snapshot: SourceConnector = {
      kind: 'source',
      name: 'snapshot',
      version: '1',
      config: {},
      createTask: () => {
        const topics = [first, second]
        const record = { value: { schema: null, value: 'row' }, sourcePartition: {}, sourceOffset: { done: false } }
        return {
          poll: async () => {
            if (topics.length === 0) await pause(10)
            return topics.splice(0).map((topic) => ({ ...record, topic }))
          },
        }
      },
    }
    await using worker = await startWorker(by, snapshot)
    const allow = await deny(by, second, 'all')
    await configure(worker, 'source', { 'connector.class': 'snapshot', 'value.converter': converter })
    await failedThreeTimes(worker, 'source')
    expect(await values(first)).toEqual([expect.stringMatching(/row$/)])

    await allow()
    await vi.waitFor(async () => expect(await values(second)).toEqual([expect.stringMatching(/row$/)]), WAIT)
  })

  it('a sink that may not create its dead letter queue', async () => {
    const stored: unknown[] = []
    const collector: SinkConnector = {
      kind: 'sink',
      name: 'collector',
      version: '1',
      config: {},
      createTask: () => ({ put: async (records) => void stored.push(...records.map(({ value }) => value.value)) }),
    }
    await cluster.client.admin.createTopic({ name: 'in', partitions: 1 })
    await using worker = await startWorker('letters', collector)
    const allow = await deny('letters', 'dead', 'create')
    await configure(worker, 'sink', {
      'connector.class': 'collector',
      topics: 'in',
      'value.converter': 'JsonConverter',
      'value.converter.schemas.enable': 'false',
      'errors.tolerance': 'all',
      'errors.deadletterqueue.topic.name': 'dead',
      'errors.deadletterqueue.topic.replication.factor': '1',
    })
    await cluster.send('in', [{ value: '"a"' }])
    await vi.waitFor(() => expect(stored).toEqual(['a']), WAIT)
    await cluster.send('in', [{ value: 'poison' }, { value: '"b"' }])
    await failedThreeTimes(worker, 'sink')
    expect(await cluster.client.admin.groups.offsets('connect-sink')).toMatchObject([{ offset: 1 }])

    await allow()
    await vi.waitFor(() => expect(stored).toEqual(['a', 'b']), WAIT)
    expect(await values('dead')).toEqual(['poison'])
  })
})
