import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { S3Client } from '@aws-sdk/client-s3'
import {
  type Data,
  DATE,
  type Field,
  type Properties,
  runSink,
  type Schema,
  STRING,
  TIMESTAMP,
} from '@millrace/connect'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { drawOf } from '../../connect/test/draw.ts'
import { batchSeeds, putInRandomBatches } from '../../connect/test/random-batches.ts'
import { jsonFormat } from '../src/formats/text-files.ts'
import { s3Sink } from '../src/index.ts'
import { ObjectWriter } from '../src/sink/object-writer.ts'
import { Uploads } from '../src/sink/uploads.ts'
import { S3Server } from '../../../core/s3/test/s3-server.ts'

const BYTES: Schema = { type: 'bytes' }

let server: S3Server
beforeEach(async () => {
  server = await S3Server.start()
})
afterEach(async () => {
  await server[Symbol.asyncDispose]()
})

const config = (more: Readonly<Record<string, string>> = {}): Readonly<Record<string, string>> => ({
  ...server.config,
  'format.class': 'io.confluent.connect.s3.format.json.JsonFormat',
  'flush.size': '3',
  ...more,
})

const records = (count: number, more: object = {}) =>
  Array.from({ length: count }, (_, at) => ({ topic: 'orders', value: { schema: null, value: { id: at } }, ...more }))

