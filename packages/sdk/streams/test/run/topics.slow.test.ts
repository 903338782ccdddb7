import { json } from '@millrace/client'
import { type App, count, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { startCluster, startWorker, stateFolder } from './workers.ts'

interface Order {
  readonly city: string
  readonly at: number
}

function cities(): App {
  const app = streams('cities')
  app
    .stream('orders', { value: json<Order>(), at: ({ at }) => at })
    .keyBy(({ city }) => city)
    .window({ tumbling: '1h' })
    .aggregate('per-hour', { n: count() }, { emit: 'onChange' })
    .to('counts')
  return app
}

/** Defaults that would lose records, deletions and event times. */
const properties = {
  'log.message.timestamp.type': 'LogAppendTime',
  'log.retention.bytes': '1073741824',
  'log.cleaner.delete.retention.ms': '1',
}

it('internal topics have all settings on which results depend, whatever the defaults of the cluster are', async () => {
  const at = Date.UTC(2024, 0, 1, 12, 30)
  const records = [{ value: JSON.stringify({ city: 'Rome', at }) }]
  await using cluster = await startCluster({ properties, topics: { orders: { records }, counts: {} } })
  const { admin } = cluster.client
  // Create the topic as an earlier release did.
  await admin.createTopic({ name: 'cities-per-hour-repartition', configs: { 'retention.ms': '-1' } })
  // Use the cluster's own connection, because the standard ACLs for streams lack `alter-configs`.
  await using _ = await startWorker(cluster, cities(), { ...cluster.connection, stateDir: await stateFolder() })
  const [result] = await cluster.records('counts', { count: 1, timeoutMs: 60_000, value: json<object>() })
  expect(result?.value).toMatchObject({ key: 'Rome', start: Date.UTC(2024, 0, 1, 12), n: 1 })
  const settings = async (name: string): Promise<Record<string, string | null>> =>
    Object.fromEntries((await admin.topicConfigs(name)).map((entry) => [entry.name, entry.value]))
  expect(await settings('cities-per-hour-repartition')).toMatchObject({
    'retention.ms': '-1',
    'retention.bytes': '-1',
    'message.timestamp.type': 'CreateTime',
  })
  expect(await settings('cities-per-hour-changelog')).toMatchObject({
    'cleanup.policy': 'compact',
    'delete.retention.ms': '86400000',
    'message.timestamp.type': 'CreateTime',
  })
})

it('creates the dead letter topic, as it does output topics', async () => {
  await using cluster = await startCluster({
    topics: { lines: { records: [{ value: 'no JSON' }, { value: '"a"' }] } },
    properties: { 'auto.create.topics.enable': 'false' },
  })
  const app = streams('lines')
  app.stream('lines', { value: json<string>() }).to('copies')
  const onError = { deadLetter: 'failed-lines' }
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder(), onError })
  expect(await cluster.records('copies', { count: 1, timeoutMs: 60_000 })).toMatchObject([{ value: '"a"' }])
  expect(await cluster.records('failed-lines', { count: 1 })).toMatchObject([{ value: 'no JSON' }])
})

it.each(['a new topic', 'a topic that does not take it'])('a large record that fails goes to %s', async (kind) => {
  const large = 'x'.repeat(2_000_000)
  const configs = { 'max.message.bytes': '5000000' }
  const existing = kind === 'a new topic' ? {} : { failed: {} }
  await using cluster = await startCluster({ topics: { lines: { configs }, ...existing } })
  const app = streams('lines')
  app.stream('lines', { value: json<string>() }).to('copies')
  await using _ = await startWorker(cluster, app, {
    stateDir: await stateFolder(),
    onError: { deadLetter: 'failed' },
  })
  await cluster.send('lines', [{ value: large }, { value: '"a"' }])
  expect(await cluster.records('copies', { count: 1, timeoutMs: 60_000 })).toMatchObject([{ value: '"a"' }])
  const [failed] = await cluster.records('failed', { count: 1 })
  expect(failed?.value).toBe(kind === 'a new topic' ? large : null)
  const about = new Map(failed?.headers.map((header) => [header.key, Buffer.from(header.value ?? []).toString()]))
  expect(about.get('millrace-offset')).toBe('0')
  expect(about.has('millrace-missing')).toBe(kind !== 'a new topic')
})

it('refuses an application that shares internal topics or transactional ids with another one', async () => {
  await using cluster = await startCluster({ topics: { orders: {}, 'eu-orders': {}, sales: {}, 'eu-sales': {} } })
  const version = (name: string, topic: string, store: string): App => {
    const app = streams(name)
    app.stream(topic).aggregate(store, { n: count() })
    return app
  }
  // Run both applications as the same user, who can see both topologies.
  const start = async (app: App): Promise<void> =>
    (await startWorker(cluster, app, { ...cluster.connection, stateDir: await stateFolder() })).close()
  await start(version('shop', 'orders', 'eu-totals'))
  await expect(start(version('shop-eu', 'sales', 'totals'))).rejects.toThrow(
    'The applications shop-eu and shop would both use shop-eu-totals-changelog',
  )
  await start(version('shop-eu', 'sales', 'sums'))
  await start(version('shop', 'orders', 'eu-totals'))
  await start(version('store', 'eu-sales', 'all'))
  await expect(start(version('store-eu', 'sales', 'others'))).rejects.toThrow('would both use store-eu-sales')
})
