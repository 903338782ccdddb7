import { setImmediate as nextTurn } from 'node:timers/promises'
import { OffsetCommitApi } from '@millrace/protocol'
import { encodeBatch, encodeMarker } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import { type GroupConsumer, json } from '../../src/index.ts'
import { batch, TOPIC } from '../consumer/reading.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { ScriptedGroup } from './scripted-group.ts'

/** A duration longer than any test. */
const NEVER_MS = 600_000
const MEMBER = { group: 'billing', topics: [TOPIC], commitIntervalMs: NEVER_MS }

function writeInTransaction(cluster: FakeCluster, values: readonly string[]): void {
  const producer = { producerId: 7, producerEpoch: 0 }
  const marker = { type: 'commit', offset: 0, leaderEpoch: 0, coordinatorEpoch: 0, timestamp: 1 } as const
  cluster.append(TOPIC, 0, batch(values, { ...producer, transactional: true, baseSequence: 0 }))
  cluster.append(TOPIC, 0, encodeMarker({ ...producer, ...marker }))
}

interface Overtaken {
  readonly consumer: GroupConsumer
  readonly handled: readonly number[]
  /** Lets the first record's handler finish, and waits for the run to end. */
  finish(): Promise<void>
}

/**
 * Starts a consumer in which one record overtakes earlier ones. The handler for offset 0 is blocked, and offsets 1 and
 * 3 wait because they have the same key. Offset 2 has another key, and is already handled.
 */
async function overtake(cluster: FakeCluster): Promise<Overtaken> {
  const records = ['hot', 'hot', 'other', 'hot'].map((key) => ({ timestamp: 7, key: Buffer.from(key), value: null }))
  cluster.append(TOPIC, 0, encodeBatch(records))
  const consumer = cluster.client().consumer(MEMBER)
  const mayEnd = Promise.withResolvers<void>()
  const handled: number[] = []
  const running = consumer.run({ concurrency: 4, orderBy: 'key' }, async ({ offset }) => {
    if (offset === 0) await mayEnd.promise
    handled.push(offset)
  })
  await expect.poll(() => handled).toEqual([2])
  const finish = (): Promise<void> => {
    mayEnd.resolve()
    return running
  }
  return { consumer, handled, finish }
}

describe('a loop that ends in the last batch before the marker of a transaction', () => {
  it('commits only the handled records when it is closed', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    writeInTransaction(cluster, ['0', '1', '2', '3', '4'])
    const group = ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer(MEMBER)
    const handled: number[] = []
    for await (const { offset } of consumer) if (handled.push(offset) === 3) void consumer.close()
    expect(handled).toEqual([0, 1, 2])
    expect(group.committed.get(`${TOPIC}/0`)).toBe(3)
  })

  it('commits only the records before one that cannot be decoded', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    writeInTransaction(cluster, ['0', '1', 'no JSON', '3', '4'])
    const group = ScriptedGroup.on(cluster)
    const handled: unknown[] = []
    const read = async (): Promise<void> => {
      for await (const { value } of cluster.client().consumer({ ...MEMBER, value: json() })) handled.push(value)
    }
    await expect(read()).rejects.toMatchObject({ name: 'DecodingError' })
    expect(handled).toEqual([0, 1])
    expect(group.committed.get(`${TOPIC}/0`)).toBe(2)
  })
})

