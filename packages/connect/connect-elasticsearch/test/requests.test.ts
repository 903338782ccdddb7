import {
  DATE,
  type Properties,
  type RecordToPut,
  runSink,
  type Schema,
  type SinkRun,
  TIMESTAMP,
} from '@millrace/connect'
import { expect, it } from 'vitest'
import { elasticsearchSink } from '../src/index.ts'
import { FakeCluster } from './fake-cluster.ts'

function run(properties: Properties): Promise<SinkRun> {
  return runSink(elasticsearchSink, { 'key.ignore': 'true', ...properties })
}

function records(count: number): readonly RecordToPut[] {
  const value = (n: number) => ({ schema: null, value: { n, text: 'x'.repeat(100) } })
  return Array.from({ length: count }, (_, n) => ({ topic: 't', value: value(n) }))
}

it.concurrent('divides records among requests by their number and size', async () => {
  await using cluster = await FakeCluster.start()
  const common = { 'connection.url': cluster.url, 'max.in.flight.requests': '1' }
  await using few = await run({ ...common, 'batch.size': '4' })
  await few.put(records(10))
  expect(cluster.written.splice(0).map(({ ids }) => ids.length)).toEqual([4, 4, 2])
  await using small = await run({ ...common, 'bulk.size.bytes': '400' })
  await small.put(records(5))
  expect(cluster.written.map(({ ids }) => ids.length)).toEqual([2, 2, 1])
})

it.concurrent('retries only the documents that the cluster was too busy for', async () => {
  const stored = { status: 201 }
  const busy = { status: 429, error: { type: 'rejected_execution_exception', reason: 'queue is full' } }
  let isBusy = true
  await using cluster = await FakeCluster.start(({ ids }) => {
    if (!isBusy) return null
    isBusy = false
    const items = ids.map((_, at) => ({ index: at % 2 === 0 ? stored : busy }))
    return { status: 200, body: { errors: true, items } }
  })
  await using sink = await run({ 'connection.url': cluster.url })
  await sink.put(records(4))
  expect(cluster.written.map(({ ids }) => ids)).toEqual([
    ['t+0+0', 't+0+1', 't+0+2', 't+0+3'],
    ['t+0+1', 't+0+3'],
  ])
  expect(sink.reports.statuses).toEqual(['storing records again'])
})

it.concurrent('maps the fields of a schema even if the cluster was busy at first', async () => {
  await using cluster = await FakeCluster.start()
  let errors = 1
  cluster.intercept = (method, path) => (method === 'PUT' && path.endsWith('/_mapping') && errors-- > 0 ? 503 : null)
  await using sink = await run({ 'connection.url': cluster.url })
  const schema: Schema = {
    type: 'struct',
    fields: [{ name: 'at', schema: { type: 'int64', name: TIMESTAMP, version: 1 } }],
  }
  await sink.put([{ topic: 't', value: { schema, value: { at: 1_700_000_000_000 } } }])
  expect(cluster.mappings.get('t')).toMatchObject({ properties: { at: { type: 'date' } } })
  expect(cluster.documents.get('t/t+0+0')?.document).toEqual({ at: '2023-11-14T22:13:20.000Z' })
})

it.concurrent('defines the fields again in an index that was deleted', async () => {
  await using cluster = await FakeCluster.start()
  await using sink = await run({ 'connection.url': cluster.url })
  const schema: Schema = { type: 'struct', fields: [{ name: 'day', schema: { type: 'int32', name: DATE } }] }
  await sink.put([{ topic: 't', value: { schema, value: { day: 1 } } }])
  cluster.deleteIndices()
  await sink.put([{ topic: 't', value: { schema, value: { day: 2 } } }])
  expect(cluster.mappings.get('t')?.properties).toEqual({ day: { type: 'date' } })
})

