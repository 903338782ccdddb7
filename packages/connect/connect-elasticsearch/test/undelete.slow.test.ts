import { expect, it } from 'vitest'
import { create, startCluster, startTestWorker } from '../../connect/test/workers.ts'
import { elasticsearchSink } from '../src/index.ts'
import { FakeCluster, type Fields } from './fake-cluster.ts'

const POLL = { timeout: 20_000 }

it('a worker stores the records at the offsets that an undelete reuses', async () => {
  await using search = await FakeCluster.start()
  await using cluster = await startCluster({ nodes: 1, tieredStorage: true, topics: { events: {} }, timeoutMs: 40_000 })
  // Delay the sink's offset commits, because an undeleted topic reuses offsets only if they were not committed.
  const properties = { 'offset.flush.interval.ms': '3600000' }
  await using worker = await startTestWorker(cluster, { connectors: [elasticsearchSink], properties })
  const config = {
    'connector.class': 'elasticsearch-sink',
    'connection.url': search.url,
    topics: 'events',
    transforms: 'wrap',
    'transforms.wrap.type': 'org.apache.kafka.connect.transforms.HoistField$Value',
    'transforms.wrap.field': 'text',
  }
  await create(worker, 'index', config)
  await create(worker, 'stream', { ...config, 'data.stream.type': 'logs', 'data.stream.dataset': 'shop' })
  const texts = (index: string): readonly unknown[] =>
    [...search.documents].flatMap(([path, { document }]) =>
      path.startsWith(index) ? (document as Fields)['text'] : [],
    )
  const store = async (value: string): Promise<void> => {
    await cluster.send('events', [{ key: 'key', value }])
    await expect.poll(() => texts('events'), POLL).toEqual([value])
    await expect.poll(() => texts('logs'), POLL).toContain(value)
  }
  const { admin } = cluster.client
  await store('kept')
  await admin.backUpCluster()
  await store('lost')
  await store('also lost')
  await admin.deleteTopic('events', { skipBackup: true })
  await admin.undeleteTopic('events')
  await store('new')
  expect(search.documents.get('logs-shop-events/events+0+1+undelete1')?.document).toMatchObject({ text: 'new' })
})