describe('the S3 sink', () => {
  it('stores a line for each record in objects that are named like those of the Java connector', async () => {
    await using run = await runSink(s3Sink, config())
    await run.put(records(7))
    await expect.poll(() => run.flush()).toEqual([{ topic: 'orders', partition: 0, offset: 3 }])
    await expect.poll(() => run.flush()).toEqual([{ topic: 'orders', partition: 0, offset: 6 }])
    expect(server.keys).toEqual([
      'topics/orders/partition=0/orders+0+0000000000.json',
      'topics/orders/partition=0/orders+0+0000000003.json',
    ])
    expect(server.text(server.keys[1] as string)).toBe('{"id":3}\n{"id":4}\n{"id":5}\n')
  })

  it("publishes the next object only after the previous one's offset is committed", async () => {
    const run = await runSink(s3Sink, config())
    await run.put(records(6))
    await expect.poll(() => server.keys.length).toBe(1)
    await run.stop()
    expect(server.keys).toEqual(['topics/orders/partition=0/orders+0+0000000000.json'])
  })

  it.each(batchSeeds(6))('stores each record once for any batches, rejections and restarts (seed %i)', async (seed) => {
    const draw = drawOf(seed)
    const all = Array.from({ length: 40 }, (_, id) => ({
      topic: 'orders',
      partition: draw(0, 1),
      value: { schema: null, value: draw(1, 6) === 1 ? null : { id } },
    }))
    const properties = config({ 'flush.size': String(draw(1, 9)) })
    await putInRandomBatches(all, draw, () => runSink(s3Sink, properties))
    const valid = all
      .filter(({ value }) => value.value !== null)
      .toSorted((one, other) => one.partition - other.partition)
    expect(
      server.keys
        .toSorted()
        .map((key) => server.text(key))
        .join(''),
    ).toBe(valid.map(({ value }) => `${JSON.stringify(value.value)}\n`).join(''))
  })

  it('compresses objects', async () => {
    await using run = await runSink(s3Sink, config({ 's3.compression.type': 'gzip' }))
    await run.put(records(3))
    const key = 'topics/orders/partition=0/orders+0+0000000000.json.gz'
    await expect.poll(() => server.keys).toEqual([key])
    expect(gunzipSync(server.objects.get(key)?.body as Buffer).toString()).toBe('{"id":0}\n{"id":1}\n{"id":2}\n')
  })

  it('stores bytes as they are, with a separator', async () => {
    await using run = await runSink(s3Sink, config({ 'format.class': 'ByteArrayFormat', 'flush.size': '2' }))
    const bytes = (value: string) => ({ topic: 'orders', value: { schema: BYTES, value: Buffer.from(value) } })
    await run.put([bytes('a'), bytes('b')])
    await expect.poll(() => server.keys).toEqual(['topics/orders/partition=0/orders+0+0000000000.bin'])
    expect(server.text(server.keys[0] as string)).toBe('a\nb\n')
  })

  it.each([
    [{ 'partitioner.class': 'FieldPartitioner', 'partition.field.name': 'shop.city,paid' }, 'shop.city=Rome/paid=true'],
    [
      {
        'partitioner.class': 'FieldPartitioner',
        'partition.field.name': 'paid',
        'partition.field.format.path': 'false',
      },
      'true',
    ],
    [{ 'partitioner.class': 'DailyPartitioner', 'timestamp.extractor': 'Record' }, 'year=2024/month=03/day=31'],
    [
      {
        'partitioner.class': 'io.confluent.connect.storage.partitioner.HourlyPartitioner',
        'timestamp.extractor': 'Record',
        timezone: 'Europe/Rome',
      },
      'year=2024/month=03/day=31/hour=03',
    ],
    [
      {
        'partitioner.class': 'TimeBasedPartitioner',
        'timestamp.extractor': 'RecordField',
        'timestamp.field': 'at',
        'path.format': "YY-MMM-dd'T'HH.mm",
        'partition.duration.ms': '600000',
        locale: 'it_IT',
      },
      '23-dic-24T18.20',
    ],
  ])('chooses the folder by %j', async (settings, directory) => {
    await using run = await runSink(s3Sink, config({ ...settings, 'flush.size': '1' }))
    const value = { shop: { city: 'Rome' }, paid: true, at: '2023-12-24T18:29:59Z' }
    // This timestamp is half an hour after the clocks in Rome jumped from 2:00 to 3:00.
    await run.put([{ topic: 'orders', timestamp: Date.UTC(2024, 2, 31, 1, 30), value: { schema: null, value } }])
    await expect.poll(() => server.keys).toEqual([`topics/orders/${directory}/orders+0+0000000000.json`])
  })

  it.each([
    ['day', { type: 'int32', name: DATE, version: 1 }, Date.UTC(2024, 4, 17) / 86_400_000],
    ['day', { type: 'int32', name: 'io.debezium.time.Date', version: 1 }, Date.UTC(2024, 4, 17) / 86_400_000],
    ['at', { type: 'int64', name: 'io.debezium.time.MicroTimestamp', version: 1 }, Date.UTC(2024, 4, 17, 5) * 1_000],
    ['at', { type: 'int64', name: TIMESTAMP, version: 1 }, Date.UTC(2024, 4, 17, 5)],
    ['at', STRING, '2024-05-17T00:00:00'],
    ['at', STRING, '2024-05-17 23:59:59.999'],
    ['at', STRING, '2024-05-18T01:00:00+02:00'],
  ] as const)('finds the time of a record in its field %s, which is %j', async (name, schema, value) => {
    const time = { 'timestamp.extractor': 'RecordField', 'partitioner.class': 'DailyPartitioner', 'flush.size': '1' }
    const order: Schema = { type: 'struct', fields: [{ name, schema }] }
    const event: Schema = { type: 'struct', fields: [{ name: 'after', schema: order }] }
    await using plain = await runSink(s3Sink, config({ ...time, 'timestamp.field': name }))
    await plain.put([{ topic: 'orders', value: { schema: order, value: { [name]: value } } }])
    await using nested = await runSink(s3Sink, config({ ...time, 'timestamp.field': `after.${name}` }))
    await nested.put([{ topic: 'events', value: { schema: event, value: { after: { [name]: value } } } }])
    const directories = (): readonly string[] => server.keys.map((key) => key.split('/').slice(1, -1).join('/'))
    await expect.poll(directories).toEqual(['events/year=2024/month=05/day=17', 'orders/year=2024/month=05/day=17'])
  })

  it("rotates an hour's objects at the first record of the next hour, but not for late records", async () => {
    const own = { 'partitioner.class': 'HourlyPartitioner', 'timestamp.extractor': 'Record' }
    const hours = { ...own, 'rotate.interval.ms': '3600000', 'flush.size': '1000' }
    await using run = await runSink(s3Sink, config(hours))
    const at = (minutes: number) => ({
      topic: 'orders',
      timestamp: minutes * 60_000,
      value: { schema: null, value: {} },
    })
    await run.put([at(50), at(59), at(61), at(58), at(62), at(57), at(63)])
    await expect.poll(() => run.flush()).toMatchObject([{ offset: 2 }])
    await run.close()
    const names = ['hour=00/orders+0+0000000000', 'hour=00/orders+0+0000000003', 'hour=01/orders+0+0000000002']
    expect(server.keys).toEqual(names.map((name) => `topics/orders/year=1970/month=01/day=01/${name}.json`))
    expect(server.keys.map((key) => server.text(key).trim().split('\n').length)).toEqual([2, 2, 3])
  })

  it.each([
    ['NONE', ['{"a":1}\n{"a":4}', '{"a":2,"b":3}']],
    ['BACKWARD', ['{"a":1}', '{"a":2,"b":3}\n{"a":4,"b":null}']],
    ['FORWARD', ['{"a":1}\n{"a":2}\n{"a":4}']],
  ])('writes the versions of a schema by schema.compatibility=%s', async (compatibility, expected) => {
    await using run = await runSink(s3Sink, config({ 'schema.compatibility': compatibility }))
    const a = { name: 'a', schema: { type: 'int32' } } as const
    const b = { name: 'b', schema: { type: 'int32', optional: true } } as const
    const version = (number: number, fields: readonly Field[], value: object) => ({
      topic: 'orders',
      value: { schema: { type: 'struct', version: number, fields } as const, value },
    })
    await run.put([version(1, [a], { a: 1 }), version(2, [a, b], { a: 2, b: 3 }), version(1, [a], { a: 4 })])
    await expect.poll(() => run.flush()).toMatchObject([{ offset: 3 }])
    expect(server.keys.map((key) => server.text(key).trim())).toEqual(expected)
  })

  it.each([
    [
      'have the same version, as change events before and after a new column',
      'BACKWARD',
      { name: 'Order', version: 2 },
    ],
    ['have the same version, as change events before and after a new column', 'FORWARD', { name: 'Order', version: 2 }],
    ['are of different kinds of records', 'BACKWARD', { name: 'Refund', version: 1 }],
  ])('loses no field when schemas %s: %s', async (_, compatibility, other) => {
    await using run = await runSink(s3Sink, config({ 'schema.compatibility': compatibility, 'flush.size': '2' }))
    const record = (about: object, value: object) => {
      const fields = Object.keys(value).map((name) => ({ name, schema: { type: 'int32' } as const }))
      return { topic: 'orders', value: { schema: { type: 'struct', ...about, fields } as const, value } }
    }
    await run.put([record({ name: 'Order', version: 2 }, { a: 1 }), record(other, { a: 2, b: 3 })])
    await expect.poll(() => run.flush()).toMatchObject([{ offset: 2 }])
    expect(server.keys.map((key) => server.text(key))).toEqual(['{"a":1}\n', '{"a":2,"b":3}\n'])
  })

  it('does not write microseconds into a field that has milliseconds in another version', async () => {
    await using run = await runSink(s3Sink, config({ 'schema.compatibility': 'FORWARD' }))
    const record = (version: number, name: string, at: number) => {
      const schema: Schema = { type: 'struct', version, fields: [{ name: 'at', schema: { type: 'int64', name } }] }
      return { topic: 'orders', value: { schema, value: { at } } }
    }
    await run.put([record(1, 'io.debezium.time.Timestamp', 1), record(2, 'io.debezium.time.MicroTimestamp', 1000)])
    expect(run.rejected.map(({ error }) => error.message)).toEqual([expect.stringContaining('MicroTimestamp')])
  })

  it('rejects records that cannot be stored, and continues', async () => {
    await using run = await runSink(s3Sink, config({ 'format.class': 'ParquetFormat' }))
    const schema = { type: 'struct', fields: [{ name: 'a', schema: { type: 'int8' } }] } as const
    const put = (value: Data) => run.put([{ topic: 'orders', value }])
    await put({ schema, value: { a: 1 } })
    await put({ schema, value: { a: 300 } })
    await put({ schema: null, value: { a: 1 } })
    await put({ schema: null, value: null })
    await put({ schema, value: { a: 2 } })
    expect(run.rejected.map(({ error }) => error.message)).toEqual([
      expect.stringMatching(/^field "a": 300 \(number\) does not fit the type int8/),
      expect.stringMatching(/^ParquetFormat needs records that are structs with a schema/),
      expect.stringMatching(/^The record has no value. Set behavior.on.null.values=ignore/),
    ])
    expect(await run.close()).toEqual([{ topic: 'orders', partition: 0, offset: 5 }])
    expect(server.keys).toHaveLength(1)
  })

  it('commits the offsets of records that are left out', async () => {
    await using run = await runSink(s3Sink, config({ 'behavior.on.null.values': 'ignore' }))
    await run.put([{ topic: 'orders', value: { schema: null, value: null } }])
    expect(await run.flush()).toEqual([{ topic: 'orders', partition: 0, offset: 1 }])
  })

  it('stores keys and headers in objects of their own, which appear before that of the values', async () => {
    const json = { 'keys.format.class': 'JsonFormat', 'headers.format.class': 'JsonFormat' }
    await using run = await runSink(
      s3Sink,
      config({ 'store.kafka.keys': 'true', 'store.kafka.headers': 'true', ...json }),
    )
    const seen: string[] = []
    server.intercept = (method, url) => {
      if (method === 'PUT') seen.push(url.pathname.split('.').slice(1).join('.'))
      return null
    }
    const ofText = (value: string) => ({ schema: STRING, value })
    await run.put([
      { topic: 'orders', value: ofText('a'), key: ofText('k'), headers: [{ key: 'h', ...ofText('1') }] },
      { topic: 'orders', value: ofText('b') },
      { topic: 'orders', value: ofText('c'), headers: [{ key: 'n', schema: { type: 'int32' }, value: 5 }] },
    ])
    await expect.poll(() => run.flush()).toEqual([{ topic: 'orders', partition: 0, offset: 3 }])
    const name = 'topics/orders/partition=0/orders+0+0000000000'
    expect(server.text(`${name}.json`)).toBe('"a"\n"b"\n"c"\n')
    expect(server.text(`${name}.keys.json`)).toBe('"k"\nnull\nnull\n')
    expect(server.text(`${name}.headers.json`)).toBe('[{"key":"h","value":"1"}]\n[]\n[{"key":"n","value":"5"}]\n')
    expect(seen.at(-1)).toBe('json')
  })

  it('stores the keys of records without a value in a directory of their own', async () => {
    const own = { 'behavior.on.null.values': 'write', 'store.kafka.keys': 'true', 'keys.format.class': 'JsonFormat' }
    const time = { 'timestamp.extractor': 'RecordField', 'timestamp.field': 'at', 'rotate.interval.ms': '3600000' }
    await using run = await runSink(s3Sink, config({ ...own, ...time }))
    const put = (key: string, value: object | null) =>
      run.put([
        { topic: 'orders', key: { schema: STRING, value: key }, value: { schema: null, value }, timestamp: 1_000 },
      ])
    await put('a', { at: 1_000 })
    await put('b', null)
    await put('c', null)
    await expect.poll(() => run.flush()).toEqual([{ topic: 'orders', partition: 0, offset: 3 }])
    expect(server.keys).toEqual([
      'topics/orders/partition=0/orders+0+0000000000.json',
      'topics/orders/partition=0/orders+0+0000000000.keys.json',
      'topics/orders/tombstone/orders+0+0000000001.keys.json',
    ])
    expect(server.text(server.keys[2] as string)).toBe('"b"\n"c"\n')
  })

  it('keeps the lines of values and keys together when one of them does not fit', async () => {
    const own = { 'format.class': 'JsonFormat', 'store.kafka.keys': 'true' }
    await using run = await runSink(s3Sink, config(own))
    const put = (key: unknown, id: number) =>
      run.put([{ topic: 'orders', key: { schema: STRING, value: key }, value: { schema: null, value: id } }])
    await put('a', 1)
    await put({}, 2)
    await put(null, 3)
    await put('d', 4)
    await run.close()
    expect(run.rejected.map(({ record }) => record.offset)).toEqual([1, 2])
    expect(run.rejected[1]?.error.message).toMatch(/^The record has no key. Set keys.format.class=JsonFormat/)
    expect(server.text('topics/orders/partition=0/orders+0+0000000000.json')).toBe('1\n4\n')
  })

  it('does not abort the uploads of a partition that another task now owns', async () => {
    const own = config({ 'flush.size': '1000', 's3.part.size': String(5 << 20), 's3.part.retries': '0' })
    const record = (partition: number, text: string) => ({
      topic: 'orders',
      partition,
      value: { schema: null, value: text },
    })
    let isAway = true
    server.intercept = () => (isAway ? 503 : null)
    // S3 is down while the first task owns both partitions. Partition 0 then moves to another task, which writes a
    // large object.
    await using first = await runSink(s3Sink, own)
    const waiting = first.put([record(0, 'a'), record(1, 'b')])
    await expect.poll(() => first.reports.statuses.at(-1)).toMatch(/^waiting/)
    await first.close([{ topic: 'orders', partition: 0 }])
    isAway = false
    await using second = await runSink(s3Sink, own)
    await second.put([record(0, 'x'.repeat(6 << 20))])
    await expect.poll(() => [...server.uploads.values()][0]?.parts.size).toBe(1)
    await waiting
    expect(await second.close()).toEqual([{ topic: 'orders', partition: 0, offset: 1 }])
  })

  it.each<Properties>([{ 'format.class': 'ByteArrayFormat' }, { 's3.compression.type': 'gzip' }])(
    'does not abort the uploads of another sink that stores the topic with %j',
    async (other) => {
      const own = config({ 'flush.size': '1000', 's3.part.size': String(5 << 20) })
      await using first = await runSink(s3Sink, own)
      await first.put([{ topic: 'orders', value: { schema: null, value: 'x'.repeat(6 << 20) } }])
      await expect.poll(() => [...server.uploads.values()][0]?.parts.size).toBe(1)
      await using second = await runSink(s3Sink, { ...own, ...other })
      await second.put([{ topic: 'orders', value: { schema: null, value: 'x' } }])
      expect(await first.close()).toEqual([{ topic: 'orders', partition: 0, offset: 1 }])
    },
  )

  it('sends all parts of an object but the last one with the same size, also when memory is short', async () => {
    const own = config({ 'flush.size': '1000' })
    await using run = await runSink(s3Sink, own, { bufferBytes: 12 << 20 })
    const ids = Array.from({ length: 90 }, (_, id) => id)
    // Use two partitions, so that the sink has a different amount of data to upload each time it runs short of memory.
    const record = (id: number) => {
      const value = { id, text: 'x'.repeat(200_000 + ((id * 7919) % 400_000)) }
      return { topic: 'orders', partition: id % 3 === 0 ? 1 : 0, value: { schema: null, value } }
    }
    for (const id of ids) {
      await run.put([record(id)])
      await run.flush()
    }
    const sizes = Array.from(server.uploads.values(), ({ parts }) => Array.from(parts.values(), ({ length }) => length))
    expect(sizes.length).toBeGreaterThan(0)
    expect(await run.close()).toMatchObject([{ offset: 30 }, { offset: 60 }])
    const stored = server.keys.flatMap((key) => server.text(key).trim().split('\n'))
    expect(stored.map((line) => (JSON.parse(line) as { readonly id: number }).id).toSorted((a, b) => a - b)).toEqual(
      ids,
    )
  })

  it('declares the part checksum algorithm when an upload starts, if the service supports checksums', async () => {
    const { 'store.url': endpoint = '' } = server.config
    const credentials = { accessKeyId: 'test', secretAccessKey: 'testtest' }
    for (const requestChecksumCalculation of ['WHEN_SUPPORTED', 'WHEN_REQUIRED'] as const) {
      const options = { endpoint, region: 'us-east-1', forcePathStyle: true, credentials, requestChecksumCalculation }
      const client = new S3Client(options)
      const nothing = (): void => undefined
      const uploads = new Uploads({ client, failed: nothing, recovered: nothing, certainty: async () => undefined })
      const { signal } = new AbortController()
      const writer = new ObjectWriter({
        key: requestChecksumCalculation,
        encoder: jsonFormat({ gzipLevel: null, numericDecimals: false }).encoder(null),
        uploads,
        signals: { retries: signal, requests: signal },
        settings: { bucket: 'test', partBytes: 5 << 20, tagsObjects: false, creation: {} },
        topicId: '',
        restores: '0 0',
        isBesideOthers: () => false,
      })
      writer.prepare({ schema: null, value: 'x'.repeat(6 << 20) })(0)
      await expect.poll(() => server.uploads.size).toBe(1)
      const [upload] = server.uploads.values()
      expect(upload?.checksum).toBe(requestChecksumCalculation === 'WHEN_SUPPORTED' ? 'CRC32' : undefined)
      await writer.finish(null)
      expect(server.text(requestChecksumCalculation)).toHaveLength((6 << 20) + 3)
      client.destroy()
    }
  })

  /** Stores one record with a freshly started task. */
  async function storeAnew(id: string, offset: number, text: string, more: Readonly<Record<string, string>> = {}) {
    const own = config({ 'flush.size': '1', ...more })
    await using run = await runSink(s3Sink, own, { topics: { orders: { id, partitions: 1 } } })
    await run.put([{ topic: 'orders', offset, timestamp: offset, value: { schema: null, value: text } }])
  }

  it.each([
    ['DefaultPartitioner', {}],
    ['HourlyPartitioner', { 'timestamp.extractor': 'Record' }],
  ])('keeps the objects of a topic that is created again, with the %s', async (name, more) => {
    const own = { 'partitioner.class': name, ...more }
    await storeAnew('first', 0, 'old 0', own)
    await storeAnew('first', 1, 'old 1', own)
    await storeAnew('second', 0, 'new 0', own)
    // Store the record again, as after a crash before its offset was committed.
    await storeAnew('second', 0, 'new 0', own)
    await storeAnew('second', 1, 'new 1', own)
    const stored = server.keys.map((key) => server.text(key).trim()).toSorted()
    expect(stored).toEqual(['"new 0"', '"new 1"', '"old 0"', '"old 1"'])
  })

  it('stores each record of an undeleted topic once, although another topic had its name meanwhile', async () => {
    await storeAnew('first', 0, 'old 0')
    // Simulate a record that is stored while its topic is being deleted, so its offset is never committed.
    await storeAnew('first', 1, 'old 1')
    await storeAnew('second', 0, 'new 0')
    await storeAnew('first', 1, 'old 1')
    expect(server.keys.map((key) => server.text(key).trim()).toSorted()).toEqual(['"new 0"', '"old 0"', '"old 1"'])
  })

  it('finds the objects of an earlier topic behind many of other partitions', async () => {
    const own = config({
      'flush.size': '1',
      'partitioner.class': 'HourlyPartitioner',
      'timestamp.extractor': 'Record',
    })
    const store = async (
      id: string,
      positions: readonly (readonly [partition: number, offset: number, hour: number])[],
    ) => {
      await using run = await runSink(s3Sink, own, { topics: { orders: { id, partitions: 2 } } })
      for (const [partition, offset, hour] of positions) {
        const value = { schema: null, value: `${id} ${partition}-${offset}` }
        await run.put([{ topic: 'orders', partition, offset, timestamp: hour * 3_600_000, value }])
        await expect.poll(() => run.flush()).toEqual([{ topic: 'orders', partition, offset: offset + 1 }])
      }
    }
    // Write three objects for partition 0. The test server lists two per page, so partition 1 is not on the first page.
    await store('first', [...[0, 1, 2].map((offset) => [0, offset, 0] as const), [1, 0, 0], [1, 1, 0]])
    await store('second', [
      [1, 0, 5],
      [1, 1, 0],
    ])
    const stored = server.keys.map((key) => server.text(key).trim()).filter((text) => text.includes(' 1-'))
    expect(stored.toSorted()).toEqual(['"first 1-0"', '"first 1-1"', '"second 1-0"', '"second 1-1"'])
  })

  it('resumes among objects without a topic ID, and keeps them when the topic is recreated', async () => {
    const directory = 'topics/orders/partition=0'
    server.put(`${directory}/orders+0+0000000000.json`, '"old 0"\n')
    server.put(`${directory}/orders+0+0000000001.json`, '"old 1"\n')
    // Offset 1 was not committed, so it is delivered again.
    await storeAnew('first', 1, 'old 1 and more')
    expect(server.keys.map((key) => server.text(key).trim())).toEqual(['"old 0"', '"old 1 and more"'])
    await storeAnew('second', 0, 'new 0')
    expect(server.keys.map((key) => server.text(key).trim()).toSorted()).toEqual([
      '"new 0"',
      '"old 0"',
      '"old 1 and more"',
    ])
  })

  it('needs the permission to check earlier objects, unless that check is turned off', async () => {
    server.intercept = (method, url) => (method === 'GET' && url.searchParams.has('list-type') ? 403 : null)
    await using refused = await runSink(s3Sink, config({}))
    await expect(refused.put(records(1))).rejects.toThrow('needs s3:ListBucket')
    await using run = await runSink(s3Sink, config({ 'flush.size': '1', 'topic.id.check': 'false' }))
    await run.put(records(1))
    await expect.poll(() => server.keys).toEqual(['topics/orders/partition=0/orders+0+0000000000.json'])
  })

  it.each([
    ['a/b', 'true', 'city=a%2Fb'],
    ['a%2Fb', 'true', 'city=a%252Fb'],
    ['..', 'false', '%2E%2E'],
    ['', 'false', '__HIVE_DEFAULT_PARTITION__'],
  ])('gives the field value "%s" one directory of its own', async (city, isNamed, directory) => {
    const partitioner = { 'partitioner.class': 'FieldPartitioner', 'partition.field.name': 'city' }
    const settings = { ...partitioner, 'partition.field.format.path': isNamed, 'flush.size': '1' }
    await using run = await runSink(s3Sink, config(settings))
    await run.put([{ topic: 'orders', value: { schema: null, value: { city } } }])
    await expect.poll(() => server.keys).toEqual([`topics/orders/${directory}/orders+0+0000000000.json`])
  })

  it('gives objects tags with their offsets', async () => {
    await using run = await runSink(s3Sink, config({ 'flush.size': '1', 's3.object.tagging': 'true' }))
    await run.put([{ topic: 'a', value: { schema: null, value: 1 }, offset: 7 }])
    await expect
      .poll(() => server.objects.get('topics/a/partition=0/a+0+0000000007.json')?.tags)
      .toBe('startOffset,7,endOffset,7,recordCount,1')
  })

  it('assumes a role', async () => {
    const asked: URLSearchParams[] = []
    const answer = `<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>
      <SessionToken>token</SessionToken><Expiration>2099-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>`
    const sts = createServer((request, response) => {
      void text(request).then((body) => {
        asked.push(new URLSearchParams(body))
        response.end(answer)
      })
    })
    await new Promise<void>((resolve) => sts.listen(0, '127.0.0.1', resolve))
    const provider = 's3.credentials.provider.sts'
    const role = {
      [`${provider}.url`]: `http://127.0.0.1:${(sts.address() as AddressInfo).port}`,
      [`${provider}.role.arn`]: 'arn:aws:iam::123456789012:role/lake',
      [`${provider}.role.external.id`]: 'ours',
    }
    {
      await using run = await runSink(s3Sink, config({ 'flush.size': '1', ...role }))
      await run.put(records(1))
      await expect.poll(() => server.keys).toHaveLength(1)
    }
    sts.closeAllConnections()
    sts.close()
    expect([...server.accessKeys]).toEqual(['ROLE'])
    expect(Object.fromEntries(asked[0] ?? [])).toMatchObject({
      Action: 'AssumeRole',
      RoleArn: 'arn:aws:iam::123456789012:role/lake',
      ExternalId: 'ours',
    })
  })

  it.each([403, 501])('fails when S3 refuses a request with %i, and says why', async (status) => {
    server.intercept = (method) => (method === 'PUT' ? status : null)
    await using run = await runSink(s3Sink, config({ 'flush.size': '1' }))
    await run.put(records(1))
    await expect
      .poll(() => run.flush().then(() => '', String))
      .toMatch(`S3 rejected a request: Injected (Injected, status ${status})`)
  })

  it('retries requests while S3 returns errors', async () => {
    let errors = 4
    server.intercept = (method) => (method === 'PUT' && errors-- > 0 ? 503 : null)
    await using run = await runSink(s3Sink, config({ 's3.part.retries': '0' }))
    await run.put(records(3))
    await expect
      .poll(() => run.reports.statuses[0])
      .toMatch(/^waiting for s3:\/\/test\/topics: S3 cannot be reached: Injected/)
    await expect.poll(() => run.flush()).toEqual([{ topic: 'orders', partition: 0, offset: 3 }])
    expect(run.reports.statuses[0]).toBe('writing to s3://test/topics')
  })

  it.each([
    [{ 'format.class': 'XmlFormat' }, /There is no format XmlFormat/],
    [{ 'partitioner.class': 'FieldPartitioner' }, /FieldPartitioner needs partition.field.name/],
    [{ 'partitioner.class': 'TimeBasedPartitioner' }, /TimeBasedPartitioner needs path.format/],
    [{ timezone: 'Mars/Base' }, /There is no time zone Mars/],
    [{ 'timestamp.extractor': 'Moon' }, /There is no timestamp.extractor Moon/],
    [{ 'behavior.on.null.values': 'keep' }, /needs store.kafka.keys=true/],
    [{ 'behavior.on.null.values': 'keep', 'format.class': 'ParquetFormat' }, /can store a null/],
    [{ 'behavior.on.null.values': 'write' }, /needs store.kafka.keys=true/],
    [{ 'store.kafka.keys': 'true', 'keys.format.class': 'XmlFormat' }, /There is no format XmlFormat/],
    [
      { 'store.kafka.headers': 'true', 'headers.format.class': 'ByteArrayFormat' },
      /ByteArrayFormat cannot store headers/,
    ],
    [{ 'aws.secret.access.key': '' }, /must be set together/],
    [{ 's3.bucket.name': 'missing' }, /There is no bucket missing/],
    [{ 's3.part.size': '1000' }, /Value must be at least 5242880/],
  ])('refuses %j', async (more, message) => {
    await expect(runSink(s3Sink, config(more as unknown as Properties))).rejects.toThrow(message)
  })
})
