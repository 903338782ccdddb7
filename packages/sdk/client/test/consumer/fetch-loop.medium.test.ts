import { ErrorCode } from '@millrace/base'
import { FetchApi } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import type { ConsumedRecord, GroupConsumer } from '../../src/index.ts'
import { fetched } from '../fake-answers.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { ScriptedGroup } from '../group/scripted-group.ts'
import { within } from '../promises.ts'
import { batch, fill, take, text, TOPIC } from './reading.ts'

type Way = (consumer: GroupConsumer, handle: (record: ConsumedRecord) => void) => Promise<void>

const MEMBER = { group: 'billing', topics: [TOPIC], maxWaitMs: 20 }
const KILOBYTE = '.'.repeat(1_000)
const WAYS: Record<string, Way> = {
  'a handler': (consumer, handle) => consumer.run(handle),
  'a loop': async (consumer, handle) => {
    for await (const record of consumer) handle(record)
  },
}

function upTo(count: number): number[] {
  return Array.from({ length: count }, (_, at) => at)
}

function backlog(cluster: FakeCluster, partitions: readonly number[], count: number): void {
  const one = batch([KILOBYTE])
  for (const partition of partitions) for (let at = 0; at < count; at++) cluster.append(TOPIC, partition, one)
}

describe.each(Object.entries(WAYS))('%s', (_, read) => {
  it('gets no record of a paused partition, not even the rest of its batch', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    fill(cluster, 1, 5)
    ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer(MEMBER)
    const topicPartition = { topic: TOPIC, partition: 0 }
    const seen: string[] = []
    await read(consumer, ({ partition, offset }) => {
      if (seen.push(`${partition}/${offset}`) === 6) void consumer.close()
      else if (partition === 1) consumer.resume(topicPartition)
      else if (offset === 0) {
        consumer.pause(topicPartition)
        cluster.write(TOPIC, 1, 'other')
      }
    })
    expect(seen).toEqual(['0/0', '1/0', '0/1', '0/2', '0/3', '0/4'])
  })

  it('yields to the event loop for heartbeats and commits even if it is synchronous', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    fill(cluster, 1, 500)
    ScriptedGroup.on(cluster)
    let wallMs = 0
    const consumer = cluster.client({}, { wallMs: () => wallMs }).consumer(MEMBER)
    let blockedMs = 0
    let longestMs = 0
    await read(consumer, ({ offset }) => {
      if (blockedMs === 0) setImmediate(() => (blockedMs = 0))
      wallMs += 2
      blockedMs += 2
      longestMs = Math.max(longestMs, blockedMs)
      if (offset === 499) void consumer.close()
    })
    expect(wallMs).toBe(1_000)
    expect(longestMs).toBeLessThan(100)
  })
})

describe('a topic', () => {
  it('is read while another one has a backlog and an idle partition', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 4)
    backlog(cluster, [1, 2, 3], 100)
    cluster.topic('refunds')
    cluster.write('refunds', 0, KILOBYTE)
    const group = ScriptedGroup.on(cluster)
    for (const topicPartition of [...upTo(4).map((at) => `${TOPIC}/${at}`), 'refunds/0'])
      group.committed.set(topicPartition, 0)
    const limits = { prefetchBytes: 20_000, maxPartitionBytes: 5_000 }
    let orders = 0
    const consumer = cluster.client().consumer({ ...MEMBER, topics: [TOPIC, 'refunds'], ...limits })
    for await (const { topic, offset } of consumer)
      if (topic === TOPIC) orders++
      else if (offset === 0) cluster.write('refunds', 0, KILOBYTE)
      else break
    // Each fetch response holds about 10 of the 300 orders. A consumer that treats both topics fairly therefore reads
    // the refund long before it has read half of the orders.
    expect(orders).toBeLessThan(150)
  })
})

describe('prefetchBytes', () => {
  const prefetchBytes = 20_000

  it.each([
    ['another attempt', 1, 'key', () => Promise.reject(new Error('the database is down'))],
    ['slow handlers in many partitions', 24, 'partition', () => new Promise(() => undefined)],
  ] as const)('limits the records that wait for %s', async (_, partitions, orderBy, handler) => {
    await using cluster = await FakeCluster.with(TOPIC, partitions)
    backlog(cluster, upTo(partitions), 480 / partitions)
    const group = ScriptedGroup.on(cluster)
    const client = cluster.client()
    const consumer = client.consumer({ ...MEMBER, prefetchBytes })
    const running = consumer.run({ concurrency: 50, orderBy, retry: { delayMs: 600_000 } }, handler)
    await expect.poll(() => client.metrics().bytesRead).toBeGreaterThan(0)
    await group.heartbeats(10)
    // No handler has succeeded, so no fetched record has been freed. `bytesRead` thus approximates the memory in use.
    expect(client.metrics().bytesRead).toBeLessThan(3 * prefetchBytes)
    await consumer.close({ timeoutMs: 0 })
    await running
  })

  it.each(['fails', 'hangs'])('goes to other partitions while the handler of one %s', async (way) => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    for (let at = 0; at < 8; at++) cluster.append(TOPIC, 0, batch(upTo(500).map(() => '.')))
    const group = ScriptedGroup.on(cluster)
    const client = cluster.client()
    const consumer = client.consumer({ ...MEMBER, prefetchBytes })
    const isFull = Promise.withResolvers<void>()
    const other = Promise.withResolvers<void>()
    const handled: string[] = []
    const retry = { attempts: Number.POSITIVE_INFINITY, delayMs: 20, maxDelayMs: 20 }
    const running = consumer.run({ concurrency: way === 'fails' ? 1 : 2, retry }, async ({ partition, offset }) => {
      await isFull.promise
      if (partition === 1) other.resolve()
      else if (way === 'fails' && handled.length === 0) throw new Error('the database is down')
      else await other.promise
      if (handled.push(`${partition}/${offset}`) === 4_001) void consumer.close()
    })
    await expect.poll(() => client.metrics().bytesRead).toBeGreaterThan(0)
    await group.heartbeats(3)
    isFull.resolve()
    cluster.write(TOPIC, 1, 'other')
    cluster.time.hurry()
    await running
    // The records that were evicted from memory must have been fetched again.
    expect(handled).toEqual(['1/0', ...upTo(4_000).map((offset) => `0/${offset}`)])
  })
})

it("a consumer does not use a deleted topic's leader for the recreated topic", async () => {
  await using cluster = await FakeCluster.with(TOPIC, 1, 2)
  const client = cluster.client()
  cluster.script(FetchApi, async ({ request }) => {
    cluster.topic(TOPIC)
    cluster.write(TOPIC, 0, 'new')
    await client.admin.partitionOffsets([{ topic: TOPIC, partition: 0 }], 'latest')
    const currentLeader = { leaderId: 2, leaderEpoch: 7 }
    const partitions = [{ ...fetched(0, ErrorCode.NOT_LEADER_OR_FOLLOWER), currentLeader }]
    const responses = request.topics.map(({ topic, topicId }) => ({ topic, topicId, partitions }))
    return { throttleTimeMs: 0, errorCode: 0, sessionId: 0, responses, nodeEndpoints: [] }
  })
  const consumer = client.consumer({ assign: [{ topic: TOPIC }], onOutOfRange: 'earliest' })
  expect((await within(10_000, take(consumer, 1))).map(text)).toEqual(['new'])
})
