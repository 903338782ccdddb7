// Tests the sink and the source inside a worker.
import type { Worker } from '@millrace/connect'
import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { configure, startCluster, startTestWorker } from '../../connect/test/workers.ts'
import { s3Sink, s3Source } from '../src/index.ts'
import { S3Server } from '../../../core/s3/test/s3-server.ts'

let cluster: TestCluster
let worker: Worker
beforeAll(async () => {
  cluster = await startCluster()
  const properties = { 'value.converter': 'JsonConverter', 'value.converter.schemas.enable': 'false' }
  worker = await startTestWorker(cluster, { connectors: [s3Sink, s3Source], properties })
})
afterAll(async () => {
  await worker?.stop()
  await cluster?.close()
})

it('keeps both the old and the new records of a topic that is created again while the sink runs', async () => {
  await using server = await S3Server.start()
  const { admin } = cluster.client
  const own = { 'connector.class': 's3-sink', topics: 'orders', 'format.class': 'JsonFormat', 'flush.size': '2' }
  const send = (texts: readonly string[]) =>
    cluster.send(
      'orders',
      texts.map((text) => ({ value: JSON.stringify(text) })),
    )
  const stored = (): readonly string[] => server.keys.flatMap((key) => server.text(key).trim().split('\n')).toSorted()
  await admin.createTopic({ name: 'orders', partitions: 1 })
  await configure(worker, 'lake', { ...server.config, ...own })
  await send(['old 1', 'old 2', 'old 3', 'old 4', 'old 5'])
  await expect.poll(stored).toHaveLength(4)
  await admin.deleteTopic('orders')
  await admin.createTopic({ name: 'orders', partitions: 1 })
  await send(['new 1', 'new 2', 'new 3', 'new 4'])
  // The last record of the old topic was still buffered, and must be stored too.
  const texts = ['new 1', 'new 2', 'new 3', 'new 4', 'old 1', 'old 2', 'old 3', 'old 4', 'old 5']
  await expect.poll(stored).toEqual(texts.map((text) => JSON.stringify(text)))
  await fetch(`${worker.url}/connectors/lake`, { method: 'DELETE' })
})

it('does not store what the source has restored from the directory of the sink', async () => {
  await using server = await S3Server.start()
  const { admin } = cluster.client
  await admin.createTopic({ name: 'events', partitions: 1 })
  await cluster.send('events', [{ value: '{}' }])
  const own = { 'connector.class': 's3-sink', topics: 'events', 'format.class': 'JsonFormat', 'flush.size': '1' }
  await configure(worker, 'archive', { ...server.config, ...own })
  await configure(worker, 'restore', { ...server.config, 'connector.class': 's3-source', 's3.poll.interval.ms': '50' })
  // The sink consumes two records: the original, and the copy that the source restored.
  const committed = async (): Promise<unknown> => (await admin.groups.offsets('connect-archive'))[0]?.offset
  await expect.poll(committed).toBe(2)
  expect(server.keys).toEqual(['topics/events/partition=0/events+0+0000000000.json'])
  await fetch(`${worker.url}/connectors/restore`, { method: 'DELETE' })
  await fetch(`${worker.url}/connectors/archive`, { method: 'DELETE' })
})

it.each(['same', 'renamed'])('stores a record that inherits the headers of a copy in the %s topic', async (topic) => {
  await using server = await S3Server.start()
  server.put('topics/same/partition=0/same+0+0000000007.json', '{}\n')
  const { admin } = cluster.client
  const derived = `from-${topic}`
  for (const name of [topic, derived]) await admin.createTopic({ name, partitions: 1 })
  await configure(worker, `read-${topic}`, {
    ...server.config,
    'connector.class': 's3-source',
    's3.poll.interval.ms': '3600000',
    transforms: 'route',
    'transforms.route.type': 'org.apache.kafka.connect.transforms.RegexRouter',
    'transforms.route.regex': 'same',
    'transforms.route.replacement': topic,
  })
  const [copy] = await cluster.records(topic, { count: 1 })
  await cluster.send(derived, [{ value: '{}', headers: copy?.headers ?? [] }])
  const own = { topics: `${topic},${derived}`, 'format.class': 'JsonFormat', 'flush.size': '1' }
  await configure(worker, topic, { ...server.config, 'connector.class': 's3-sink', ...own })
  await expect.poll(() => admin.groups.offsets(`connect-${topic}`)).toMatchObject([{ offset: 1 }, { offset: 1 }])
  expect(server.keys.map((key) => key.split('/')[1])).toEqual([derived, 'same'])
  for (const name of [topic, `read-${topic}`]) await fetch(`${worker.url}/connectors/${name}`, { method: 'DELETE' })
})
