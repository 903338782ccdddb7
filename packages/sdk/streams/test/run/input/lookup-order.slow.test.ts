import { setTimeout } from 'node:timers/promises'
import { text } from '@millrace/client'
import { type App, type Stream, streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it, vi } from 'vitest'
import { LOG } from '../application.ts'
import { each, expire, KEYS, placed, start } from '../partitions/counting.ts'
import { startCluster, stateFolder } from '../workers.ts'

const topics = { events: { partitions: 3 }, prices: { partitions: 3 }, out: {} }

type Texts = Stream<string, string>
type Way = (stream: Texts, name: string) => Texts

const WAYS = {
  directly: (stream) => stream,
  repartition: (stream, name) => stream.repartition(name),
  keyBy: (stream) => stream.keyBy((_, { key }) => key),
  'two repartitions': (stream, name) => stream.repartition(`${name}-1`, { partitions: 1 }).repartition(`${name}-2`),
} satisfies Record<string, Way>

interface Sides {
  readonly events?: Way
  readonly prices?: Way
  readonly options?: { readonly at?: () => number; readonly partitioner?: 'murmur2' }
}

function joining({ events = WAYS.directly, prices, options }: Sides): App {
  const app = streams('app', { idle: '2s' })
  const formats = { value: text, ...(options?.partitioner && { partitioner: options.partitioner }) }
  const table = prices
    ? prices(app.stream('prices', formats) as Texts, 'moved-prices').toTable('latest')
    : app.table('prices', formats)
  events(app.stream('events', { value: text, ...options }) as Texts, 'moved-events')
    .join('priced', table, { kind: 'left' }, (event, price) => `${event}${price ?? '-'}`)
    .to('out', text)
  return app
}

/** Writes a price for each digit and an event for each letter, with all keys. */
async function write(cluster: TestCluster, values: string): Promise<void> {
  for (const value of values) await cluster.send(/\d/.test(value) ? 'prices' : 'events', placed(value, 3))
}

async function joined(cluster: TestCluster, events: number): Promise<object> {
  const records = await cluster.records('out', { value: text, count: events * KEYS.length })
  const byKey = Map.groupBy(records, ({ key }) => key)
  return Object.fromEntries(Array.from(byKey, ([key, own]) => [key, own.map(({ value }) => value).join(' ')]))
}

/** Holds back the records of a side before its repartition topic. */
function after(released: Promise<unknown>): Way {
  return (stream, name) => stream.mapAsync((value) => released.then(() => value)).repartition(name)
}

it.each([
  ['directly', 'repartition', 'exactlyOnce'],
  ['directly', 'keyBy', 'atLeastOnce'],
  ['directly', 'two repartitions', 'exactlyOnce'],
  ['repartition', null, 'exactlyOnce'],
  ['keyBy', null, 'atLeastOnce'],
  ['two repartitions', null, 'exactlyOnce'],
  ['repartition', 'repartition', 'exactlyOnce'],
] as const)('a backlog of events (%s) sees the prices (%s) of its time, with %s', async (events, prices, guarantee) => {
  await using cluster = await startCluster({ topics })
  await write(cluster, 'a1b2c3')
  const app = joining({ events: WAYS[events], ...(prices && { prices: WAYS[prices] }) })
  await using _ = await start(cluster, app, { guarantee })
  expect(await joined(cluster, 3)).toEqual(each('a- b1 c2'))
  await write(cluster, '4d5e6')
  expect(await joined(cluster, 5)).toEqual(each('a- b1 c2 d4 e5'))
})

it('a backlog that is joined by the option key sees the prices of its time', async () => {
  await using cluster = await startCluster({ topics })
  await write(cluster, 'a1b2c3')
  const app = streams('app')
  const key = (_: string, record: { readonly key: string | null }) => KEYS.at(KEYS.indexOf(`${record.key}`) - 1) ?? null
  app
    .stream('events', { value: text })
    .join('priced', app.table('prices', { value: text }), { key }, (event, price) => event + price)
    .to('out', text)
  await using _ = await start(cluster, app)
  expect(await joined(cluster, 2)).toEqual(each('b1 c2'))
})

