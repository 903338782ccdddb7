import { ErrorCode } from '@millrace/base'
import { ConsumerGroupHeartbeatApi } from '@millrace/protocol'
import { encodeBatch } from '@millrace/records'
import { describe, expect, it, vi } from 'vitest'
import { text } from '../../../src/index.ts'
import { FakeCluster } from '../../fake-cluster.ts'
import { ScriptedGroup } from '../scripted-group.ts'

const TOPIC = 'orders'

function fill(cluster: FakeCluster, partition: number, values: readonly string[]): void {
  const records = values.map((value) => ({ timestamp: 7, key: null, value: Buffer.from(value) }))
  cluster.append(TOPIC, partition, encodeBatch(records))
}

describe('a handler', () => {
  it.each([900, 1_500])('runs for %i records concurrently where the ordering allows it', async (concurrency) => {
    await using cluster = await FakeCluster.with(TOPIC)
    for (let at = 0; at < 2_000; at++) fill(cluster, 0, ['a'])
    ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC] })
    let running = 0
    const mayEnd = Promise.withResolvers<void>()
    const ended = consumer.run({ concurrency, orderBy: 'key' }, () => {
      running++
      return mayEnd.promise
    })
    await expect.poll(() => running).toBe(concurrency)
    mayEnd.resolve()
    await consumer.close()
    await ended
  })

  it.each([
    ['fails', 'repeats'],
    ['is slow', 'waits'],
  ])('that %s for a record of a large batch does not hold up other partitions', async (_, way) => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    fill(
      cluster,
      0,
      Array.from({ length: 10_001 }, () => 'slow'),
    )
    ScriptedGroup.on(cluster)
    const settings = { group: 'billing', topics: [TOPIC], value: text, maxWaitMs: 20 }
    const consumer = cluster.client().consumer(settings)
    const begun = Promise.withResolvers<void>()
    const other = Promise.withResolvers<string | null>()
    const mayEnd = Promise.withResolvers<void>()
    const options = { concurrency: 2, retry: { delayMs: 600_000, maxDelayMs: 600_000 } }
    const running = consumer.run(options, async ({ value }) => {
      if (value === 'good') return other.resolve(value)
      begun.resolve()
      if (way === 'repeats') throw new Error('the database is away')
      await mayEnd.promise
    })
    await begun.promise
    fill(cluster, 1, ['good'])
    expect(await other.promise).toBe('good')
    const closed = consumer.close()
    mayEnd.resolve()
    await closed
    await running
  })

  it('begins no further record after a process pause in the midst of a turn, until the group has answered', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    fill(cluster, 0, ['a', 'b', 'c'])
    ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC] })
    const now = Date.now
    let stoodStillMs = 0
    using _ = vi.spyOn(Date, 'now').mockImplementation(() => now() + stoodStillMs)
    let begun = 0
    const begunAtOnce = Promise.withResolvers<number>()
    const running = consumer.run({ concurrency: 3, orderBy: 'key' }, () => {
      if (++begun > 1) return
      stoodStillMs = 10_000
      queueMicrotask(() => begunAtOnce.resolve(begun))
    })
    expect(await begunAtOnce.promise).toBe(1)
    await expect.poll(() => begun).toBe(3)
    await consumer.close()
    await running
  })

  it('does not get a record if the process was paused while its batch was opened', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    fill(cluster, 0, ['a'])
    ScriptedGroup.on(cluster)
    const now = Date.now
    let stoodStillMs = 0
    using _ = vi.spyOn(Date, 'now').mockImplementation(() => now() + stoodStillMs)
    const value = { ...text, prepareDecode: () => void (stoodStillMs = 10_000) }
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC], value })
    const seen: unknown[] = []
    await consumer.run((_, { attempt }) => {
      seen.push([attempt, consumer.membershipConfirmed()])
      void consumer.close()
    })
    expect(seen).toEqual([[1, null]])
  })

  it('is aborted when its partition is lost, and may then fail', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    fill(cluster, 0, ['a'])
    const group = ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC] })
    const ends: string[] = []
    let begun = 0
    const running = consumer.run(async (_, { signal }) => {
      begun++
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
      ends.push('aborted')
      signal.throwIfAborted()
    })
    await expect.poll(() => begun).toBe(1)
    // The group removes the member, which joins again and gets the record once more.
    group.refusal = ErrorCode.UNKNOWN_MEMBER_ID
    await expect.poll(() => begun).toBe(2)
    expect(ends).toEqual(['aborted'])
    await consumer.close({ timeoutMs: 20 })
    await running
    expect(ends).toEqual(['aborted', 'aborted'])
    expect(group.committed.get(`${TOPIC}/0`) ?? 0).toBe(0)
  })

  it('that hangs does not keep the fetch responses of later records in memory', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC] })
    const mayEnd = Promise.withResolvers<void>()
    const keptBytes: number[] = []
    let others = 0
    const running = consumer.run({ concurrency: 2 }, async ({ partition, value }) => {
      if (partition === 1) return others++
      await mayEnd.promise
      return keptBytes.push(value?.buffer.byteLength ?? 0)
    })
    for (let count = 1; count <= 4; count++) {
      fill(cluster, 0, ['a'])
      fill(cluster, 1, ['x'.repeat(200_000)])
      await expect.poll(() => others).toBe(count)
    }
    mayEnd.resolve()
    await expect.poll(() => keptBytes.length).toBe(4)
    expect(Math.max(...keptBytes.slice(2))).toBeLessThan(200_000)
    await consumer.close()
    await running
  })

  it('receives only as many large records at a time as fit into memory', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const count = 100
    for (let at = 0; at < count; at++) fill(cluster, 0, ['x'.repeat(1_000)])
    ScriptedGroup.on(cluster)
    const client = cluster.client()
    const consumer = client.consumer({ group: 'billing', topics: [TOPIC], prefetchBytes: 10_000, commitIntervalMs: 5 })
    const mayEnd = Promise.withResolvers<void>()
    let handled = 0
    const running = consumer.run(async () => {
      await mayEnd.promise
      handled++
    })
    await expect.poll(() => client.metrics().bytesRead).toBeGreaterThan(4_000)
    // Wait for 20 heartbeats, which is long enough to read everything if memory were not limited.
    const beats = cluster.count(ConsumerGroupHeartbeatApi)
    await expect.poll(() => cluster.count(ConsumerGroupHeartbeatApi)).toBeGreaterThan(beats + 20)
    expect(client.metrics().bytesRead).toBeLessThanOrEqual(10_000)
    mayEnd.resolve()
    await expect.poll(() => handled).toBe(count)
    await consumer.close()
    await running
  })
})