it.concurrent('sends no more requests while partition ownership is uncertain', async () => {
  await using cluster = await FakeCluster.start()
  const sentAtChecks: number[] = []
  const certainty = async (): Promise<void> => {
    if (sentAtChecks.push(cluster.written.length) === 2) throw Object.assign(new Error('excluded'), { retriable: true })
  }
  const doubting: typeof elasticsearchSink = {
    ...elasticsearchSink,
    createTask() {
      const task = elasticsearchSink.createTask()
      return { ...task, start: (context) => task.start?.({ ...context, certainty }) }
    },
  }
  const single = { 'key.ignore': 'true', 'batch.size': '1', 'max.in.flight.requests': '1' }
  await using sink = await runSink(doubting, { 'connection.url': cluster.url, ...single })
  await sink.put(records(3))
  expect(sentAtChecks).toEqual([0, 1, 1, 2])
})

it.concurrent('takes the data stream timestamp from a field, whatever its unit', async () => {
  await using cluster = await FakeCluster.start()
  const stream = { 'data.stream.type': 'logs', 'data.stream.dataset': 'shop', 'schema.ignore': 'true' }
  await using sink = await run({ 'connection.url': cluster.url, ...stream, 'data.stream.timestamp.field': 'day' })
  const schema: Schema = {
    type: 'struct',
    fields: [{ name: 'day', schema: { type: 'int32', name: DATE, version: 1 } }],
  }
  await sink.put([{ topic: 't', value: { schema, value: { day: 19_860 } } }])
  const document: unknown = JSON.parse(cluster.written[0]?.text.split('\n')[1] ?? '')
  expect(document).toEqual({ day: 19_860, '@timestamp': Date.UTC(2024, 4, 17) })
})

it.concurrent('halves requests that are too large for the server', async () => {
  await using cluster = await FakeCluster.start(({ ids }) => (ids.length > 2 ? { status: 413, body: {} } : null))
  await using sink = await run({ 'connection.url': cluster.url })
  await sink.put(records(7))
  const stored = cluster.written.filter(({ ids }) => ids.length <= 2).flatMap(({ ids }) => ids)
  expect(stored).toEqual(records(7).map((_, n) => `t+0+${n}`))
})

it.concurrent('uses the next address when one does not answer', async () => {
  await using gone = await FakeCluster.start()
  gone.goAway()
  await using cluster = await FakeCluster.start()
  await using sink = await run({ 'connection.url': `${gone.url},${cluster.url}` })
  await sink.put(records(1))
  expect(cluster.written).toHaveLength(1)
})

it.concurrent.each([
  [{ 'connection.username': 'ada', 'connection.password': 'pä:ss' }, 'Basic YWRhOnDDpDpzcw=='],
  [{ 'api.key.value': 'aWQ6a2V5' }, 'ApiKey aWQ6a2V5'],
])('authenticates with %j, behind a path and compressed', async (login, authorization) => {
  await using cluster = await FakeCluster.start()
  const properties = { 'connection.url': `${cluster.url}/search/`, 'connection.compression': 'true', ...login }
  await using sink = await run(properties)
  await sink.put(records(1))
  expect(cluster.written).toMatchObject([{ ids: ['t+0+0'], headers: { authorization } }])
  expect(cluster.written[0]?.path).toMatch(/^\/search\/_bulk/)
})

it.concurrent('fails when the user may not write', async () => {
  const error = { type: 'security_exception', reason: 'no permissions' }
  await using cluster = await FakeCluster.start(() => ({ status: 403, body: { error } }))
  await using sink = await run({ 'connection.url': cluster.url })
  await expect(sink.put(records(1))).rejects.toThrow('no permissions')
})

