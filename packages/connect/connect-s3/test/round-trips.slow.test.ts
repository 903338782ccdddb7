import {
  COPIED_FROM,
  type Data,
  encodeValue,
  type Properties,
  type RecordToPut,
  runSink,
  runSource,
  type Schema,
  type SourceRecord,
  STRING,
} from '@millrace/connect'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { S3Server } from '../../../core/s3/test/s3-server.ts'
import { startTestRegistry } from '../../connect/test/converters/test-registry.ts'
import { CONVERTERS, roundTrip } from '../../connect/test/round-trips/converters.ts'
import { comparable, RandomData, sample, seeds } from '../../connect/test/round-trips/random-data.ts'
import { ask, configure, startCluster, startTestWorker } from '../../connect/test/workers.ts'
import { s3Sink, s3Source } from '../src/index.ts'

const FORMATS = ['AvroFormat', 'ParquetFormat', 'JsonFormat']
const BACKUP = { 'store.kafka.keys': 'true', 'store.kafka.headers': 'true' }

let registry: Awaited<ReturnType<typeof startTestRegistry>>
beforeAll(async () => {
  registry = await startTestRegistry()
})
afterAll(() => registry.close())

async function backUpAndRestore(
  records: readonly RecordToPut[],
  settings: Properties,
): Promise<readonly SourceRecord[]> {
  await using server = await S3Server.start()
  await using sink = await runSink(s3Sink, { ...server.config, 'flush.size': '1000', ...settings })
  await sink.put(records)
  await sink.close()
  expect(sink.rejected.map(({ error }) => error.message).slice(0, 1)).toEqual([])
  await using source = await runSource(s3Source, server.config)
  return await source.take(records.length)
}

/** JSON files have no schemas, so a value comes back as its JSON. */
function asJson({ schema, value }: Data): unknown {
  return JSON.parse(
    encodeValue(schema, value, { numericDecimals: false, nullIsDefault: false }),
    (_, part: unknown, context?: { readonly source?: string }) =>
      typeof part === 'number' && !Number.isSafeInteger(part) && /^-?\d+$/.test(context?.source ?? '')
        ? context?.source
        : part,
  )
}

it.each(seeds(3).flatMap((seed) => FORMATS.map((format) => [format, seed] as const)))(
  'restores what every converter has read from %s: seed %i',
  async (format, seed) => {
    const random = new RandomData(seed)
    const [row, key] = [random.struct(), random.pick([random.primitive(), random.struct(1)])]
    const values = Array.from({ length: 5 }, () => sample(row))
    const records = []
    for (const converter of CONVERTERS)
      for (const value of await roundTrip(converter, values, registry.url))
        records.push({ topic: 'orders', key: sample(key), value })
    const restored = await backUpAndRestore(records, {
      'store.kafka.keys': 'true',
      'format.class': format,
      'keys.format.class': format,
    })
    const form = format === 'JsonFormat' ? asJson : comparable
    for (const [at, record] of restored.entries())
      expect([record.key!, record.value].map(form)).toEqual([records[at]!.key, records[at]!.value].map(form))
    if (format === 'JsonFormat') return
    await roundTrip(random.pick(CONVERTERS), [restored[0]!.value], registry.url)
  },
)

const struct = (...fields: NonNullable<Schema['fields']>): Schema => ({ type: 'struct', fields })

it('keeps a dotted name apart from a nested field in Parquet', async () => {
  const row = struct({ name: 'a', schema: struct({ name: 'b', schema: STRING }) }, { name: 'a.b', schema: STRING })
  const value = {
    schema: struct({ name: 'row', schema: row }),
    value: { row: { a: { b: 'nested' }, 'a.b': 'dotted' } },
  }
  const [restored] = await backUpAndRestore([{ topic: 'orders', value }], { 'format.class': 'ParquetFormat' })
  expect(restored?.value.value).toEqual(value.value)
})

const hex = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString('hex')
const BYTES = { encode: (bytes: Uint8Array) => bytes, decode: (bytes: Uint8Array) => bytes }
const [SEED = 1] = seeds(1)

it(`restores the keys, values and headers of a topic byte for byte: seed ${SEED}`, async () => {
  const cluster = await startCluster()
  onTestFinished(() => cluster.close())
  const properties = { 'key.converter': 'ByteArrayConverter', 'value.converter': 'ByteArrayConverter' }
  await using worker = await startTestWorker(cluster, { connectors: [s3Sink, s3Source], properties })
  await using producer = cluster.client.producer()
  const random = new RandomData(SEED)
  const header = () => ({ key: random.pick(['', 'h', 'ü']), value: random.draw(0, 5) === 0 ? null : random.bytes() })
  for (const topic of FORMATS) {
    await using server = await S3Server.start()
    const records = seeds(60).map(() => ({
      topic,
      key: random.bytes(),
      value: random.bytes(),
      headers: random.list(header),
    }))
    await cluster.client.admin.createTopic({ name: topic, partitions: 1 })
    await producer.sendAll(records)
    await configure(worker, `backup-${topic}`, {
      ...server.config,
      ...BACKUP,
      'connector.class': 's3-sink',
      topics: topic,
      'format.class': 'AvroFormat',
      'headers.format.class': topic,
      'header.converter': random.pick(['SimpleHeaderConverter', 'StringConverter', 'ByteArrayConverter']),
      'flush.size': String(records.length),
    })
    await expect.poll(() => server.keys).toHaveLength(3)
    await configure(worker, `restore-${topic}`, { ...server.config, 'connector.class': 's3-source' })
    const all = (await cluster.records(topic, { count: 2 * records.length, key: BYTES, value: BYTES })).map(
      ({ key, value, headers }) => [
        hex(key),
        hex(value),
        headers.filter((one) => one.key !== COPIED_FROM).map((one) => [one.key, hex(one.value)]),
      ],
    )
    expect(all.slice(records.length)).toEqual(all.slice(0, records.length))
    for (const name of ['backup', 'restore']) await ask(worker, 'DELETE', `/connectors/${name}-${topic}`)
  }
})
