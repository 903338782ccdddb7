// Tests new records that reuse offsets the sink has already seen. This happens after an unclean leader election, when
// the worker resumes at the point where the log was truncated.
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
  let isTaken = false
  void run.put([...records('old', [6]), ...records('new', [2, 3, 4])]).then(() => (isTaken = true))
  await expect.poll(() => commit().then(() => isTaken)).toBe(true)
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
