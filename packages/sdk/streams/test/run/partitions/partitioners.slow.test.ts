import { MillraceError } from '@millrace/base'
import { Client, json, text } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { type App, count, type StreamRecord, streams } from '@millrace/streams'
import { expect, it, vi } from 'vitest'
import { LOG } from '../application.ts'
import { startCluster, stateFolder } from '../workers.ts'
import { collecting, each, expire, KEYS, placed, results, start } from './counting.ts'

const topics = { events: { partitions: 3 }, out: {} }

it('keeps the records of a key together and in order, wherever their producers put them', async () => {
  await using cluster = await startCluster({ topics })
  const inPartition = (value: string, partition: number) => placed(value, 1).map((own) => ({ ...own, partition }))
  await cluster.send('events', [...inPartition('a', 2), ...placed('b', 3, { partitioner: 'crc32' })])
  await using worker = await start(cluster, collecting())
  await expect.poll(() => results(cluster)).toEqual(each('ab'))
  for (const key of KEYS) await expect.poll(() => worker.store('seen').get(key)).toEqual({ all: ['a', 'b'] })
  await using _ = await start(cluster, collecting())
  for (const partition of [2, 1, 0]) await cluster.send('events', inPartition(`${partition}`, partition))
  await expect.poll(() => results(cluster)).toEqual(each('ab210'))
})

it('a new table keeps the latest value of a key whose older one is deep in the backlog of another partition', async () => {
  await using cluster = await startCluster({ topics })
  const timestamp = Date.now() - 60_000
  const backlog = Array.from({ length: 10_000 }, () => ({
    key: 'other',
    value: 'x'.repeat(200),
    partition: 1,
    timestamp,
  }))
  for (let round = 0; round < 3; round++) await cluster.send('events', backlog)
  await cluster.send('events', [
    { key: 'ada', value: 'old', partition: 1, timestamp },
    { key: 'ada', value: 'new', partition: 0 },
  ])
  const app = streams('app')
  app.table('events', { value: text })
  await using worker = await start(cluster, app)
  await cluster.caughtUp('app')
  expect(await worker.store('events').get('ada')).toBe('new')
})

it('a table keeps the latest value of a key whose older one is far behind a record from a fast clock', async () => {
  await using cluster = await startCluster({ topics })
  const timestamp = Date.now() - 60_000
  const backlog = Array.from({ length: 100 }, () => ({
    key: 'other',
    value: 'x'.repeat(9000),
    partition: 1,
    timestamp,
  }))
  await cluster.send(
    'events',
    placed('fast', 1, { timestamp: timestamp + 1_800_000 }).map((own) => ({ ...own, partition: 1 })),
  )
  for (let round = 0; round < 6; round++) await cluster.send('events', backlog)
  await cluster.send('events', [
    { key: 'ada', value: 'old', partition: 1, timestamp },
    { key: 'ada', value: 'new', partition: 0 },
  ])
  const app = streams('app')
  app.table('events', { value: text })
  await using worker = await start(cluster, app)
  await cluster.caughtUp('app')
  expect(await worker.store('events').get('ada')).toBe('new')
})

it('reads each partition once for all tasks of a worker', async () => {
  await using cluster = await startCluster({ topics: { ...topics, events: { partitions: 12 } } })
  using opened = vi.spyOn(Client.prototype, 'consumer')
  await using worker = await start(cluster, collecting())
  await expect.poll(() => worker.tasks.filter(({ state }) => state === 'running')).toHaveLength(12)
  await cluster.send('events', placed('a', 12))
  await expect.poll(() => results(cluster)).toEqual(each('a'))
  expect(
    opened.mock.calls.filter(([options]) => JSON.stringify(Object(options).assign ?? []).includes('"events"')),
  ).toHaveLength(12)
})

it('finds the rows of a table whose JSON keys have spaces and another field order', async () => {
  await using cluster = await startCluster({ topics: { ...topics, prices: { partitions: 3 } } })
  await cluster.send(
    'prices',
    KEYS.map((id) => ({ key: `{"zone": "\\u00e9", "id": "${id}"}`, value: 'found' })),
  )
  await cluster.send('events', placed('', 3))
  const app = streams('app')
  const prices = app.table('prices', { key: json<object>(), value: text })
  app
    .stream('events')
    .join(
      'priced',
      prices,
      { kind: 'left', key: (_, { key: id }) => ({ id, zone: 'é' }) },
      (_, price) => price ?? 'missed',
    )
    .to('out')
  await using _ = await start(cluster, app)
  await expect.poll(() => results(cluster)).toEqual(each('found'))
})

function ownKey<K>(_: string, { key }: StreamRecord<K | null, string>): K | null {
  return key
}

function pricing(name: string, by: 'key' | 'lookup'): App {
  const app = streams(name)
  const [events, prices] = [
    app.stream('events', { value: text }),
    app.table('prices', { value: text, partitioner: 'crc32' }),
  ]
  const merge = (_: string, price: string | null): string | null => price ?? 'none'
  const joined =
    by === 'key'
      ? events.join('priced', prices, { kind: 'left' }, merge)
      : events.join('looked-up', prices, { kind: 'left', key: ownKey<string> }, merge)
  joined.to('out')
  return app
}

