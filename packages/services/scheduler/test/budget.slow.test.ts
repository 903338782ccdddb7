import { ErrorCode, limitState } from '@millrace/base'
import { DELIVERY_HEADERS, encodeBatch } from '@millrace/records'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test } from 'vitest'
import { ProduceApi } from '../../../core/protocol/src/index.ts'

const WAIT = { timeout: 30_000 }

const cluster = await createTestCluster({ nodes: 1, timeoutMs: 30_000 })
afterAll(() => cluster.close())

const { client } = cluster
const report = () =>
  cluster
    .node(1)
    .broker?.stateReports()
    .find(({ kind }) => kind === 'schedules') ?? { count: 0, usedBytes: 0 }

async function createSchedule(topic: string, length: number): Promise<void> {
  const { count } = report()
  await client.admin.createTopic({ name: topic, partitions: 1 })
  await client.producer().sendAll(Array.from({ length }, () => ({ topic, value: 'x', deliverAfter: 3_600_000 })))
  await expect.poll(() => report().count, WAIT).toBe(count + length)
}

/** Sends one batch without retries, and returns its error code. A null value cancels the record. */
async function produce(target: string, baseSequence: number, value: Uint8Array | null): Promise<number | undefined> {
  const name = `__scheduled.${target}`
  const { topicId } = await client.metadata(name)
  const headers = [{ key: DELIVERY_HEADERS.after, value: Buffer.from('3600000') }]
  const record = { timestamp: cluster.now(), key: Buffer.from('reminder'), value, headers }
  const records = encodeBatch([record], { producerId: 7e6, producerEpoch: 0, baseSequence })
  const topicData = [{ name, topicId, partitionData: [{ index: 0, records }] }]
  const { responses } = await client.admin['calls'].run({}, (call) =>
    call.sendToAny(ProduceApi, { transactionalId: null, acks: -1, timeoutMs: 30_000, topicData }),
  )
  return responses[0]?.partitionResponses[0]?.errorCode
}

test('a dispatcher is charged until it is closed for being idle, and the next one delivers', async () => {
  await createSchedule('idle', 1)
  const { usedBytes } = report()
  const producer = client.producer()
  await producer.send({ topic: 'idle', value: 'a', deliverAfter: 0 })
  await expect.poll(() => report().usedBytes, WAIT).toBeGreaterThan(usedBytes + 100_000)
  await cluster.records('idle', { count: 1 })
  await cluster.advance('11s')
  await expect.poll(() => report().usedBytes, WAIT).toBe(usedBytes)
  await producer.send({ topic: 'idle', value: 'b', deliverAfter: 0 })
  expect(await cluster.records('idle', { count: 2 })).toMatchObject([{ value: 'a' }, { value: 'b' }])
  await expect.poll(() => report().count, WAIT).toBe(1)
})

test('a small schedule accepts records while others exceed the budget', async () => {
  await createSchedule('small', 1)
  const { count } = report()
  using _ = limitState(undefined, { schedules: 1000 })
  expect(await produce('small', 0, Buffer.from('x'))).toBe(ErrorCode.NONE)
  await expect.poll(() => report().count, WAIT).toBe(count + 1)
})

test("a cancellation does not overtake a new producer's record that the budget refuses", async () => {
  await createSchedule('large', 1000)
  const { count } = report()
  using limit = limitState(undefined, { schedules: 1000 })
  for (let attempt = 0; attempt < 3; attempt++) {
    expect(await produce('large', 0, Buffer.from('x'))).toBe(ErrorCode.NOT_ENOUGH_REPLICAS)
    expect(await produce('large', 1, null)).not.toBe(ErrorCode.NONE)
  }
  limit[Symbol.dispose]()
  expect(await produce('large', 0, Buffer.from('x'))).toBe(ErrorCode.NONE)
  await expect.poll(() => report().count, WAIT).toBe(count + 1)
  expect(await produce('large', 1, null)).toBe(ErrorCode.NONE)
  await expect.poll(() => report().count, WAIT).toBe(count)
})

test('records in an open transaction count against the budget', async () => {
  await createSchedule('open', 1)
  const { count } = report()
  await client.producer({ transactionalId: 'open' }).transaction(async (transaction) => {
    const record = { topic: 'open', value: 'x', deliverAfter: 3_600_000 }
    await Promise.all(Array.from({ length: 1100 }, () => transaction.send(record)))
    using _ = limitState(undefined, { schedules: 1000 })
    expect(await produce('open', 0, Buffer.from('x'))).toBe(ErrorCode.NOT_ENOUGH_REPLICAS)
  })
  await expect.poll(() => report().count, WAIT).toBe(count + 1100)
})

test('a schedule cannot return to its earlier size while the budget is full', async () => {
  await createSchedule('refilled', 1100)
  const { count } = report()
  expect(await produce('refilled', 0, Buffer.from('x'))).toBe(ErrorCode.NONE)
  await expect.poll(() => report().count, WAIT).toBe(count + 1)
  expect(await produce('refilled', 1, null)).toBe(ErrorCode.NONE)
  await expect.poll(() => report().count, WAIT).toBe(count)
  using _ = limitState(undefined, { schedules: 1000 })
  expect(await produce('refilled', 2, Buffer.from('x'))).toBe(ErrorCode.NOT_ENOUGH_REPLICAS)
})

test('a schedule that does not fit waits for memory, while the others deliver', async () => {
  await createSchedule('fitting', 1)
  const { count } = report()
  await createSchedule('oversized', 8000)
  await client.producer().send({ topic: 'oversized', value: 'late', deliverAfter: '4m' })
  await cluster.stop(1)
  using limit = limitState(undefined, { heap: 400_000 })
  await cluster.start(1)
  await expect
    .poll(() => cluster.node(1).services.scheduler?.problems[0]?.message, WAIT)
    .toMatch(/oversized.*does not fit into memory/)
  await expect.poll(() => report().count, WAIT).toBe(count)
  expect(await produce('oversized', 0, Buffer.from('x'))).toBe(ErrorCode.NOT_ENOUGH_REPLICAS)
  await client.producer().send({ topic: 'fitting', value: 'a', deliverAfter: 0 })
  await cluster.records('fitting', { count: 1 })
  limit[Symbol.dispose]()
  await cluster.advance('6m')
  expect(await cluster.records('oversized', { count: 1 })).toMatchObject([{ value: 'late' }])
  expect(await produce('oversized', 0, Buffer.from('x'))).toBe(ErrorCode.NONE)
})
