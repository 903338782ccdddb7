// Tests that a deleted and recreated topic is treated as a new topic, despite its name.
import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { SinkConnector } from '../src/connector.ts'
import type { SinkOffset, SinkRecord, TopicPartition } from '../src/record.ts'
import { create, startCluster, startTestWorker } from './workers.ts'

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1 })
})
afterAll(async () => {
  await cluster.close()
})

/** A sink that stores records either immediately or on `flush`, and records its method calls. */
function sink(stored: unknown[], calls: string[], storesLater: boolean): SinkConnector {
  const createTask: SinkConnector['createTask'] = () => {
    const kept = new Map<TopicPartition, SinkRecord[]>()
    const store = (): readonly SinkOffset[] =>
      [...kept].flatMap(([source, records]) => {
        const last = records.at(-1)
        stored.push(...records.splice(0).map(({ value }) => value.value))
        return last === undefined ? [] : [{ ...source, offset: last.offset + 1 }]
      })
    return {
      open: ([source]) => void calls.push(`open ${source?.topic}`),
      async put(records) {
        for (const record of records) kept.set(record.source, [...(kept.get(record.source) ?? []), record])
        if (!storesLater) store()
      },
      ...(storesLater && { flush: store }),
      close([source], { isDeleted = false }) {
        calls.push(`close ${source?.topic}${isDeleted ? ', which was deleted' : ''}`)
        return store()
      },
    }
  }
  return { kind: 'sink', name: 'noting', version: '1', config: {}, createTask }
}

it.each([
  ['at once', false],
  ['later', true],
])(
  'a topic that was created again is stored once by a sink that stores records %s, also after a clean restart',
  async (_when, storesLater) => {
    const topic = `orders-${storesLater}`
    const stored: unknown[] = []
    const calls: string[] = []
    const { admin } = cluster.client
    const options = {
      connectors: [sink(stored, calls, storesLater)],
      properties: { 'group.id': `again-${storesLater}` },
    }
    await admin.createTopic({ name: topic, partitions: 1 })
    const worker = await startTestWorker(cluster, options)
    const group = `connect-noting-${storesLater}`
    const committed = async (): Promise<number | undefined> => (await admin.groups.offsets(group))[0]?.offset
    await create(worker, `noting-${storesLater}`, { 'connector.class': 'noting', topics: topic })
    await cluster.send(topic, [{ value: 'old 1' }, { value: 'old 2' }, { value: 'old 3' }])
    await expect.poll(committed).toBe(3)
    await admin.deleteTopic(topic)
    await admin.createTopic({ name: topic, partitions: 1 })
    await cluster.send(topic, [{ value: 'new 1' }, { value: 'new 2' }])
    await expect.poll(() => stored).toContain('new 2')
    await expect.poll(committed).toBe(2)
    await worker.stop()
    await using _ = await startTestWorker(cluster, options)
    await cluster.send(topic, [{ value: 'new 3' }])
    await expect.poll(() => stored).toContain('new 3')
    expect(stored).toEqual(['old 1', 'old 2', 'old 3', 'new 1', 'new 2', 'new 3'])
    expect(calls.slice(0, 3)).toEqual([`open ${topic}`, expect.stringContaining(`close ${topic}`), `open ${topic}`])
  },
)
