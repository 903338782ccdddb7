import { gunzipSync } from 'node:zlib'
import { codec, recordsSection } from '@millrace/records'
import { describe, expect, expectTypeOf, it } from 'vitest'
import {
  type Data,
  EncodingError,
  type Format,
  json,
  type Producer,
  SendAllError,
  text,
  TimeoutError,
} from '../../src/index.ts'
import { RecordEncoder } from '../../src/records/encoder.ts'
import { recordsOf } from '../fake-answers.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { within } from '../promises.ts'

interface Order {
  readonly id: number
}

const TOPIC = 'orders'

/** Returns a format that must load its schema before it can encode, like a schema registry format. */
function loading(loaded: Promise<void>): Format<string> {
  let isLoaded = false
  return {
    prepareEncode: (value) =>
      isLoaded || !value.startsWith('s')
        ? undefined
        : loaded.then(() => {
            isLoaded = true
          }),
    encode: (value) => {
      if (value.startsWith('s') && !isLoaded) throw new Error('the schema is missing')
      return text.encode(value)
    },
    decode: text.decode,
  }
}

describe('a producer with formats', () => {
  it('has the types of its formats, and text or bytes without them', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const client = cluster.client()
    expectTypeOf(client.producer()).toEqualTypeOf<Producer>()
    expectTypeOf(client.producer({ lingerMs: 0 })).toEqualTypeOf<Producer>()
    expectTypeOf(client.producer({ key: text, value: json<Order>() })).toEqualTypeOf<Producer<string, Order>>()
    expectTypeOf(client.producer({ value: json<Order>() })).toEqualTypeOf<Producer<Data, Order>>()
  })

  it('encodes keys and values when send is called, and leaves null as it is', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer({ key: text, value: json<Order>() })
    const order = { id: 1 }
    const first = producer.send({ topic: TOPIC, key: 'a', value: order, headers: { h: 'x' }, timestamp: 5 })
    order.id = 2
    await Promise.all([
      first,
      producer.send({ topic: TOPIC, key: 'a', value: null }),
      producer.send({ topic: TOPIC, value: order }),
    ])
    const records = cluster.partition(TOPIC, 0).batches.flatMap((batch) => recordsOf(batch))
    expect(records.map(({ key }) => (key === null ? null : Buffer.from(key).toString()))).toEqual(['a', 'a', null])
    expect(cluster.values(TOPIC)).toEqual(['{"id":1}', null, '{"id":2}'])
    expect(records[0]).toMatchObject({ timestamp: 5, headers: [{ key: 'h' }] })
  })

  it('rejects a record that cannot be encoded, says why, and writes the others', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const wrong = { encode: () => 7 as never, decode: () => 7 }
    const client = cluster.client()
    const producer = client.producer<unknown, unknown>({ value: json() })
    const circular: { self?: unknown } = {}
    circular.self = circular
    const outcomes = await Promise.allSettled([
      producer.send({ topic: TOPIC, value: 'a' }),
      producer.send({ topic: TOPIC, value: circular }),
      producer.send({ topic: TOPIC, value: () => 'no JSON' }),
      producer.send({ topic: TOPIC, key: 5, value: 'x' }),
      producer.send({ topic: TOPIC, value: undefined }),
      client.producer({ key: wrong }).send({ topic: TOPIC, key: 7, value: 'x' }),
      producer.send({ topic: TOPIC, value: 'b' }),
    ])
    const errors = outcomes.map((outcome) => (outcome.status === 'rejected' ? (outcome.reason as Error) : null))
    expect(errors.map((error) => error?.message.split('\n')[0])).toEqual([
      undefined,
      expect.stringContaining('topic orders: the value cannot be encoded: Converting circular structure'),
      expect.stringContaining('topic orders: the value cannot be encoded: '),
      'topic orders: the key cannot be encoded: it must be a string or bytes, not 5',
      'producer.send: value is missing; it must be a value or null',
      'topic orders: the key cannot be encoded: the result of the format must be a string or bytes, not 7',
      undefined,
    ])
    expect(errors[1]).toBeInstanceOf(EncodingError)
    expect(errors[1]).toMatchObject({ topic: TOPIC, part: 'value', retriable: false, maybeWritten: false })
    expect(cluster.values(TOPIC)).toEqual(['"a"', '"b"'])
  })

  it('keeps the order of send while a format loads something', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.topic('other')
    const loaded = Promise.withResolvers<void>()
    const producer = cluster.client().producer({ value: loading(loaded.promise), lingerMs: 0 })
    await producer.send({ topic: TOPIC, value: 'first' })
    const sent = ['a', 's1', 'b', 's2', 'c'].map((value) => producer.send({ topic: TOPIC, value }))
    await producer.send({ topic: 'other', value: 'not held up' })
    await sent[0]
    expect(cluster.values(TOPIC)).toEqual(['first', 'a'])
    expect(producer.stats.bufferedRecords).toBe(4)
    const flushed = producer.flush()
    loaded.resolve()
    await flushed
    expect(cluster.values(TOPIC)).toEqual(['first', 'a', 's1', 'b', 's2', 'c'])
    await Promise.all(sent)
    expect(producer.stats).toEqual({ bufferedBytes: 0, bufferedRecords: 0, recordsInFlight: 0 })
  })

  it('rejects the records whose schema cannot be loaded, and only these', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const failed = Promise.reject(Object.assign(new Error('no registry'), { retriable: true, fix: 'Start it.' }))
    const producer = cluster.client().producer({ value: loading(failed) })
    const error = await producer
      .sendAll(['a', 's1', 'b'].map((value) => ({ topic: TOPIC, value })))
      .catch((reason: unknown) => reason as SendAllError)
    expect((error as SendAllError).outcomes.map((outcome) => outcome instanceof EncodingError)).toEqual([
      false,
      true,
      false,
    ])
    expect(error).toMatchObject({ retriable: true, fix: 'Start it.' })
    expect(cluster.values(TOPIC)).toEqual(['a', 'b'])
  })

  it('does not wait for a schema longer than the delivery timeout, or than close', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const never = loading(new Promise(() => undefined))
    const client = cluster.client()
    const late = client.producer({ value: never, deliveryTimeoutMs: 50 }).send({ topic: TOPIC, value: 's' })
    await expect(within(2_000, late)).rejects.toBeInstanceOf(TimeoutError)
    const producer = client.producer({ value: never })
    const closed = Promise.allSettled(['s', 'a'].map((value) => producer.send({ topic: TOPIC, value })))
    await within(2_000, producer.close({ timeoutMs: 20 }))
    expect((await closed).map((outcome) => (outcome as PromiseRejectedResult).reason as Error)).toEqual([
      expect.objectContaining({ name: 'ClosedError' }),
      expect.objectContaining({ name: 'ClosedError' }),
    ])
    expect(cluster.values(TOPIC)).toEqual([])
  })
})

