// Tests new records that reuse offsets the sink has already seen. This happens after an unclean leader election, when
// the worker resumes at the point where the log was truncated.
import { RESTORE_GAP } from '@millrace/base'
import { runSink } from '@millrace/connect'
import { expect, it } from 'vitest'
import { s3Sink } from '../src/index.ts'
import { S3Server } from '../../../core/s3/test/s3-server.ts'

it('stores and commits the records that follow a truncation of the partition', async () => {
  await using server = await S3Server.start()
  await using run = await runSink(s3Sink, { ...server.config, 'format.class': 'JsonFormat', 'flush.size': '3' })
  const records = (name: string, offsets: readonly number[]) =>
    offsets.map((offset) => ({ topic: 'orders', offset, value: { schema: null, value: `${name} ${offset}` } }))
  let committed = 0
  const commit = async (): Promise<number> => (committed = (await run.flush())[0]?.offset ?? committed)
  await run.put(records('old', [0, 1, 2, 3, 4, 5]))
  await expect.poll(commit).toBe(6)
  server.intercept = (_, { pathname }) => (pathname.endsWith('02.json') ? 503 : null)
  let isTaken = false
  void run.put([...records('old', [6]), ...records('new', [2, 3, 4])]).then(() => (isTaken = true))
  await expect.poll(() => commit().then(() => isTaken)).toBe(true)
  expect(await commit()).toBe(2)
  server.intercept = () => null
  await expect.poll(commit).toBe(5)
  expect(server.keys.map((key) => server.text(key).replaceAll('"', '').trim().split('\n').join())).toEqual([
    'old 0,old 1,old 2',
    'new 2,new 3,new 4',
    'old 3,old 4,old 5',
    'old 6',
  ])
})

it('keeps the objects with records that a restore or an undelete has lost', async () => {
  await using server = await S3Server.start()
  const config = { ...server.config, 'format.class': 'JsonFormat', 'flush.size': '1' }
  const states = [{}, { restores: 1 }, { restores: 1, undeletes: 1 }, { restores: 2 }]
  // The second task in each state stores the record again, as after a crash.
  for (const value of states.flatMap((state) => [state, state])) {
    await using run = await runSink(s3Sink, config, { topics: { orders: { id: 'a', partitions: 1, ...value } } })
    await run.put([{ topic: 'orders', value: { schema: null, value } }])
  }
  const stored = server.keys.map((key) => server.text(key).trim())
  expect(stored.toSorted()).toEqual(states.map((state) => JSON.stringify(state)).toSorted())
})

it.each([
  ['DefaultPartitioner', () => 'partition=0'],
  ['FieldPartitioner', (offset: number) => `offset=${offset}`],
])('keeps the names of version 0.2 until the next restore, with %s', async (partitioner, directory) => {
  await using server = await S3Server.start()
  const config = {
    ...server.config,
    'format.class': 'JsonFormat',
    'flush.size': '1',
    'partitioner.class': partitioner,
    'partition.field.name': 'offset',
  }
  const store = async (offset: number, restores: number): Promise<void> => {
    await using run = await runSink(s3Sink, config, { topics: { orders: { id: 'a', partitions: 1, restores } } })
    await run.put([{ topic: 'orders', offset, value: { schema: null, value: { offset, restores } } }])
  }
  const keys = [0, 1, 2].map((offset) => `topics/orders/${directory(offset)}/orders+0+000000000${offset}.json`)
  for (const key of keys.slice(0, 2)) server.put(key, 'released', { 'x-amz-meta-topic-id': 'a' })
  for (const offset of [1, 2, 2, 1]) await store(offset, 1)
  expect(server.keys).toEqual(keys)
  const before = keys.map((key) => server.text(key))
  for (const offset of [0, 1, 2, 0]) await store(offset, 2)
  expect(keys.map((key) => server.text(key))).toEqual(before)
  expect(server.keys).toHaveLength(6)
})

const SINGLE = { 'format.class': 'JsonFormat', 'flush.size': '1' }

function written(leaderEpoch: number, offset: number, more: object = {}) {
  return { topic: 'orders', offset, leaderEpoch, value: { schema: null, value: `${leaderEpoch}:${offset}` }, ...more }
}

function contents(server: S3Server): readonly string[] {
  return server.keys.flatMap((key) => server.text(key).match(/\d+:\d+/g) ?? []).toSorted()
}

it.each([0, 1])('keeps what unclean elections have lost, across tasks and rewinds (%i restores)', async (restores) => {
  await using server = await S3Server.start()
  const reuse = { reusesOffset: true }
  const lost = [written(0, 0), written(0, 1), written(0, 2), written(1, 1, reuse), written(2, 2)]
  const kept = [written(0, 0), written(1, 1), written(3, 2)]
  for (const record of [...lost, written(3, 2, reuse), written(3, 2, reuse), ...kept]) {
    const topics = { orders: { id: 'a', partitions: 1, restores } }
    await using run = await runSink(s3Sink, { ...server.config, ...SINGLE }, { topics })
    await run.put([record])
  }
  expect(contents(server)).toEqual(['0:0', '0:1', '0:2', '1:1', '2:2', '3:2'])
})

it('publishes one uncommitted object at most after a truncation, also without permission to list', async () => {
  await using server = await S3Server.start()
  server.intercept = (method) => (method === 'GET' ? 403 : null)
  {
    await using run = await runSink(s3Sink, { ...server.config, ...SINGLE, 'topic.id.check': 'false' })
    await run.put([0, 1, 2].map((offset) => written(0, offset)))
    await expect.poll(async () => (await run.flush())[0]?.offset).toBe(3)
    await run.put([0, 1, 2].map((offset) => written(1, offset, { reusesOffset: true })))
  }
  expect(contents(server)).toEqual(['0:0', '0:1', '0:2', '1:0'])
})

it('continues if its memory fills up in the batch with a truncation', async () => {
  await using server = await S3Server.start()
  await using run = await runSink(s3Sink, { ...server.config, ...SINGLE }, { bufferBytes: 10_000 })
  for (const epoch of [0, 1]) {
    let isTaken = false
    const records = [0, 1, 2, 3, 4].map((offset) => written(epoch, offset, { reusesOffset: epoch > 0 }))
    void run.put(records).then(() => (isTaken = true))
    await expect.poll(() => run.flush().then(() => isTaken && contents(server).length)).toBe(5 + 5 * epoch)
  }
})

it.each([
  ['precedes the restore', 0, -1, 4],
  ['is newer than the object at its offset', RESTORE_GAP, 1, 4],
  ['may be in the object at its offset', RESTORE_GAP, -1, 2],
])('decides about objects of version 0.2 by a first record that %s', async (_, epoch, hours, objects) => {
  await using server = await S3Server.start()
  for (const offset of [1, 2])
    server.put(`topics/orders/partition=0/orders+0+000000000${offset}.json`, '0:0', { 'x-amz-meta-topic-id': 'a' })
  const first = written(epoch, 1, { timestamp: Date.now() + hours * 3_600_000 })
  for (const record of [first, first, written(RESTORE_GAP, 2)]) {
    const topics = { orders: { id: 'a', partitions: 1, restores: 1 } }
    await using run = await runSink(s3Sink, { ...server.config, ...SINGLE }, { topics })
    await run.put([record])
  }
  expect(contents(server)).toHaveLength(objects)
})
