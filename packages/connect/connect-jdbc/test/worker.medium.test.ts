// Tests both connectors in a worker, with converters, a transformation and stored offsets.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import type { Worker } from '@millrace/connect'
import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { ask, configure, startCluster, startTestWorker } from '../../connect/test/workers.ts'
import { jdbcSink, jdbcSource } from '../src/index.ts'

const directory = mkdtempSync(join(tmpdir(), 'connect-jdbc-'))
const file = join(directory, 'test.db')
let cluster: TestCluster
let worker: Worker
beforeAll(async () => {
  cluster = await startCluster()
  const properties = { 'key.converter': 'JsonConverter', 'value.converter': 'JsonConverter' }
  worker = await startTestWorker(cluster, { connectors: [jdbcSink, jdbcSource], properties })
})
afterAll(async () => {
  await worker?.stop()
  await cluster?.close()
  rmSync(directory, { recursive: true })
})

const create = (name: string, config: object): Promise<void> =>
  configure(worker, name, { 'connection.url': `jdbc:sqlite:${file}`, ...config })

const ID = { field: 'id', type: 'int32' }
const ROW = { type: 'struct', optional: true, fields: [ID, { field: 'name', type: 'string', optional: true }] }
const ENVELOPE = {
  type: 'struct',
  name: 'shop.public.orders.Envelope',
  fields: [
    { ...ROW, field: 'before' },
    { ...ROW, field: 'after' },
    { field: 'op', type: 'string' },
  ],
}

it('stores change events after ExtractNewRecordState, and reads the rows back into a topic', async () => {
  const event = (op: string, before: object | null, after: object | null) => {
    const key = { schema: { type: 'struct', fields: [ID] }, payload: { id: 1, ...before, ...after, name: undefined } }
    const value = { schema: ENVELOPE, payload: { before, after, op } }
    return { topic: 'orders', key: JSON.stringify(key), value: JSON.stringify(value) }
  }
  const [first, second] = [
    { id: 1, name: 'a' },
    { id: 2, name: 'b' },
  ]
  await cluster.client.admin.createTopic({ name: 'orders', partitions: 1 })
  const producer = cluster.client.producer()
  await producer.sendAll([event('c', null, first), event('c', null, second), event('d', first, null)])
  await create('to-table', {
    'connector.class': 'io.confluent.connect.jdbc.JdbcSinkConnector',
    topics: 'orders',
    'insert.mode': 'upsert',
    'auto.create': 'true',
    transforms: 'unwrap',
    'transforms.unwrap.type': 'io.debezium.transforms.ExtractNewRecordState',
  })
  const database = new DatabaseSync(file)
  const rows = (): readonly object[] => {
    const isThere = database.prepare(`SELECT 1 FROM sqlite_schema WHERE name = 'orders'`).get() !== undefined
    return isThere
      ? database
          .prepare('SELECT * FROM orders')
          .all()
          .map((row) => ({ ...row }))
      : []
  }
  await expect.poll(rows).toEqual([second])
  database.close()

  await create('from-table', {
    'connector.class': 'io.confluent.connect.jdbc.JdbcSourceConnector',
    mode: 'incrementing',
    'incrementing.column.name': 'id',
    'topic.prefix': 'copy-',
    'poll.interval.ms': '50',
  })
  const [record] = await cluster.records('copy-orders', { count: 1, timeoutMs: 30_000 })
  expect(JSON.parse(record?.value ?? '{}')).toMatchObject({ payload: second })
  const offsets = async (): Promise<unknown> => (await fetch(`${worker.url}/connectors/from-table/offsets`)).json()
  await expect.poll(offsets).toMatchObject({
    offsets: [
      { partition: { exact_types: true } },
      { partition: { protocol: '1', table: 'orders' }, offset: { incrementing: 2 } },
    ],
  })
}, 100_000)

it.each([
  ['DELETE', undefined],
  ['PATCH', { offsets: [{ partition: { protocol: '1', table: 'visits' }, offset: null }] }],
])('keeps the types of an earlier release after a %s of its offsets', async (method, body) => {
  using database = new DatabaseSync(file, { timeout: 30_000 })
  database.exec(`DROP TABLE IF EXISTS visits; CREATE TABLE visits (id INTEGER PRIMARY KEY, at TIMESTAMP);
    INSERT INTO visits VALUES (1, '2024-02-12 10:11:12'), (2, '2024-02-12 10:11:13')`)
  const config = {
    'connector.class': 'jdbc-source',
    'connection.url': `jdbc:sqlite:${file}`,
    mode: 'incrementing',
    'incrementing.column.name': 'id',
    'table.whitelist': 'visits',
    'topic.prefix': `${method}-`,
  }
  const path = `/connectors/${method}`
  await ask(worker, 'POST', '/connectors', { name: method, config, initial_state: 'STOPPED' })
  const offsets = [{ partition: { protocol: '1', table: 'visits' }, offset: { incrementing: 1 } }]
  await expect.poll(() => ask(worker, 'PATCH', `${path}/offsets`, { offsets })).toMatchObject({ status: 200 })
  expect(await ask(worker, method, `${path}/offsets`, body)).toMatchObject({ status: 200 })
  await ask(worker, 'PUT', `${path}/resume`)
  const [record] = await cluster.records(`${method}-visits`, { count: 2, timeoutMs: 30_000 })
  expect(JSON.parse(record?.value ?? '{}')).toMatchObject({
    schema: { fields: [{}, { name: 'org.apache.kafka.connect.data.Timestamp' }] },
    payload: { id: 1 },
  })
})