it('leaves an input its tasks if it is joined with a repartition topic of a given size', async () => {
  await using cluster = await startCluster({ topics: { ...topics, taxes: { partitions: 3 } } })
  await cluster.send('taxes', placed('%', 3))
  await write(cluster, '1a')
  const app = streams('app')
  app
    .stream('events', { value: text })
    .repartition('moved', { partitions: 3 })
    .join('taxed', app.table('taxes', { value: text }), {}, (event, tax) => event + tax)
    .join('priced', app.table('prices', { value: text }), { key: () => 'key-0' }, (event, price) => event + price)
    .to('out', text)
  await using _ = await start(cluster, app)
  expect(await joined(cluster, 1)).toEqual(each('a%1'))
})

it.each(['events', 'prices'] as const)('write times decide if the %s are repartitioned', async (side) => {
  await using cluster = await startCluster({ topics })
  await write(cluster, 'a1b2c3')
  const eventTime = Date.now() - 60_000
  await using _ = await start(cluster, joining({ [side]: WAYS.repartition, options: { at: () => eventTime } }))
  expect(await joined(cluster, 3)).toEqual(each('a- b1 c2'))
  const records = await cluster.records('out', { value: text })
  expect(records).toMatchObject(records.map(() => ({ timestamp: eventTime, headers: [] })))
})

it('an event misses no earlier row if several tasks repartition the table', async () => {
  await using cluster = await startCluster({ topics })
  await write(cluster, '1a2')
  const prices: Way = (stream, name) =>
    stream
      .mapAsync((price, { key }) => setTimeout(key === KEYS[0] ? 300 : 0, price))
      .repartition(name, { partitions: 1 })
  const app = joining({
    prices: (stream, name) => WAYS.keyBy(prices(stream, name)),
    options: { partitioner: 'murmur2' },
  })
  await using _ = await start(cluster, app)
  expect(await joined(cluster, 1)).toEqual(each(expect.stringMatching(/^a[12]$/)))
})

it('waits for a task that is stuck, says so, and can stop meanwhile', async () => {
  await using cluster = await startCluster({ topics })
  await write(cluster, '1a')
  const [released, warn] = [Promise.withResolvers<void>(), vi.fn<typeof LOG.warn>()]
  await using worker = await start(cluster, joining({ prices: after(released.promise) }), { log: { ...LOG, warn } })
  await expect
    .poll(() => warn.mock.calls)
    .toContainEqual([{ topic: 'prices', partition: 0, offset: 0 }, expect.stringContaining('a step waits')])
  const closed = worker.close()
  released.resolve()
  await closed
  expect(await cluster.records('out')).toEqual([])
  await using _ = await start(cluster, joining({ prices: after(released.promise) }))
  expect(await joined(cluster, 1)).toEqual(each('a1'))
})

it('does not wait for transaction markers, aborted records or deleted records', async () => {
  await using cluster = await startCluster({ topics })
  await (await start(cluster, joining({ prices: WAYS.repartition }))).close()
  await write(cluster, '0')
  await expire(cluster, 'prices', 3)
  await using _ = await start(cluster, joining({ prices: WAYS.repartition }), { onOutOfRange: 'earliest' })
  await write(cluster, 'a')
  expect(await joined(cluster, 1)).toEqual(each('a-'))
  await using producer = cluster.client.producer({ transactionalId: 'prices' })
  const records = (price: string) => placed(price, 3).map((record) => ({ ...record, topic: 'prices' }))
  await producer.transaction((open) => open.sendAll(records('1')))
  const aborted = producer.transaction((open) => open.sendAll(records('2')).then(() => Promise.reject(new Error('no'))))
  await expect(aborted).rejects.toThrow('no')
  await write(cluster, 'b')
  expect(await joined(cluster, 2)).toEqual(each('a- b1'))
})

