// Tests how the sink finds the newest value of a key. Offsets determine this only within a partition.
import { type RecordToPut, runSink, type TopicDescription } from '@millrace/connect'
import { expect, it } from 'vitest'
import { elasticsearchSink } from '../src/index.ts'
import { FakeCluster } from './fake-cluster.ts'

const record = (topic: string, offset: number, [key, value]: readonly [string, string]): RecordToPut => ({
  topic,
  offset,
  key: { schema: null, value: key },
  value: { schema: null, value: { value } },
})

it.concurrent('stores the newest values when two tasks with different topics start on the same new index', async () => {
  await using cluster = await FakeCluster.start()
  const config = { 'connection.url': cluster.url, 'topic.index.map': 'eu:all,us:all' }
  await using eu = await runSink(elasticsearchSink, config)
  await using us = await runSink(elasticsearchSink, config)
  await Promise.all([eu.put([record('eu', 0, ['first', 'a'])]), us.put([record('us', 0, ['second', 'b'])])])
  // The newer value must win regardless of which offset is smaller.
  await eu.put([record('eu', 500, ['one', 'old'])])
  await us.put([record('us', 10, ['one', 'new'])])
  await us.put([record('us', 1_000, ['two', 'old'])])
  await eu.put([record('eu', 600, ['two', 'new'])])
  const stored = ['one', 'two'].map((key) => cluster.documents.get(`all/${key}`)?.document)
  expect(stored).toEqual([{ value: 'new' }, { value: 'new' }])
})

it.concurrent.each([
  ['created again', { id: 'second' }],
  ['restored', { id: 'first', restores: 1 }],
  ['undeleted', { id: 'first', undeletes: 1 }],
])('stores the values of a topic that was %s, although its offsets are smaller', async (_, later) => {
  await using cluster = await FakeCluster.start()
  const store = async (topic: TopicDescription, offset: number, value: string): Promise<void> => {
    await using sink = await runSink(
      elasticsearchSink,
      { 'connection.url': cluster.url },
      { topics: { orders: topic } },
    )
    await sink.put([record('orders', offset, ['key', value])])
  }
  await store({ id: 'first', partitions: 1 }, 1_000, 'old')
  expect(cluster.documents.get('orders/key')?.version).toBe(1_000)
  await store({ ...later, partitions: 1 }, 0, 'new')
  expect(cluster.documents.get('orders/key')?.document).toEqual({ value: 'new' })
})

it.concurrent('skips an outdated record, unless its topic was created again while the task ran', async () => {
  await using cluster = await FakeCluster.start()
  cluster.mappings.set('orders', { _meta: { document_versions: 'offsets of topic first with 1 partitions' } })
  cluster.documents.set('orders/key', { version: 1_000, document: { value: 'stored' } })
  const topics = { orders: { id: 'first', partitions: 1 } }
  await using sink = await runSink(elasticsearchSink, { 'connection.url': cluster.url }, { topics })
  await sink.put([record('orders', 5, ['key', 'outdated'])])
  expect(cluster.documents.get('orders/key')?.document).toEqual({ value: 'stored' })
  topics.orders = { id: 'second', partitions: 1 }
  await sink.put([{ ...record('orders', 6, ['key', 'new']), timestamp: 1_700_000_000_000 }])
  expect(cluster.documents.get('orders/key')?.document).toEqual({ value: 'new' })
  expect(sink.reports.gauges.get('outdated_records')).toBe(1)
})

it.concurrent('keeps timestamps as the versions of an index that is deleted while the task runs', async () => {
  await using cluster = await FakeCluster.start()
  cluster.mappings.set('orders', { _meta: { document_versions: 'timestamps' } })
  await using sink = await runSink(elasticsearchSink, { 'connection.url': cluster.url })
  await sink.put([record('orders', 0, ['key', 'first'])])
  cluster.deleteIndices()
  await sink.put([record('orders', 1, ['key', 'second'])])
  expect(cluster.mappings.get('orders')?._meta).toEqual({ document_versions: 'timestamps' })
})

it.concurrent('stores new values in an index that has timestamp versions but no _meta entry', async () => {
  await using cluster = await FakeCluster.start()
  cluster.mappings.set('orders', { _meta: { document_versions: 'offsets of topic id-of-orders with 1 partitions' } })
  cluster.documents.set('orders/key', { version: 1_700_000_000_000, document: { value: 'old' } })
  await using sink = await runSink(elasticsearchSink, { 'connection.url': cluster.url })
  await sink.put([{ ...record('orders', 5, ['key', 'new']), timestamp: 1_700_000_000_001 }])
  expect(cluster.documents.get('orders/key')?.document).toEqual({ value: 'new' })
})

it.concurrent('stores the values that follow a truncation of the partition, although their offsets are smaller', async () => {
  await using cluster = await FakeCluster.start()
  cluster.mappings.set('orders', { _meta: { document_versions: 'offsets of topic id-of-orders with 1 partitions' } })
  await using sink = await runSink(elasticsearchSink, { 'connection.url': cluster.url })
  await sink.put([record('orders', 8, ['one', 'old']), record('orders', 9, ['two', 'old'])])
  expect(await sink.flush()).toMatchObject([{ offset: 10 }])
  await sink.put([record('orders', 5, ['three', 'new'])])
  await sink.put([record('orders', 6, ['one', 'new']), record('orders', 7, ['two', 'new'])])
  const stored = ['one', 'two'].map((key) => cluster.documents.get(`orders/${key}`)?.document)
  expect(stored).toEqual([{ value: 'new' }, { value: 'new' }])
  expect(await sink.flush()).toMatchObject([{ offset: 8 }])
})

