import type { ConsumedRecord, DecodingError, Format } from '@millrace/client'
import { expect, test } from 'vitest'
import { schemaRegistry } from '../../../registry/src/index.ts'
import { FakeRegistry } from '../../../registry/test/fake-registry.ts'
import { connectTarget } from './target.ts'

const target = await connectTarget()
const { client } = target

interface Order {
  readonly id: number | bigint
  readonly note: string
}

const orders: readonly Order[] = [
  { id: 1, note: 'a gift' },
  { id: 2n ** 62n, note: 'ü' },
]

function formats(url: string): Record<string, Format<Order>> {
  const registry = schemaRegistry({ url })
  const id = { name: 'id', type: 'long' } as const
  const note = { name: 'note', type: 'string' } as const
  return {
    avro: registry.avro({ schema: { type: 'record', name: 'Order', fields: [id, note] } }),
    protobuf: registry.protobuf({ schema: 'syntax = "proto3"; message Order { int64 id = 1; string note = 2; }' }),
    json: registry.json<Order>({
      schema: { type: 'object', properties: { id: { type: 'integer' } }, required: ['id'] },
    }),
  }
}

/** Reads `count` records of a topic in a new group. */
async function read<V>(topic: string, count: number, value: Format<V>): Promise<(V | null)[]> {
  const values: (V | null)[] = []
  await using consumer = client.consumer({ group: target.newName(), topics: [topic], value })
  for await (const record of consumer) if (values.push(record.value) === count) break
  return values
}

test.each(['avro', 'protobuf', 'json'])(
  'a producer and a group share their schema through the registry: %s',
  async (name) => {
    await using server = await FakeRegistry.start()
    const topic = await target.newTopic()
    const producer = client.producer({ value: formats(server.url)[name]! })
    for (const value of [...orders, null]) await producer.send({ topic, key: 'a', value })
    expect(await read(topic, 3, formats(server.url)[name]!)).toStrictEqual([...orders, null])
    expect(server.requests).toStrictEqual([`POST /subjects/${topic}-value/versions`, 'GET /schemas/ids/1'])
  },
)

test('a consumer waits for a registry that is down, and gives records of other formats to onUndecodable', async () => {
  await using server = await FakeRegistry.start()
  const topic = await target.newTopic()
  await client.producer().send({ topic, value: 'no schema' })
  await client.producer({ value: formats(server.url)['avro']! }).send({ topic, value: orders[0]! })
  server.failures.push(...Array.from({ length: 6 }, () => 503))
  const refused: string[] = []
  const onUndecodable = (_record: ConsumedRecord, { message }: DecodingError): void => void refused.push(message)
  const value = schemaRegistry({ url: server.url, retries: 1 }).avro<Order>()
  await using consumer = client.consumer({ group: target.newName(), topics: [topic], value, onUndecodable })
  for await (const record of consumer) {
    expect(record.value).toStrictEqual(orders[0])
    break
  }
  expect(refused).toStrictEqual([expect.stringContaining('the bytes do not begin with a schema id')])
  expect(server.failures).toStrictEqual([])
})
