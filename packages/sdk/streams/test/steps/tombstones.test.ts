import { json } from '@millrace/client'
import { type App, count, type OutputOptions, type Stream, streams, testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'

type Order = { total: number }
type Orders = Stream<string | null, Order>
type Results = {
  to(topic: string, value: undefined, options: Pick<OutputOptions<string>, 'tombstones'>): unknown
  toTable(name: string): unknown
}
type Step = (orders: Orders, app: App) => Results

const total = (order: Order): number => order.total
const isPaid = (order: Order): boolean => order.total > 0
const KEEP = { keep: '1h' } as const

const KEEPING: Readonly<Record<string, Step>> = {
  nothing: (orders) => orders,
  map: (orders) => orders.map(total),
  peek: (orders) => orders.peek((order) => void order.total),
  merge: (orders, app) => orders.merge(app.stream('others')),
  mapAsync: (orders) => orders.mapAsync(async (order) => order.total),
  predict: (orders) => orders.predict((all) => all.map(total)),
  'repartition and map': (orders) => orders.repartition('moved').map(total),
  'a left join': (orders, app) => orders.join('priced', app.table('prices'), { kind: 'left' }, total),
  'a left join with a global table': (orders, app) =>
    orders.join('priced', app.globalTable('prices'), { kind: 'left', key: (order: Order) => `${order.total}` }, total),
  'a left asOf': (orders, app) => orders.asOf('priced', app.table('prices'), { ...KEEP, kind: 'left' }, total),
  'an asOf that holds its records back': (orders, app) =>
    orders.asOf('priced', app.stream('prices').repartition('moved'), { ...KEEP, kind: 'left' }, total),
}

const SELECTING: Readonly<Record<string, Step>> = {
  filter: (orders) => orders.filter(isPaid),
  'a filter on the key': (orders) => orders.filter((_, { key }) => key === 'ada'),
  'a filter that accepts null': (orders) => orders.filter((order, { key }) => key !== null && order?.total !== 0),
  'filter and repartition': (orders) => orders.filter(isPaid).repartition('moved'),
  flatMap: (orders) => orders.flatMap((order) => (isPaid(order) ? [order] : [])),
  branch: (orders) => orders.branch({ paid: isPaid }).paid,
  'the rest of a branch': (orders) => orders.branch({ free: (order) => !isPaid(order) }).rest,
  'an inner join': (orders, app) => orders.join('priced', app.table('prices'), {}, total),
  'an inner asOf': (orders, app) => orders.asOf('priced', app.table('prices'), KEEP, total),
}

const REKEYING: Readonly<Record<string, Step>> = {
  keyBy: (orders) => orders.keyBy((order) => `${order.total}`),
  'a join by the option key': (orders, app) =>
    orders.join('priced', app.table('prices'), { kind: 'left', key: (order: Order) => `${order.total}` }, total),
}

/** Writes and deletes the keys `ada` and `bob`, of which only `ada` passes the steps that select. */
async function run(build: (orders: Orders, app: App) => unknown, options = {}, { isRestarted = false } = {}) {
  const app = streams('shop')
  app.stream('prices')
  build(app.stream('orders', { value: json<Order>(), ...options }), app)
  const errors: string[] = []
  const driver = testDriver(app, { onError: ({ message }) => errors.push(message) })
  driver.topic('prices').send({ key: 'ada', value: Buffer.of(1) })
  driver.advance(1)
  driver.topic('orders').send({ key: 'ada', value: { total: 5 } })
  driver.topic('orders').send({ key: 'bob', value: { total: 0 } })
  for (const key of ['ada', 'bob']) driver.topic('orders').send({ key, value: null })
  await driver.settled()
  if (isRestarted) driver.restart()
  driver.advance('1m')
  const written = (topic = 'out'): string[] =>
    driver
      .topic(topic)
      .read()
      .map(({ key, value }) => `${value === null ? '-' : '+'}${String(key)}`)
  return { driver, errors, written }
}

it.each(Object.entries(KEEPING))('a tombstone follows its record through %s', async (_, step) => {
  const { errors, written } = await run(
    (orders, app) => step(orders, app).to('out', undefined, {}),
    {},
    { isRestarted: true },
  )
  expect(written().toSorted((a, b) => a.slice(1).localeCompare(b.slice(1)))).toEqual(['+ada', '-ada', '+bob', '-bob'])
  expect(errors).toEqual([])
})

it.each(Object.entries({ ...KEEPING, ...SELECTING }))('a tombstone deletes its row after %s', async (_, step) => {
  const { driver, errors } = await run((orders, app) => step(orders, app).toTable('latest'))
  expect([driver.store('latest').entries(), errors]).toEqual([[], []])
})

it.each(Object.entries(SELECTING))('an output after %s gets only the tombstones that it asks for', async (_, step) => {
  const { errors, written } = await run((orders, app) => {
    const results = step(orders, app)
    results.to('out', undefined, {})
    results.to('all', undefined, { tombstones: 'forward' })
    results.to('none', undefined, { tombstones: 'skip' })
    results.to('some', undefined, { tombstones: (key) => key === 'ada' })
  })
  expect(['out', 'all', 'none', 'some'].map((topic) => written(topic).join())).toEqual([
    '+ada',
    '+ada,-ada,-bob',
    '+ada',
    '+ada,-ada',
  ])
  expect(errors).toEqual(Array(2).fill(expect.stringContaining('whose tombstones out gets with the option tombstones')))
})

it('a table after a filter writes the tombstones of the keys that have passed', async () => {
  const { errors, written } = await run((orders) => orders.filter(isPaid).toTable('paid').to('out'))
  expect([written(), errors]).toEqual([['+ada', '-ada'], []])
})

it.each(Object.entries(REKEYING))('a tombstone fails in %s only if a later step needs it', async (_, step) => {
  const failures = async (end: (results: Results) => unknown): Promise<string[]> =>
    (await run((orders, app) => end(step(orders, app)))).errors
  const refusals = Array(2).fill(expect.stringContaining("set tombstones: 'skip'"))
  expect(await failures((results) => results.toTable('latest'))).toEqual(refusals)
  expect(await failures((results) => results.to('out', undefined, {}))).toEqual(refusals)
  expect(await failures((results) => results.to('out', undefined, { tombstones: 'skip' }))).toEqual([])
})

it.each<[string, (orders: Orders) => { to(topic: string): void }]>([
  ['an aggregate', (orders) => orders.aggregate('step', { n: count() })],
  ['a window', (orders) => orders.window({ tumbling: '1s' }).aggregate('step', { n: count() }, { emit: 'onClose' })],
  ['a join of streams', (orders) => orders.join('step', orders, { within: '1s' }, total)],
  ['process', (orders) => orders.process('step', { onRecord: (order) => [order.total] })],
])('a tombstone is no event for %s, and harms no step before it', async (_, step) => {
  const direct = await run((orders) => step(orders.filter(isPaid)).to('out'))
  expect(direct.driver.counters('step')['withoutValue']).toBeGreaterThanOrEqual(2)
  const rekeyed = await run((orders) => step(orders.keyBy(() => 'all') as Orders).to('out'))
  expect(rekeyed.driver.counters('keyBy 1')).toEqual({ withoutValue: 2 })
  expect([...direct.errors, ...rekeyed.errors]).toEqual([])
})

it('a table of the stream applies deletions under another key', async () => {
  const { driver, errors } = await run((orders, app) => {
    const table = orders.toTable('latest')
    table.groupBy(() => 'all').aggregate('counts', { n: count() })
    table
      .join('priced', app.table('prices'), { key: () => 'ada' }, total)
      .changes()
      .toTable('joined')
  })
  expect([driver.store('counts').get('all'), driver.store('joined').entries(), errors]).toEqual([{ n: 0 }, [], []])
})

it('a stream can skip its tombstones', async () => {
  const { errors, written } = await run((orders) => orders.filter(isPaid).to('out'), { tombstones: 'skip' })
  expect([written(), errors]).toEqual([['+ada'], []])
})

it('the functions after changes() still get the null of a deleted row', () => {
  const app = streams('shop')
  app
    .table('orders', { value: json() })
    .changes()
    .repartition('moved')
    .map((value) => value ?? 'deleted')
    .to('out')
  const driver = testDriver(app)
  for (const value of [1, null]) driver.topic('orders').send({ key: 'ada', value })
  expect(driver.topic('out').readValues()).toEqual([1, 'deleted'])
})
