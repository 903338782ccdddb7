import { schemaRegistry } from '@millrace/registry'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { compileFilter, readPage, RecordDecoder, runQuery } from '../src/index.ts'

const SCHEMA = `syntax = "proto3";
  import "google/protobuf/any.proto";
  message Order {
    int64 order_id = 1;
    repeated Line order_lines = 2;
    map<string, Line> by_name = 3;
    google.protobuf.Any extra = 4;
  }
  message Line { int32 order_id = 1 [json_name = "of"]; string item_name = 2; }`

const ORDER = {
  orderId: 5,
  orderLines: [{ of: 6, itemName: 'tea' }],
  byName: { order_id: { of: 7, itemName: 'jam' } },
  extra: { '@type': 'type.googleapis.com/Line', of: 8, itemName: 'oil' },
}

let cluster: TestCluster
let decode: RecordDecoder

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1, registry: true, topics: { orders: { partitions: 1 } } })
  const registry = schemaRegistry({ url: cluster.registry })
  decode = new RecordDecoder({ registry })
  await using producer = cluster.client.producer({ value: registry.jsonText({ type: 'PROTOBUF', schema: SCHEMA }) })
  await producer.sendAll([ORDER, { orderId: 1 }].map((order) => ({ topic: 'orders', value: JSON.stringify(order) })))
})
afterAll(() => cluster.close())

it('SQL and the search find a field of Protobuf by its declared name and by its name in JSON', async () => {
  const condition = [
    "value->>'order_id' = 5",
    "value->>'orderId' = 5",
    "value->>'$.order_lines[0].order_id' = 6",
    "value->>'$.orderLines[#-1].item_name' = 'tea'",
    "value->'order_lines'->0->>'of' = 6",
    "value->>'$.by_name.order_id.order_id' = 7",
    "value->>'$.extra.item_name' = 'oil'",
    "value->>'item_name' is null",
  ].join(' and ')
  const { rows, notes } = await runQuery(cluster.client, `select offset from orders where ${condition}`, { decode })
  expect([rows, notes]).toEqual([[[0]], []])
  const { records } = await readPage(cluster.client, { topic: 'orders', at: 'oldest', count: 5 })
  expect(records.map((record) => compileFilter(condition).matches(record, decode))).toEqual([true, false])
})

it('JSON functions accept both field names, and the result shows each field once', async () => {
  const sql = `select json_extract(o.value, '$.order_id'), line.value->>'item_name', o.value
    from orders o, json_each(o.value, '$.order_lines') line where line.value->>'item_name' collate nocase = 'TEA'`
  const { columns, rows } = await runQuery(cluster.client, sql, { decode })
  expect(columns).toEqual(["json_extract(o.value, '$.order_id')", "line.value->>'item_name'", 'value'])
  expect(rows).toEqual([[5, 'tea', JSON.stringify(ORDER)]])
})
