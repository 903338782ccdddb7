import { ErrorCode } from '@millrace/base'
import { expect, it } from 'vitest'
import type { GroupConsumer } from '../../src/index.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { ScriptedGroup } from './scripted-group.ts'

const TOPIC = 'orders'
const MEMBER = { group: 'billing', topics: [TOPIC], commitIntervalMs: 10, maxWaitMs: 20 }
const PARTITION = { topic: TOPIC, partition: 0 }

/** Fences the member, and simulates another member committing offset 2. */
async function lose(group: ScriptedGroup, consumer: GroupConsumer): Promise<void> {
  group.assign([])
  group.refusal = ErrorCode.FENCED_MEMBER_EPOCH
  await expect.poll(() => consumer.assignment).toEqual([])
  await group.heartbeats(3)
  group.committed.set(`${TOPIC}/0`, 2)
}

async function regain(group: ScriptedGroup, consumer: GroupConsumer): Promise<void> {
  group.assign([0])
  await expect.poll(() => consumer.assignment).toHaveLength(1)
  await consumer.positionsKnown()
}

it.each(['before', 'after'])('a pause and a seek %s a lost partition returns neither fail nor rewind', async (when) => {
  await using cluster = await FakeCluster.with(TOPIC)
  cluster.write(TOPIC, 0, 'a', 'b', 'c')
  const group = ScriptedGroup.on(cluster)
  const consumer = cluster.client().consumer(MEMBER)
  const offsets: number[] = []
  for await (const { offset } of consumer) {
    if (offsets.push(offset) > 1) break
    await lose(group, consumer)
    if (when === 'after') await regain(group, consumer)
    consumer.pause(PARTITION)
    await consumer.seek(PARTITION, { offset })
    consumer.resume(PARTITION)
    await regain(group, consumer)
  }
  expect(offsets).toEqual([0, 2])
})

it.each([
  ['run', 'ends', []],
  ['runBatches', 'ends', []],
  ['run', 'hangs', ['MILLRACE_HANDLER_OVERLAPS']],
] as const)('a partition that returns to %s waits for an aborted call that %s', async (mode, outcome, expected) => {
  await using cluster = await FakeCluster.with(TOPIC)
  cluster.write(TOPIC, 0, 'a', 'b', 'c')
  const group = ScriptedGroup.on(cluster)
  const warnings: string[] = []
  const client = cluster.client({}, { warn: (code) => void warnings.push(code) })
  const consumer = client.consumer(MEMBER)
  const aborted = Promise.withResolvers<void>()
  let calls = 0
  const handle = (): unknown => (++calls === 1 ? aborted.promise : undefined)
  const options = { concurrency: 2 }
  const running = mode === 'run' ? consumer.run(options, handle) : consumer.runBatches(options, handle)
  await expect.poll(() => calls).toBe(1)
  await lose(group, consumer)
  await regain(group, consumer)
  await expect.poll(() => client.metrics().prefetchedBytes).toBeGreaterThan(0)
  expect(calls).toBe(1)
  if (outcome === 'ends') aborted.resolve()
  else cluster.time.skip(30_000)
  await expect.poll(() => group.committed.get(`${TOPIC}/0`)).toBe(3)
  await Promise.all([consumer.close(), running])
  expect(warnings.filter((code) => code.includes('HANDLER'))).toEqual(expected)
})