it('does not wait for its own commits if a task repartitions records for itself', async () => {
  await using cluster = await startCluster({ topics })
  await write(cluster, '1a')
  const app = streams('app')
  const prices = app.table('prices', { value: text })
  app
    .stream('events', { value: text })
    .join('own', prices, {}, (event, price) => event + price)
    .join('other', prices, { key: () => 'key-0' }, (event, price) => event + price)
    .to('out', text)
  await using _ = await start(cluster, app)
  expect(await joined(cluster, 1)).toEqual(each('a11'))
})

it("does not ask for the group's offsets while a repartitioned table stays the same", async () => {
  await using cluster = await startCluster({ topics })
  await write(cluster, '1a')
  const app = joining({ prices: WAYS.repartition, options: { partitioner: 'murmur2' } })
  await using _ = await app.run({ client: cluster.client, stateDir: await stateFolder(), log: LOG })
  await joined(cluster, 1)
  using poll = vi.spyOn(cluster.client.admin.groups, 'offsets')
  await write(cluster, 'bc')
  expect(await joined(cluster, 3)).toEqual(each('a1 b1 c1'))
  expect(poll).not.toHaveBeenCalled()
})

it.each([
  ['directly', undefined],
  ['directly', 'murmur2'],
  ['keyBy', undefined],
] as const)('an event misses no earlier row of a foreign-key join: %s, partitioner %s', async (way, partitioner) => {
  await using cluster = await startCluster({ topics: { ...topics, currencies: { partitions: 3 } } })
  await cluster.send(
    'currencies',
    ['1', '2'].map((key) => ({ key, value: `€${key}` })),
  )
  await write(cluster, '1ab')
  const app = streams('app', { idle: '2s' })
  const formats = { value: text, ...(partitioner && { partitioner }) }
  const prices = app
    .table('prices', formats)
    .join('in-currency', app.table('currencies', formats), { key: (price) => price }, (_, currency) => currency)
  WAYS[way](app.stream('events', formats) as Texts)
    .join('priced', prices, { kind: 'left' }, (event, price) => `${event}${price ?? '-'}`)
    .to('out', text)
  await using _ = await start(cluster, app)
  expect(await joined(cluster, 2)).toEqual(each('a€1 b€1'))
  await write(cluster, '2c')
  expect(await joined(cluster, 3)).toEqual(each('a€1 b€1 c€2'))
})

/** Joins the events with the result of a foreign-key join, and then with a table of its own. */
function taxed(): App {
  const app = streams('app', { idle: '2s' })
  const formats = { value: text }
  const prices = app
    .table('prices', formats)
    .join('in-currency', app.table('currencies', formats), { key: (price) => price }, (_, currency) => currency)
  app
    .stream('events', formats)
    .join('priced', prices, { kind: 'left' }, (event, price) => `${event}${price ?? '-'}`)
    .join('taxed', app.table('taxes', formats), { kind: 'left' }, (event, tax) => `${event}${tax ?? '-'}`)
    .to('out', text)
  return app
}

it.each([{}, { until: 'end' }] as const)(
  'an event that waits for a foreign-key join sees no later rows of another table: %o',
  async (options) => {
    const others = { currencies: { partitions: 3 }, taxes: { partitions: 3 } }
    await using cluster = await startCluster({ topics: { ...topics, ...others } })
    await cluster.send('currencies', [{ key: '1', value: '€' }])
    await write(cluster, '1')
    for (const [at, event] of ['a', 'b', 'c'].entries()) {
      await write(cluster, event)
      await cluster.send('taxes', placed(`${at}`, 3))
    }
    await using worker = await start(cluster, taxed(), options)
    if ('until' in options) await worker.finished
    expect(await joined(cluster, 3)).toEqual(each('a€- b€0 c€1'))
  },
)