describe('a run that is closed', () => {
  it('handles the records that later ones have overtaken, so that none is redelivered', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const group = ScriptedGroup.on(cluster)
    const { consumer, handled, finish } = await overtake(cluster)
    void consumer.close({ timeoutMs: NEVER_MS })
    await finish()
    expect(handled).toEqual([2, 0, 1])
    expect(group.committed.get(`${TOPIC}/0`)).toBe(3)
  })

  it('starts no overtaken record after half of its timeout, leaving time to commit', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const group = ScriptedGroup.on(cluster)
    const { consumer, handled, finish } = await overtake(cluster)
    void consumer.close({ timeoutMs: 100_000 })
    cluster.time.skip(50_000)
    await finish()
    expect(handled).toEqual([2, 0])
    expect(group.committed.get(`${TOPIC}/0`)).toBe(1)
  })

  it('commits the other partitions while one handler hangs', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    for (const partition of [0, 1]) cluster.write(TOPIC, partition, 'a')
    const group = ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer(MEMBER)
    const mayEnd = Promise.withResolvers<void>()
    let begun = 0
    const running = consumer.run({ concurrency: 2 }, ({ partition }) => {
      begun++
      return partition === 0 ? new Promise(() => undefined) : mayEnd.promise
    })
    await expect.poll(() => begun).toBe(2)
    void consumer.close({ timeoutMs: NEVER_MS })
    mayEnd.resolve()
    await expect.poll(() => group.committed.get(`${TOPIC}/1`)).toBe(1)
    await consumer.close({ timeoutMs: 0 })
    await running
    expect(group.committed.get(`${TOPIC}/0`) ?? 0).toBe(0)
  })
})

describe('an onRevoke that throws at once', () => {
  it.each(['close', 'rebalance'])('is called only once at a %s, and ends the consumer', async (cause) => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'a')
    const group = ScriptedGroup.on(cluster)
    let calls = 0
    const onRevoke = (): void => {
      if (++calls < 10) throw new Error('the disk is full')
    }
    const consumer = cluster.client().consumer({ ...MEMBER, commit: 'manual', onRevoke })
    let handled = 0
    const running = consumer.run(() => void handled++)
    await expect.poll(() => handled).toBe(1)
    if (cause === 'close') void consumer.close()
    else group.assign([])
    await expect(running).rejects.toThrow('the disk is full')
    expect(calls).toBe(1)
  })
})

describe('the timeout of a close', () => {
  it.each([
    { timeouts: [120_000], isAborted: false },
    { timeouts: [undefined, 120_000, undefined], isAborted: false },
    { timeouts: [120_000, 20_000], isAborted: true },
    { timeouts: [undefined], isAborted: true },
  ])('is the default only if no call has one: $timeouts', async ({ timeouts, isAborted }) => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'a')
    const group = ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer(MEMBER)
    const begun = Promise.withResolvers<AbortSignal>()
    void consumer.run((_, { signal }) => new Promise(() => begun.resolve(signal)))
    const signal = await begun.promise
    for (const timeoutMs of timeouts) void consumer.close(timeoutMs === undefined ? {} : { timeoutMs })
    await group.heartbeats(1)
    cluster.time.skip(31_000)
    expect(signal.aborted).toBe(isAborted)
    await nextTurn()
    expect(() => consumer.resume({ topic: TOPIC, partition: 0 })).not.toThrow()
  })

  it('also applies to the last commit, instead of the retry timeout', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'a')
    cluster.script(OffsetCommitApi, () => (cluster.time.skip(31_000), 'close'), 4)
    const group = ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer(MEMBER)
    await consumer.run(() => void consumer.close({ timeoutMs: NEVER_MS }))
    expect(group.committed.get(`${TOPIC}/0`)).toBe(1)
  })
})

it('a run in key order stops at an undecodable record only when all earlier ones are handled', async () => {
  await using cluster = await FakeCluster.with(TOPIC)
  const records = ['0', '1', 'no JSON'].map((value, at) => ({
    timestamp: 7,
    key: Buffer.from(at < 2 ? 'hot' : 'other'),
    value: Buffer.from(value),
  }))
  cluster.append(TOPIC, 0, encodeBatch(records))
  const group = ScriptedGroup.on(cluster)
  const consumer = cluster.client().consumer({ ...MEMBER, value: json() })
  const running = consumer.run({ concurrency: 4, orderBy: 'key' }, () => group.heartbeats(1))
  await expect(running).rejects.toMatchObject({ name: 'DecodingError', record: { offset: 2 } })
  expect(group.committed.get(`${TOPIC}/0`)).toBe(2)
})

it('resume() ignores a partition that the member does not own, because a timer can outlast the assignment', async () => {
  await using cluster = await FakeCluster.with(TOPIC)
  const consumer = cluster.client().consumer(MEMBER)
  expect(() => consumer.resume({ topic: TOPIC, partition: 0 })).not.toThrow()
})