it.each(['key', 'lookup'] as const)('joins by %s with a table that another partitioner has written', async (by) => {
  await using cluster = await startCluster({ topics: { ...topics, prices: { partitions: 3 } } })
  await cluster.send('prices', placed('1', 3, { partitioner: 'crc32' }))
  await cluster.send('events', placed('', 3, { timestamp: Date.now() + 1 }))
  await using _ = await start(cluster, pricing('app', by))
  await expect.poll(() => results(cluster)).toEqual(each('1'))
})

it('adds a repartitioned join to a table of another partitioner', async () => {
  await using cluster = await startCluster({ topics: { ...topics, prices: { partitions: 3 } } })
  await cluster.send('prices', placed('1', 3, { partitioner: 'crc32' }))
  await cluster.send('events', placed('a', 3, { partitioner: 'crc32', timestamp: Date.now() + 1 }))
  await using first = await start(cluster, pricing('app', 'key'))
  await expect.poll(() => results(cluster)).toEqual(each('1'))
  await first.close()
  await cluster.send('prices', placed('2', 3, { partitioner: 'crc32' }))
  await using _ = await start(cluster, pricing('app', 'lookup'))
  await cluster.send('events', placed('b', 3, { partitioner: 'crc32', timestamp: Date.now() + 1 }))
  await expect.poll(() => results(cluster)).toEqual(each('2'))
})

/** Counts events, and keeps a table. If `isJoined`, the events meet that table before they are counted. */
function counting(name: string, { isJoined = false, isRekeyed = false, hasDetour = false }): App {
  const app = streams(name)
  const [read, prices] = [
    app.stream('events', { value: text }),
    app.table('prices', { value: text, partitioner: 'crc32' }),
  ]
  const events = isRekeyed ? read.repartition('moved') : read
  prices.changes().to('copies')
  events.aggregate('counts', { n: count() })
  const joined = hasDetour ? events.repartition('to-prices') : events
  if (isJoined) joined.join('priced', prices, { kind: 'left' }, (_, price) => price ?? 'none').to('out')
  return app
}

it.each([false, true])(
  'refuses to join state of two partitioners, and advises a way that works (repartitioned: %s)',
  async (isRekeyed) => {
    await using cluster = await startCluster({ topics: { ...topics, prices: { partitions: 3 }, copies: {} } })
    await cluster.send('prices', placed('1', 3, { partitioner: 'crc32' }))
    await cluster.send('events', placed('a', 3, { timestamp: Date.now() + 1 }))
    await using first = await start(cluster, counting('app', { isRekeyed }))
    await cluster.records('copies', { count: KEYS.length })
    await expect.poll(() => first.store('counts').get('key-0')).toEqual({ n: 1 })
    await first.close()
    await cluster.send('events', placed('b', 3))
    await expect(start(cluster, counting('app', { isJoined: true, isRekeyed }))).rejects.toThrow(/would miss rows/)
    await using second = await start(cluster, counting('app', { isJoined: true, isRekeyed, hasDetour: true }))
    await expect.poll(() => results(cluster)).toEqual(each('1'))
    for (const key of KEYS) await expect.poll(() => second.store('counts').get(key)).toEqual({ n: 2 })
  },
)

it('places new repartitioned state like the table that it joins, and leaves it there without the join', async () => {
  await using cluster = await startCluster({ topics: { ...topics, prices: { partitions: 3 }, copies: {} } })
  await cluster.send('prices', placed('1', 3, { partitioner: 'crc32' }))
  const copying = streams('app')
  copying.table('prices', { value: text, partitioner: 'crc32' }).changes().to('copies')
  await using first = await start(cluster, copying)
  await cluster.records('copies', { count: KEYS.length })
  await first.close()
  for (const n of [1, 2, 3]) {
    await cluster.send('events', placed('', 3))
    await using worker = await start(cluster, counting('app', { isJoined: n !== 2, isRekeyed: true }))
    for (const key of KEYS) await expect.poll(() => worker.store('counts').get(key)).toEqual({ n })
    await expect.poll(() => results(cluster)).toEqual(each('1'))
  }
})

it('counts a repartitioned JSON Schema key together in any order of its fields', async () => {
  await using cluster = await startCluster({ topics, registry: true })
  const key = schemaRegistry({ url: cluster.registry }).json<object>({ schema: { type: 'object' } })
  const usual = (id: string): object => ({ zone: { y: 1, x: 2 }, id })
  const other = (id: string): object => ({ id, zone: { x: 2, y: 1 } })
  for (const [at, keyOf] of [usual, usual, other].entries()) {
    const app = streams('app')
    app.stream('events', { key }).repartition('moved').aggregate('counts', { n: count() })
    await cluster.send(
      'events',
      KEYS.map((id) => ({ key: keyOf(id), value: '' })),
      { key },
    )
    await using worker = await start(cluster, app)
    for (const id of KEYS)
      await expect.poll(() => worker.store<unknown, object>('counts').get(other(id))).toEqual({ n: at + 1 })
  }
})