describe('the compression of a producer', () => {
  it('has levels with gzip and zstd', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const client = cluster.client()
    const value = Array.from({ length: 2_000 }, (_, at) => `{"id":${(at * 2_654_435_761) % 1_000_003}}`).join()
    const sizes: number[] = []
    for (const compressionLevel of [1, 9]) {
      await client.producer({ compression: 'gzip', compressionLevel }).send({ topic: TOPIC, value })
      const batch = cluster.partition(TOPIC, 0).batches.at(-1) as Buffer
      expect(codec(batch, 0)).toBe('gzip')
      expect(gunzipSync(recordsSection(batch, 0)).includes(value)).toBe(true)
      sizes.push(batch.length)
    }
    expect(sizes[1]).toBeLessThan(sizes[0] as number)
    await client.producer({ compression: 'zstd', compressionLevel: 19 }).send({ topic: TOPIC, value })
    expect(cluster.values(TOPIC)).toEqual([value, value, value])
    expect(() => client.producer({ compression: 'gzip', compressionLevel: 10 })).toThrow('must be from 0 to 9, not 10')
    expect(() => client.producer({ compression: 'lz4', compressionLevel: 1 })).toThrow(
      'compression "lz4" has no levels',
    )
  })
})

it('drops a header that would misdescribe the bytes that the format writes', () => {
  const encoder = new RecordEncoder<Data, string>({
    value: { ...text, describedBy: { key: 'of key', value: 'of value' } },
  })
  const sent = { topic: TOPIC, value: 'a', headers: { 'of key': '1', 'of value': '2' } }
  const list = Object.entries(sent.headers).map(([key, value]) => ({ key, value }))
  expect(encoder.encode(sent)).toHaveProperty('headers', { 'of key': '1' })
  expect(encoder.encode({ ...sent, headers: list })).toHaveProperty('headers', [{ key: 'of key', value: '1' }])
})
