import type { ConsumedRecord, Format } from '@millrace/client'
import { type SchemaRegistry, schemaRegistry } from '@millrace/registry'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { RecordDecoder, runQuery, SubjectCheck } from '../../src/index.ts'

const PLAIN = Buffer.from('{"id":"7"}')
let cluster: TestCluster
let registry: SchemaRegistry

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1, registry: true })
  registry = schemaRegistry({ url: cluster.registry })
})
afterAll(() => cluster.close())

function schema(name: string, doc = '') {
  return { type: 'record', name, doc, fields: [{ name: 'id', type: 'string' }] } as const
}

async function encode(format: Format<{ id: string }>, topic: string): Promise<Buffer> {
  const [value, context] = [{ id: 'seven' }, { topic, part: 'value' }] as const
  await format.prepareEncode?.(value, context)
  return Buffer.from(format.encode(value, context))
}

async function fill(topic: string, values: readonly (Buffer | null)[]): Promise<void> {
  await cluster.client.admin.createTopic({ name: topic, partitions: 1 })
  await using producer = cluster.client.producer()
  await producer.sendAll(values.map((value) => ({ topic, key: 'plain', value })))
}

function errorsIn(topic: string, subjects = new SubjectCheck(cluster.client.admin, registry)) {
  const decode = new RecordDecoder({ registry, subjects })
  return runQuery(cluster.client, `select offset, error from ${topic} where error is not null order by 1`, { decode })
}

it('finds the records that do not fit the subject of a topic without validation', async () => {
  const old = await encode(registry.avro({ schema: schema('Order', 'old') }), 'orders')
  const own = await encode(registry.avro({ schema: schema('Order') }), 'orders')
  const foreign = await encode(registry.avro({ schema: schema('Payment') }), 'payments')
  await registry.admin.deleteVersion('orders-value', 1)
  await fill('orders', [old, own, null, PLAIN, foreign, own.subarray(0, -1)])
  expect((await errorsIn('orders')).rows).toEqual([
    [3, 'the value has no schema ID'],
    [4, `the value has schema ${foreign.readInt32BE(1)}, which is not registered under subject orders-value`],
    [5, expect.stringContaining('do not match')],
  ])
})

it('finds nothing in a topic without a subject', async () => {
  await fill('letters', [PLAIN, await encode(registry.avro({ schema: schema('Letter') }), 'other')])
  expect(await errorsIn('letters')).toMatchObject({ rows: [], notes: [] })
})

it('follows the subject name strategy of a topic that validates', async () => {
  const id = await registry.admin.register('events-Click', { schema: schema('Click') })
  const click = Buffer.of(0, 0, 0, 0, id, 0)
  await fill('events', [click, PLAIN, await encode(registry.avro({ schema: schema('View') }), 'events')])
  await cluster.client.admin.alterTopicConfigs('events', {
    'confluent.value.schema.validation': 'true',
    'confluent.value.subject.name.strategy': 'io.confluent.kafka.serializers.subject.TopicRecordNameStrategy',
  })
  expect((await errorsIn('events')).rows).toEqual([
    [1, 'the value has no schema ID'],
    [2, expect.stringContaining('is not registered under subject events-<record name>')],
  ])
})

it('says that records were not compared if the registry fails', async () => {
  await fill('notes', [PLAIN])
  const failing = { admin: { schema: () => Promise.reject(new Error('it is down')) } } as unknown as SchemaRegistry
  expect(await errorsIn('notes', new SubjectCheck(cluster.client.admin, failing))).toMatchObject({
    rows: [],
    notes: [{ message: 'Records of notes were not compared with its subject: it is down.' }],
  })
})

it('does not guess the subject of a topic whose settings it has failed to read', async () => {
  await fill('unknown', [PLAIN])
  const subjects = new SubjectCheck({ topicConfigs: () => Promise.reject(new Error('no response')) }, registry)
  const assign = [{ topic: 'unknown', partition: 0, from: { offset: 0 } }]
  const records: ConsumedRecord[] = []
  for await (const record of cluster.client.consumer({ assign, until: 'end' })) records.push(record)
  await subjects.prepare(records, 'value')
  expect(records.map((record) => subjects.fit(record, 'value'))).toEqual([{ unchecked: 'no response' }])
})
