// How fast the sink writes each format to a server on this machine, and with how much memory: node packages/connect/connect-s3/bench/sink.ts [FORMAT]
import { CreateBucketCommand, S3Client } from '@aws-sdk/client-s3'
import { type Data, runSink, type Schema } from '@millrace/connect'
import { startServer } from '@millrace/test-servers'
import { s3Sink } from '../src/index.ts'

const MB = 1 << 20
const BATCH = 2_000
const TOTAL_BYTES = 200 * MB
const FORMATS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  json: { 'format.class': 'JsonFormat' },
  'json.gz': { 'format.class': 'JsonFormat', 's3.compression.type': 'gzip' },
  avro: { 'format.class': 'AvroFormat' },
  parquet: { 'format.class': 'ParquetFormat' },
}

const SCHEMA: Schema = {
  type: 'struct',
  name: 'shop.Order',
  fields: [
    { name: 'id', schema: { type: 'int64' } },
    { name: 'customer', schema: { type: 'string' } },
    { name: 'amount', schema: { type: 'float64' } },
    { name: 'paid', schema: { type: 'boolean' } },
    { name: 'note', schema: { type: 'string', optional: true } },
  ],
}

function order(id: number): Data {
  const note = id % 3 === 0 ? null : `order ${id} of the customer, to be delivered ${'soon '.repeat(id % 20)}`
  return { schema: SCHEMA, value: { id, customer: `customer-${id % 5_000}`, amount: id / 7, paid: id % 2 === 0, note } }
}

await using server = await startServer('s3')
const { ENDPOINT = '', REGION = '', ACCESS_KEY = '', SECRET_KEY = '' } = server.settings
const credentials = { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY }
const client = new S3Client({ endpoint: ENDPOINT, region: REGION, forcePathStyle: true, credentials })

for (const [name, format] of Object.entries(FORMATS)) {
  if (process.argv[2] !== undefined && process.argv[2] !== name) continue
  const bucket = `bench-${name.replace('.', '-')}`
  await client.send(new CreateBucketCommand({ Bucket: bucket }))
  const run = await runSink(
    s3Sink,
    {
      's3.bucket.name': bucket,
      's3.region': REGION,
      'store.url': ENDPOINT,
      'aws.access.key.id': ACCESS_KEY,
      'aws.secret.access.key': SECRET_KEY,
      'flush.size': '500000',
      ...format,
    },
    { bufferBytes: 64 * MB },
  )
  const bytesOfRecord = JSON.stringify(Array.from({ length: 60 }, (_, id) => order(id).value)).length / 60
  const count = Math.round(TOTAL_BYTES / bytesOfRecord / BATCH) * BATCH
  let most = 0
  let busyMs = 0
  for (let from = 0; from < count; from += BATCH) {
    const batch = Array.from({ length: BATCH }, (_, at) => ({ topic: 'orders', value: order(from + at) }))
    const begunMs = performance.now()
    await run.put(batch)
    await run.flush()
    busyMs += performance.now() - begunMs
    most = Math.max(most, process.memoryUsage.rss())
  }
  const begunMs = performance.now()
  await run.close()
  busyMs += performance.now() - begunMs
  await run.stop()
  const perSecond = ((count * bytesOfRecord) / MB / busyMs) * 1000
  process.stdout.write(
    `${name.padEnd(8)} ${perSecond.toFixed(0).padStart(4)} MB/s of JSON, ${((count / busyMs) * 1000).toFixed(0)} records/s, at most ${(most / MB).toFixed(0)} MB of memory\n`,
  )
}
client.destroy()