it.concurrent('keeps values that an event marks as unavailable, in any form', async () => {
  const marker = Buffer.from('__debezium_unavailable_value')
  const field = (name: string, schema: Schema) => ({ name, schema })
  const decimal: Schema = {
    type: 'struct',
    name: 'io.debezium.data.VariableScaleDecimal',
    fields: [field('scale', { type: 'int32' }), field('value', { type: 'bytes' })],
  }
  const location: Schema = { type: 'struct', fields: [field('note', { type: 'string' })] }
  const list: Schema = { type: 'array', values: { type: 'int32' } }
  const schema: Schema = {
    type: 'struct',
    fields: [field('price', decimal), field('list', list), field('place', location)],
  }
  const event = (value: object) => ({ topic: 't', key: { schema: null, value: 'a' }, value: { schema, value } })
  await using cluster = await FakeCluster.start()
  await using sink = await run({ 'connection.url': cluster.url, 'key.ignore': 'false' })
  await sink.put([
    event({ price: { scale: 2, value: Buffer.from([1, 0]) }, list: [1, 2], place: { note: 'old' } }),
    event({ price: { scale: 0, value: marker }, list: [...marker], place: { note: String(marker) } }),
  ])
  const document: unknown = JSON.parse(cluster.written.at(-1)?.text.split('\n')[1] ?? '')
  expect(document).toEqual({ price: 2.56, list: [1, 2], place: { note: String(marker) } })
})

it.concurrent.each([
  ['false', null],
  ['true', 'a'],
])('counts a tombstone that identifies no document: key.ignore=%s, key %s', async (ignore, key) => {
  await using cluster = await FakeCluster.start()
  await using sink = await run({
    'connection.url': cluster.url,
    'key.ignore': ignore,
    'behavior.on.null.values': 'delete',
  })
  await sink.put([{ topic: 't', key: { schema: null, value: key }, value: { schema: null, value: null } }])
  expect(sink.rejected.map(({ error }) => error.message)).toEqual([expect.stringContaining('deletes no document')])
  expect(cluster.written).toEqual([])
})

it.concurrent.each([
  ['item', 'document_parsing_exception', 'failed to parse field [n]', 1],
  ['item', 'illegal_argument_exception', 'mapper [n] cannot be changed from type [long] to [float]', 1],
  ['item', 'illegal_argument_exception', 'only write ops with an op_type of create are allowed in data streams', 0],
  ['item', 'illegal_argument_exception', 'no write index is defined for alias [vectors]', 0],
  ['item', 'illegal_argument_exception', 'pipeline with id [vectorize] does not exist', 0],
  ['item', 'validation_exception', 'this action would add [2] shards', 0],
  ['request', 'action_request_validation_exception', 'id is too long', 1],
  ['request', 'illegal_argument_exception', 'explicit index in bulk is not allowed', 0],
  ['request', undefined, 'a proxy responds', 0],
])('after the status 400 for one %s (%s: %s), skips %i records', async (scope, type, reason, skipped) => {
  const error = type && { type, reason }
  const items = [{ index: { status: 400, error } }]
  const answers = [scope === 'item' ? { status: 200, body: { items } } : { status: 400, body: { error } }]
  await using cluster = await FakeCluster.start(() => answers.pop() ?? null)
  await using sink = await run({ 'connection.url': cluster.url })
  await sink.put(records(1))
  expect([sink.rejected.length, cluster.documents.size]).toEqual([skipped, 1 - skipped])
})

it.concurrent.each([
  ['fail_processor_exception', 'no tenant', 1],
  ['mapper_exception', 'timed out while waiting for a dynamic mapping update', 0],
])('after the status 500 for one item (%s: %s), skips %i records', async (type, reason, skipped) => {
  const answers = [{ status: 200, body: { items: [{ index: { status: 500, error: { type, reason } } }] } }]
  await using cluster = await FakeCluster.start(() => answers.pop() ?? null)
  await using sink = await run({ 'connection.url': cluster.url })
  await sink.put(records(1))
  expect([sink.rejected.length, cluster.documents.size]).toEqual([skipped, 1 - skipped])
})

it.concurrent.each([
  ['fail', 1],
  ['text_embedding', 0],
])('after an unknown error of the ingest processor %s, skips %i records', async (processor, skipped) => {
  const error = { type: 'status_exception', reason: 'not now', header: { processor_type: processor } }
  const answers = [{ status: 200, body: { items: [{ index: { status: 400, error } }] } }]
  await using cluster = await FakeCluster.start(() => answers.pop() ?? null)
  await using sink = await run({ 'connection.url': cluster.url })
  await sink.put(records(1))
  expect([sink.rejected.length, cluster.documents.size]).toEqual([skipped, 1 - skipped])
})
