import {
  COPIED_FROM,
  type Data,
  encodeValue,
  NOTHING,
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

/** Returns the value expected after a round trip through a JSON file, which has no schema. */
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

it.each(seeds(2).flatMap((seed) => ['AvroFormat', 'JsonFormat'].map((format) => [format, seed] as const)))(
  'restores tombstones and records without a key in their order from %s: seed %i',
  async (format, seed) => {
    const random = new RandomData(seed)
    const rows = [random.struct(), random.struct()]
    const value = (): Data =>
      random.pick([...rows.map((row) => sample(row)), NOTHING, { ...sample(rows[0]!), value: null }])
    const records = Array.from({ length: 40 }, (_, at) => ({
      topic: 'orders',
      key: random.draw(0, 5) === 0 ? NOTHING : { schema: STRING, value: `k${at}` },
      value: at === 0 ? NOTHING : value(),
    }))
    const restored = await backUpAndRestore(records, {
      ...BACKUP,
      'format.class': format,
      'behavior.on.null.values': 'keep',
    })
    const form = (data: Data): unknown =>
      data.value === null ? null : (format === 'JsonFormat' ? asJson : comparable)(data)
    expect(restored.map((record) => [record.key!, record.value].map(form))).toEqual(
      records.map((record) => [record.key, record.value].map(form)),
    )
    expect(restored.filter((record) => record.value.schema?.optional === true)).toEqual([])
  },
)

it('does not restore the keys and headers of a recreated topic as records', async () => {
  await using server = await S3Server.start()
  const config = { ...server.config, ...BACKUP, 'format.class': 'AvroFormat', 'flush.size': '1000' }
  for (const id of ['old', 'new']) {
    await using sink = await runSink(s3Sink, config, { topics: { orders: { id, partitions: 1 } } })
    await sink.put([
      { topic: 'orders', key: { schema: STRING, value: `key-${id}` }, value: { schema: STRING, value: id } },
    ])
    await sink.close()
  }
  server.put('topics/zones/partition=0/zones+0+0000000000.json', Buffer.from('"last"\n'))
  await using source = await runSource(s3Source, server.config)
  const records = await source.take(3)
  expect(records.map(({ key, value }) => [key?.value, value.value])).toEqual([
    ['key-old', 'old'],
    ['key-new', 'new'],
    [undefined, 'last'],
  ])
})

it('warns of tombstones that it cannot restore', async () => {
  await using server = await S3Server.start()
  server.put('topics/orders/partition=0/orders+0+0000000000.json', Buffer.from('1\n'))
  server.put('topics/orders/tombstone/orders+0+0000000001.keys.json', Buffer.from('"a"\n'))
  const events: string[] = []
  await using source = await runSource(s3Source, server.config, { log: (_, event) => void events.push(event) })
  await source.take(1)
  expect(events).toContainEqual(expect.stringContaining('deleted keys reappear'))
})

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
      key: random.draw(0, 5) === 0 ? null : random.bytes(),
      value: random.draw(0, 3) === 0 ? null : random.bytes(),
      headers: random.list(header),
    }))
    await cluster.client.admin.createTopic({ name: topic, partitions: 1 })
    await producer.sendAll(records)
    await configure(worker, `backup-${topic}`, {
      ...server.config,
      ...BACKUP,
      'connector.class': 's3-sink',
      topics: topic,
      'behavior.on.null.values': 'keep',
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
        headers.filter((header) => header.key !== COPIED_FROM).map((header) => [header.key, hex(header.value)]),
      ],
    )
    expect(all.slice(records.length)).toEqual(all.slice(0, records.length))
    for (const name of ['backup', 'restore']) await ask(worker, 'DELETE', `/connectors/${name}-${topic}`)
  }
})
