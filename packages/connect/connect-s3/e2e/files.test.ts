// Checks the sink's files with independent third-party readers.
import { runSink } from '@millrace/connect'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { s3Sink } from '../src/index.ts'
import { S3Server } from '../../../core/s3/test/s3-server.ts'
import { SAMPLE, SAMPLE_VALUES } from '../test/sample.ts'
import { HAS_PYTHON, installJudge, judge } from './judge.ts'

let server: S3Server
beforeAll(async () => {
  if (HAS_PYTHON) await installJudge()
  server = await S3Server.start()
})
afterAll(() => server[Symbol.asyncDispose]())

/** Writes the sample records with the sink, and returns the object's name and content. */
async function written(format: string, more: Readonly<Record<string, string>>): Promise<readonly [string, Buffer]> {
  server.objects.clear()
  const config = { ...server.config, 'format.class': `${format}Format`, 'flush.size': String(SAMPLE.length), ...more }
  await using run = await runSink(s3Sink, config)
  await run.put(SAMPLE.map((value) => ({ topic: 'orders', value })))
  await expect.poll(() => server.keys).toHaveLength(1)
  expect(run.rejected).toEqual([])
  const [key = ''] = server.keys
  return [key.split('/').at(-1) ?? '', server.objects.get(key)?.body as Buffer]
}

/**
 * The expected values of the first record in both formats. Each test adds `names`, which the formats represent
 * differently.
 */
const FIRST = {
  small: -128,
  short: 32_767,
  id: 'int 9223372036854775807',
  ratio: 0.1,
  single: 1.5,
  paid: true,
  note: 'Grüße, 世界 🎉',
  raw: 'bytes 00ff0a',
  price: 'decimal -12345678901234567890.05',
  day: '1969-12-31',
  clock: '01:02:03.004000',
  at: '2024-02-29T12:34:56.789000+00:00',
  place: { city: 'Rome', number: 7 },
  tags: ['a', null, ''],
  places: [
    { city: null, number: 1 },
    { city: 'Oslo', number: 2 },
  ],
  counts: { x: 'int 9007199254740993' },
}
const { names: _, ...SAME } = SAMPLE_VALUES[1] as (typeof SAMPLE_VALUES)[number]
const SECOND = { ...SAME, day: '2024-10-04', clock: '00:00:00' }
describe.skipIf(!HAS_PYTHON)('files of the sink', () => {
  it.each(['none', 'snappy', 'gzip', 'brotli', 'zstd'])('are Parquet for pyarrow and duckdb: %s', async (codec) => {
    const seen = await judge(...(await written('Parquet', { 'parquet.codec': codec })))
    const names = { 1: 'one', 2: null }
    const rows = [
      { ...FIRST, names },
      { ...SECOND, names: {} },
    ]
    expect(seen).toMatchObject({ pyarrow: rows, duckdb: rows })
    expect(seen['types']).toMatchObject({ id: 'int64', price: 'decimal128(38, 2)', at: 'timestamp[ms, tz=UTC]' })
  })

  it.each(['null', 'deflate', 'snappy'])('are Avro for fastavro: %s', async (codec) => {
    const seen = await judge(...(await written('Avro', { 'avro.codec': codec })))
    const names = [
      { key: 1, value: 'one' },
      { key: 2, value: null },
    ]
    expect(seen['fastavro']).toMatchObject([
      { ...FIRST, names },
      { ...SECOND, names: [] },
    ])
  })
})