it.concurrent.each([
  ['offsets of topic a with 3 partitions', 1_000],
  ['timestamps', 1_700_000_000_000],
])(
  'continues an index of an earlier release, whose versions are %s, when a key changes its partition',
  async (kind, version) => {
    await using cluster = await FakeCluster.start()
    cluster.mappings.set('orders', { _meta: { document_versions: kind } })
    cluster.documents.set('orders/key', { version, document: { value: 'old' } })
    await using sink = await runSink(
      elasticsearchSink,
      { 'connection.url': cluster.url },
      { topics: { orders: { id: 'a', partitions: 3 } } },
    )
    await sink.put([{ ...record('orders', 5, ['key', 'new']), partition: 1, timestamp: 1_700_000_000_002 }])
    await sink.put([{ ...record('orders', 1_001, ['key', 'late']), timestamp: 1_700_000_000_001 }])
    expect(cluster.documents.get('orders/key')?.document).toEqual({ value: 'new' })
  },
)

it.concurrent('skips a late record from the former partition of a key, in an index of an earlier release', async () => {
  await using cluster = await FakeCluster.start()
  cluster.mappings.set('orders', { _meta: { document_versions: 'offsets of topic a with 3 partitions' } })
  const topics = { orders: { id: 'a', partitions: 3 } }
  await using sink = await runSink(elasticsearchSink, { 'connection.url': cluster.url }, { topics })
  await sink.put([{ ...record('orders', 5, ['key', 'new']), partition: 1, timestamp: 1_700_000_000_002 }])
  await sink.put([{ ...record('orders', 1_001, ['key', 'late']), timestamp: 1_700_000_000_001 }])
  expect(cluster.documents.get('orders/key')?.document).toEqual({ value: 'new' })
})

it.concurrent.each(['insert', 'upsert'])('a delayed request of write.method=%s changes nothing', async (method) => {
  await using cluster = await FakeCluster.start()
  const config = { 'connection.url': cluster.url, 'write.method': method }
  await using sink = await runSink(elasticsearchSink, config, { topics: { orders: { id: 'a', partitions: 3 } } })
  for (const [offset, value] of ['first', 'second', null, 'last'].entries()) {
    const sent = { ...record('orders', offset, ['key', value ?? '']), timestamp: 1_700_000_000_000 }
    await sink.put([value === null ? { ...sent, value: { schema: null, value } } : sent])
  }
  for (const { path, text } of cluster.written.splice(0)) {
    await fetch(cluster.url + path, { method: 'POST', body: text })
    expect(cluster.documents.get('orders/key')?.document).toEqual({ value: 'last' })
  }
})

it.concurrent.each([
  ['was retried', true],
  ['was never retried', false],
])('a delayed upsert that %s does not bring back a deleted document', async (_, isRetried) => {
  await using cluster = await FakeCluster.start()
  const config = { 'connection.url': cluster.url, 'write.method': 'upsert' }
  await using sink = await runSink(elasticsearchSink, config)
  await sink.put([record('orders', 0, ['key', 'first'])])
  const [late] = cluster.written
  if (!isRetried) cluster.deleteIndices()
  await sink.put([{ ...record('orders', 1, ['key', '']), value: { schema: null, value: null } }])
  await fetch(cluster.url + late?.path, { method: 'POST', body: late?.text ?? '' })
  expect(cluster.documents.size).toBe(0)
  await sink.put([record('orders', 2, ['key', 'again'])])
  expect(cluster.documents.get('orders/key')?.document).toEqual({ value: 'again' })
})

it.concurrent('upserts although another writer changes the document between the read and the write', async () => {
  await using cluster = await FakeCluster.start()
  await using sink = await runSink(elasticsearchSink, { 'connection.url': cluster.url, 'write.method': 'upsert' })
  const changes = [
    () => cluster.documents.set('orders/key', { version: 1, document: { own: 1 } }),
    () => cluster.documents.delete('orders/key'),
    () => cluster.documents.set('orders/key', { version: 3, document: { own: 2 } }),
  ]
  cluster.intercept = (_, path) => (path.includes('_bulk') && changes.shift()?.(), null)
  await sink.put([record('orders', 0, ['key', 'new'])])
  expect(cluster.documents.get('orders/key')?.document).toEqual({ own: 2, value: 'new' })
})

it.concurrent('upserts as a user who may not read documents', async () => {
  await using cluster = await FakeCluster.start()
  cluster.intercept = (_, path) => (path.includes('_mget') ? 403 : null)
  await using sink = await runSink(elasticsearchSink, { 'connection.url': cluster.url, 'write.method': 'upsert' })
  await sink.put([record('orders', 0, ['key', 'new'])])
  expect(cluster.documents.get('orders/key')?.document).toEqual({ value: 'new' })
  expect(sink.reports.statuses[0]).toMatch(/warning: a delayed request can overwrite/)
})
