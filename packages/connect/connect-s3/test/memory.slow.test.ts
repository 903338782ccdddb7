import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { runSink, type Schema, STRING } from '@millrace/connect'
import { expect, it } from 'vitest'
import { S3Server } from '../../../core/s3/test/s3-server.ts'
import { s3Sink } from '../src/index.ts'

const LIMIT = 4 << 20

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

function usedBytes(): number {
  // The second collection waits until the first has freed its buffers.
  collect()
  collect()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

const NAMES = Array.from({ length: 20 }, (_, at) => `f${at}`)
const SCHEMA: Schema = { type: 'struct', name: 'Order', fields: NAMES.map((name) => ({ name, schema: STRING })) }

it.each([
  ['JsonFormat', 'none', 50, 100],
  ['JsonFormat', 'gzip', 50, 100],
  ['JsonFormat', 'none', 100, 1_000_000],
  ['AvroFormat', 'none', 50, 100],
  ['ParquetFormat', 'none', 50, 100],
])('stays near its memory limit: %s, compression %s, %i directories, flush.size=%i', async (...row) => {
  const [format, compression, directories, flushSize] = row
  await using server = await S3Server.start()
  const config = {
    ...server.config,
    'format.class': format,
    's3.compression.type': compression,
    'flush.size': String(flushSize),
    'partitioner.class': 'FieldPartitioner',
    'partition.field.name': 'f0',
  }
  const run = await runSink(s3Sink, config, { bufferBytes: LIMIT })
  const batch = Array.from({ length: directories }, (_, at) => ({
    topic: 'orders',
    value: { schema: SCHEMA, value: Object.fromEntries(NAMES.map((name) => [name, String(at)])) },
  }))
  // No offset is committed, so all objects but the first ones wait for their upload.
  const before = usedBytes()
  const putting = (async () => {
    for (;;) await run.put(batch)
  })().catch(() => undefined)
  await expect.poll(() => run.reports.statuses[0], { timeout: 60_000 }).toMatch(/memory is full/)
  const uploaded = server.keys.reduce((sum, key) => sum + server.text(key).length, 0)
  const grown = usedBytes() - before - uploaded
  await run.stop()
  await putting
  expect(grown / LIMIT).toBeLessThan(3)
})