const KEY = { type: 'record', name: 'Key', fields: [{ name: 'id', type: 'int' }] } as const
const byId = (value: string, more = {}) => KEYS.map((_, id) => ({ key: { id, ...more }, value }))

it('counts a registry key together after its schema has evolved at the producer', async () => {
  await using cluster = await startCluster({ topics, registry: true })
  const registry = schemaRegistry({ url: cluster.registry })
  await cluster.send('events', byId(''), { key: registry.avro({ schema: { ...KEY, doc: 'first' } }) })
  const app = streams('app')
  app
    .stream('events', { key: registry.avro<{ id: number }>({ schema: KEY }) })
    .aggregate('counts', { n: count() })
    .changes()
    .keyBy((_, { key }) => `key-${key.id}`)
    .to('out')
  await using worker = await start(cluster, app)
  await expect.poll(() => results(cluster)).toEqual(each({ n: 1 }))
  const fields = [{ name: 'region', type: 'string', default: '' }, ...KEY.fields]
  await cluster.send('events', byId('', { region: 'eu' }), { key: registry.avro({ schema: { ...KEY, fields } }) })
  await expect.poll(() => results(cluster)).toEqual(each({ n: 2 }))
  for (const id of KEYS.keys())
    await expect.poll(() => worker.store<unknown, object>('counts').get({ id })).toEqual({ n: 2 })
})

it.each(['its own key', 'the option key'])('a stream finds the rows of another key schema by %s', async (by) => {
  await using cluster = await startCluster({ topics: { ...topics, prices: { partitions: 3 } }, registry: true })
  const registry = schemaRegistry({ url: cluster.registry })
  for (const topic of ['prices', 'events'])
    await cluster.send(topic, byId('1'), { key: registry.avro({ schema: { ...KEY, 'connect.name': topic } }) })
  const app = streams('app')
  const key = registry.avro<{ id: number }>({ schema: KEY })
  const [events, prices] = [app.stream('events', { key, value: text }), app.table('prices', { key, value: text })]
  const merge = (_: string, price: string | null): string => price ?? 'none'
  const joined =
    by === 'its own key'
      ? events.join('priced', prices, { kind: 'left' }, merge)
      : events.join('priced', prices, { kind: 'left', key: ownKey<{ id: number }> }, merge)
  joined.keyBy((_, record) => `key-${record.key?.id}`).to('out')
  await using _ = await start(cluster, app)
  await expect.poll(() => results(cluster)).toEqual(each('1'))
})

it('finds the rows of a table by the option key after the application has got a new key schema', async () => {
  await using cluster = await startCluster({ topics: { ...topics, prices: { partitions: 3 } }, registry: true })
  const registry = schemaRegistry({ url: cluster.registry })
  const written = { key: registry.avro({ schema: KEY }) }
  await cluster.send('prices', byId('1'), written)
  for (const [value, schema] of Object.entries({ a: KEY, b: { ...KEY, doc: 'second' } })) {
    const app = streams('app')
    const key = registry.avro<{ id: number }>({ schema })
    const prices = app.table('prices', { key, value: text })
    app
      .stream('events', { key, value: text })
      .join('priced', prices, { kind: 'left', key: ownKey<{ id: number }> }, (event, price) => `${event}${price}`)
      .keyBy((_, record) => `key-${record.key?.id}`)
      .to('out')
    await using _ = await start(cluster, app)
    await cluster.send('events', byId(value), written)
    await expect.poll(() => results(cluster)).toEqual(each(`${value}1`))
  }
})

it('continues a first start on a trimmed topic although only one task has claimed its partitions', async () => {
  await using cluster = await startCluster({ topics: { events: { partitions: 4 }, names: { partitions: 2 }, out: {} } })
  await cluster.send('events', placed('old', 4))
  await expire(cluster, 'events', 4)
  const app = streams('app')
  app.stream('events', { value: text }).join('named', app.table('names'), { kind: 'left' }, String).to('out')
  const { admin } = cluster.client
  const offsets = admin.offsets.bind(admin)
  using unavailable = vi
    .spyOn(admin, 'offsets')
    .mockImplementation((topic, partition) =>
      topic === 'events' && partition === 1
        ? Promise.reject(new MillraceError('REQUEST_REFUSED', 'unavailable', { retriable: true }))
        : offsets(topic, partition),
    )
  await using first = await app.run({ client: cluster.client, stateDir: await stateFolder(), log: LOG })
  await expect
    .poll(async () => (await admin.groups.offsets('app')).filter(({ topic }) => topic === 'events'))
    .toHaveLength(2)
  await first.close()
  unavailable.mockRestore()
  await cluster.send('events', placed('new', 4))
  await using second = await start(cluster, app)
  await Promise.race([second.finished, cluster.records('out', { count: KEYS.length })])
  expect(await results(cluster)).toEqual(each('new'))
})
