// Tests where the source resumes after an upgrade, and in objects that were replaced under the same name.
import { runSource, type SourcePosition, type SourceRun } from '@millrace/connect'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { s3Source } from '../src/index.ts'
import { S3Server } from '../../../core/s3/test/s3-server.ts'

let server: S3Server
beforeEach(async () => {
  server = await S3Server.start()
})
afterEach(() => server[Symbol.asyncDispose]())

const keyAt = (offset: number): string => `topics/orders/partition=0/orders+0+${String(offset).padStart(10, '0')}.json`
const start = (offsets: readonly SourcePosition[] = [], more = {}): Promise<SourceRun> =>
  runSource(s3Source, { ...server.config, 's3.poll.interval.ms': '10', ...more }, { offsets })
const take = async (run: SourceRun, count: number): Promise<readonly unknown[]> =>
  (await run.take(count)).map(({ value }) => value.value)
const ofTopic = (id: string | null) => (id === null ? {} : { 'x-amz-meta-topic-id': id })

/**
 * The offsets that releases bfbfe45b and 3521d7e3 stored after reading five records from three objects with two records
 * each.
 */
const RELEASED: readonly SourcePosition[] = [
  {
    sourcePartition: { bucket: 'test', key: 'topics/orders/partition=0/orders+0+0000000000.json' },
    sourceOffset: { etag: '"6ddb4095eb719e2a9f0a3f95677d24e0"', record: 2, complete: true },
  },
  {
    sourcePartition: { bucket: 'test', key: 'topics/orders/partition=0/orders+0+0000000002.json' },
    sourceOffset: { etag: '"59dd3f9ecdec2a5dc45c99b7b093f8bf"', record: 2, complete: true },
  },
  {
    sourcePartition: { bucket: 'test', key: 'topics/orders/partition=0/orders+0+0000000004.json' },
    sourceOffset: { etag: '"c3fc9da2a6676462da8451e5d08aad9f"', record: 1, complete: false },
  },
]

it.each(['RESTORE_BACKUP', 'GENERIC'])('resumes from the offsets of released versions with mode=%s', async (mode) => {
  for (const [at, text] of ['1\n2\n', '3\n4\n', '5\n6\n', '7\n'].entries()) server.put(keyAt(2 * at), text)
  await using run = await start(RELEASED, { mode, 'topic.regex.list': 'orders:.*' })
  expect(await take(run, 2)).toEqual([6, 7])
})

it('reads only the new records of an object that the sink has replaced since a released version read it', async () => {
  server.put(keyAt(0), '1\n2\n3\n', ofTopic('first'))
  await using run = await start(RELEASED)
  expect(await take(run, 1)).toEqual([3])
})

it.each([
  { what: 'of another topic', ids: ['first', 'second'], text: '1\n2\n9\n', expected: [1, 2, 9] },
  { what: 'with other records', ids: [null, null], text: '7\n8\n9\n', expected: [7, 8, 9] },
  { what: 'of the same topic', ids: ['first', 'first'], text: '7\n8\n9\n', expected: [9] },
  { what: 'of an upgraded sink', ids: [null, 'first'], text: '1\n2\n9\n', expected: [9] },
])('reads what is new when an object is replaced with one $what', async ({ ids: [old, now], text, expected }) => {
  server.put(keyAt(0), '1\n2\n', ofTopic(old ?? null))
  await using first = await start()
  await first.take(2)
  await first.commit()
  await first.stop()
  server.put(keyAt(0), text, ofTopic(now ?? null))
  await using second = await start(first.offsets)
  expect(await take(second, expected.length)).toEqual(expected)
})
