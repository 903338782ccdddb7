import { type ConsumedRecord, json, type ProducerHeaders, text } from '@millrace/client'
import { Partitioners } from 'kafkajs'
import { createReadStream } from 'node:fs'
import { createInterface } from 'node:readline'
import { pipeline } from 'node:stream/promises'
import { describe, expect, it } from 'vitest'
import { connectTarget } from './target.ts'
import { retryingKafka } from '../../../../node/testing/test/retrying-kafka.ts'

const { connection, client, newTopic } = await connectTarget()

async function readAll(topic: string): Promise<ConsumedRecord[]> {
  const records: ConsumedRecord[] = []
  for await (const record of client.consumer({ assign: [{ topic }], until: 'end' })) records.push(record)
  return records
}

const asText = (bytes: Uint8Array | null): string | null => (bytes === null ? null : Buffer.from(bytes).toString())

describe('a producer against a cluster', () => {
  it('writes headers in both forms, of every type, empty and with the same key', async () => {
    const topic = await newTopic()
    const forms: readonly ProducerHeaders[] = [
      { text: 'ü', buffer: Buffer.from('b'), bytes: new Uint8Array([120]), none: null, empty: '' },
      {},
      [],
      [
        { key: 'twice', value: '1' },
        { key: 'other', value: null },
        { key: 'twice', value: new Uint8Array([50]) },
      ],
    ]
    const producer = client.producer()
    await producer.sendAll(forms.map((headers) => ({ topic, value: 'x', headers })))
    await producer.close()
    const read = (await readAll(topic)).map(({ headers }) => headers.map(({ key, value }) => [key, asText(value)]))
    expect(read).toEqual([
      [
        ['text', 'ü'],
        ['buffer', 'b'],
        ['bytes', 'x'],
        ['none', null],
        ['empty', ''],
      ],
      [],
      [],
      [
        ['twice', '1'],
        ['other', null],
        ['twice', '2'],
      ],
    ])
  })

  it('writes typed records and tombstones, which a consumer with the same formats reads', async () => {
    const topic = await newTopic()
    const formats = { key: text, value: json<{ id: number }>() }
    await using producer = client.producer({ ...formats, compression: 'zstd', compressionLevel: 9 })
    await producer.sendAll([
      { topic, key: 'a', value: { id: 1 } },
      { topic, key: 'a', value: null },
    ])
    const consumer = client.consumer({ group: topic, topics: [topic], ...formats })
    const read: unknown[] = []
    for await (const { key, value } of consumer) if (read.push([key, value]) === 2) break
    expect(read).toEqual([
      ['a', { id: 1 }],
      ['a', null],
    ])
  })

  it.each([
    ['murmur2', Partitioners.DefaultPartitioner],
    ['kafkajs-legacy', Partitioners.LegacyPartitioner],
  ] as const)(
    'with the partitioner %s writes keys where kafkajs writes them',
    async (partitioner, createPartitioner) => {
      const topic = await newTopic(5)
      const keys = Array.from({ length: 100 }, (_, at) => `schlüssel ${at}`)
      const theirs = retryingKafka({ ...connection, connection }).producer({ createPartitioner })
      await theirs.connect()
      await theirs.send({ topic, messages: keys.map((key) => ({ key, value: 'x' })) })
      await theirs.disconnect()
      await using producer = client.producer({ partitioner })
      const sent = await producer.sendAll(keys.map((key) => ({ topic, key, value: 'x' })))
      const records = await readAll(topic)
      // Collect the partitions in a set, because kafkajs may write a record more than once.
      const partitionsOf = (key: string): Set<number> =>
        new Set(records.filter((record) => asText(record.key) === key).map(({ partition }) => partition))
      expect(records.length).toBeGreaterThanOrEqual(200)
      expect(keys.map(partitionsOf)).toEqual(sent.map(({ partition }) => new Set([partition])))
    },
  )

  it('sends a file line by line, with back-pressure', async () => {
    const topic = await newTopic()
    const file = new URL(import.meta.url)
    const lines: string[] = []
    for await (const line of createInterface({ input: createReadStream(file) })) lines.push(line)
    await using producer = client.producer({ bufferBytes: 1_000 })
    await pipeline(createInterface({ input: createReadStream(file) }), producer.stream({ topic }))
    expect((await readAll(topic)).map(({ value }) => asText(value))).toEqual(lines)
  })

  it('reports each record that was written without a promise', async () => {
    const topic = await newTopic(2)
    const offsets: number[][] = [[], []]
    const { promise: done, resolve } = Promise.withResolvers<void>()
    let left = 10_000
    await using producer = client.producer({
      bufferBytes: 100_000,
      onDelivery: ({ sent, error }) => {
        expect(error).toBeNull()
        if (sent !== null) offsets[sent.partition]?.push(sent.offset)
        if (--left === 0) resolve()
      },
    })
    for (let at = 0; at < 10_000; at++)
      if (!producer.write({ topic, partition: at % 2, value: `${at}` })) await producer.drained()
    await done
    const expected = Array.from({ length: 5_000 }, (_, at) => at)
    expect(offsets).toEqual([expected, expected])
  })

  it('does not write what was aborted in time', async () => {
    const topic = await newTopic()
    await using producer = client.producer({ lingerMs: 1_000 })
    await producer.send({ topic, value: 'first' })
    const stop = new AbortController()
    const kept = producer.send({ topic, value: 'kept' })
    const aborted = producer.send({ topic, value: 'aborted' }, { signal: stop.signal })
    stop.abort()
    await expect(aborted).rejects.toMatchObject({ name: 'AbortError' })
    await Promise.all([producer.flush(), kept])
    expect((await readAll(topic)).map(({ value }) => asText(value))).toEqual(['first', 'kept'])
  })
})
