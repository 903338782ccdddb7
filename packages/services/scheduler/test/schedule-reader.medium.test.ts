import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test, vi } from 'vitest'
import { release, releaseAll, ScheduleReader } from '../src/index.ts'

const cluster = await createTestCluster({ timeoutMs: 60_000 })
afterAll(() => cluster.close())

const { client } = cluster
const producer = client.producer()
const HOUR_MS = 3_600_000
const LIMITS = { timeoutMs: 120_000 }

let topics = 0
/** Creates a topic, and schedules a record for each ID, one hour apart. */
async function scheduled(...ids: string[]): Promise<string> {
  const topic = `topic-${++topics}`
  await client.admin.createTopic({ name: topic })
  await producer.sendAll(ids.map((id, at) => ({ topic, value: id, scheduleId: id, deliverAfter: (at + 1) * HOUR_MS })))
  return topic
}

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const item of items) all.push(item)
  return all
}

const released = async (reader: ScheduleReader, ...ids: string[]) =>
  (await collect(release(client, reader, ids))).map(({ outcome }) => outcome)

test('the summary and the histogram count the waiting records', async () => {
  const startMs = Date.now()
  const topic = await scheduled('a', 'b', 'c')
  await producer.cancel({ topic, scheduleId: 'b' })
  using reader = await ScheduleReader.open(client, topic, LIMITS)
  expect(reader.summary(startMs + 2 * HOUR_MS)).toMatchObject({ topic, waiting: 2, overdue: 1, unread: null })
  expect(reader.histogram({ startMs, stepMs: HOUR_MS, steps: 5 })).toEqual([0, 1, 0, 1, 0])
  expect(await collect(reader.entries(5))).toMatchObject([{ scheduleId: 'a' }, { scheduleId: 'c' }])
})

test('a reader says what its limits and an open transaction have left out', async () => {
  const topic = await scheduled('a', 'b')
  const unread = async (options: object) => {
    using reader = await ScheduleReader.open(client, topic, { ...LIMITS, ...options })
    return reader.unread
  }
  await client.producer({ transactionalId: topic }).transaction(async (transaction) => {
    await transaction.send({ topic, value: 'open', deliverAfter: '1h' })
    expect(await unread({})).toEqual({ offsets: 1, reason: 'open-transaction' })
  })
  const value = 'x'.repeat(300_000)
  for (let count = 0; count < 10; count++) await producer.send({ topic, value, deliverAfter: '1h' })
  expect(await unread({ maxRecords: 1 })).toMatchObject({ reason: 'max-records' })
  expect(await unread({ timeoutMs: 0 })).toMatchObject({ reason: 'timeout' })
  await expect(unread({ signal: AbortSignal.abort() })).rejects.toThrow('abort')
})

test('a released record is delivered once', async () => {
  const topic = await scheduled('a', 'b')
  using reader = await ScheduleReader.open(client, topic, LIMITS)
  expect(await released(reader, 'b', 'unknown')).toEqual(['released', 'not-waiting'])
  expect(await cluster.records(topic, { count: 1 })).toMatchObject([{ value: 'b', headers: [] }])
  await expect.poll(() => reader.dueMs('b')).toBeNull()
  expect(reader.dueMs('a')).not.toBeNull()
})

test('a release does not bring back a record that was cancelled or replaced after it was read', async () => {
  const topic = await scheduled('cancelled', 'replaced')
  using reader = await ScheduleReader.open(client, topic, LIMITS)
  const [cancelled, replaced] = await Promise.all([reader.record('cancelled'), reader.record('replaced')])
  await producer.cancel({ topic, scheduleId: 'cancelled' })
  await producer.send({ topic, value: 'new', scheduleId: 'replaced', deliverAfter: '1h' })
  vi.spyOn(reader, 'record').mockResolvedValueOnce(cancelled)
  expect(await released(reader, 'cancelled')).toEqual(['not-waiting'])
  vi.spyOn(reader, 'record').mockResolvedValueOnce(replaced)
  expect(await released(reader, 'replaced')).toEqual(['released'])
  expect(await cluster.records(topic, { count: 1 })).toMatchObject([{ value: 'new' }])
})

test.each(['1048588', '4000'])(
  'all records are released in order with max.message.bytes=%s, except changed ones',
  async (bytes) => {
    const ids = Array.from({ length: 2_500 }, (_, at) => `job-${at}`)
    const topic = await scheduled(...ids)
    await client.admin.alterTopicConfigs(topic, { 'max.message.bytes': bytes })
    using reader = await ScheduleReader.open(client, topic, LIMITS)
    const { index } = reader.log
    const stale = await collect(reader.records(Infinity))
    const first = index.get(Buffer.from('job-0'))
    await producer.cancel({ topic, scheduleId: 'job-0' })
    await producer.send({ topic, value: 'new', scheduleId: 'job-1', deliverAfter: '1h' })
    vi.spyOn(reader, 'records').mockImplementation(async function* () {
      yield* stale
    })
    // Hide the cancellation from the first index lookup, so that only the conflict check in `claim` can detect it.
    vi.spyOn(index, 'get').mockReturnValueOnce(first)
    expect(await collect(releaseAll(client, reader))).toEqual([expect.any(Number), 2_498])
    expect((await cluster.records(topic, { count: 2_498 })).map(({ value }) => value)).toEqual(ids.slice(2))
    await expect.poll(() => index.size).toBe(1)
  },
)
