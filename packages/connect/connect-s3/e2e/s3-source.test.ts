import { runSink, runSource } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { s3Sink, s3Source } from '../src/index.ts'
import { SAMPLE, SAMPLE_VALUES } from '../test/sample.ts'
import { TestBucket } from './bucket.ts'

let first: TestBucket
beforeAll(async () => {
  if (HAS_SERVERS) first = await TestBucket.start()
})
afterAll(() => first?.[Symbol.asyncDispose]())

describe.skipIf(!HAS_SERVERS)('the S3 source and a real server', () => {
  it('reads back what the sink wrote, including later objects', async () => {
    const bucket = await first.another('restored')
    const sink = { ...bucket.config, 'format.class': 'ParquetFormat', 'flush.size': '100' }
    const write = async (offset: number): Promise<void> => {
      await using run = await runSink(s3Sink, sink)
      await run.put(SAMPLE.map((value, at) => ({ topic: 'orders', partition: 1, offset: offset + at, value })))
    }
    await write(0)
    await using run = await runSource(s3Source, { ...bucket.config, 's3.poll.interval.ms': '50' })
    for (const offset of [2, 4]) {
      expect(await run.take(2)).toMatchObject(
        SAMPLE_VALUES.map((value) => ({ topic: 'orders', partition: 1, value: { value } })),
      )
      await write(offset)
    }
  })

  it('continues in a large object after the server was killed', async () => {
    const bucket = await first.another('large')
    const ids = Array.from({ length: 20_000 }, (_, id) => id)
    const text = 'x'.repeat(1_000)
    await bucket.write('in/a.json', ids.map((id) => `${JSON.stringify({ id, text })}\n`).join(''))
    const config = { ...bucket.config, mode: 'GENERIC', 'topics.dir': 'in', 'topic.regex.list': 'orders:.*' }
    await using run = await runSource(s3Source, config)
    const read = [...(await run.take(2_000))]
    await bucket.server.kill()
    await bucket.server.start()
    read.push(...(await run.take(18_000)))
    expect(read.map(({ value: { value } }) => (value as { readonly id: number }).id)).toEqual(ids)
  })
})
