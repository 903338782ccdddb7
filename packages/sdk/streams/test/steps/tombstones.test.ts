import { json } from '@millrace/client'
import { type App, type Stream, streams, testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'

type Orders = Stream<string | null, { total: number }>
type Results = { to(topic: string): unknown; toTable(name: string): unknown }

const STEPS: Readonly<Record<string, (orders: Orders, app: App) => Results>> = {
  nothing: (orders) => orders,
  map: (orders) => orders.map(({ total }) => total),
  filter: (orders) => orders.filter(({ total }) => total > 0),
  flatMap: (orders) => orders.flatMap(({ total }) => [total]),
  peek: (orders) => orders.peek(({ total }) => void total),
  branch: (orders) => orders.branch({ paid: ({ total }) => total > 0 }).paid,
  mapAsync: (orders) => orders.mapAsync(async ({ total }) => total),
  predict: (orders) => orders.predict((all) => all.map(({ total }) => total)),
  'repartition and map': (orders) => orders.repartition('moved').map(({ total }) => total),
  'a lookup': (orders, app) => orders.join('priced', app.table('prices'), { kind: 'left' }, ({ total }) => total),
}

async function run(step: (typeof STEPS)[string], options = {}): Promise<ReturnType<typeof testDriver>> {
  const app = streams('shop')
  const results = step(
    app.stream('orders', { value: json<{ total: number }>(), at: ({ total }) => total, ...options }),
    app,
  )
  results.to('out')
  results.toTable('latest')
  const driver = testDriver(app)
  driver.topic('orders').send({ key: 'ada', value: { total: 5 } })
  driver.topic('orders').send({ key: 'ada', value: null })
  await driver.settled()
  return driver
}

it.each(Object.entries(STEPS))('a tombstone passes %s, is written, and deletes its row', async (_, step) => {
  const driver = await run(step)
  expect(driver.topic('out').read()).toMatchObject([{ value: expect.anything() }, { key: 'ada', value: null }])
  expect(driver.store('latest').entries()).toEqual([])
})

it('a tombstone ends at keyBy, which needs a value', async () => {
  const driver = await run((orders) => orders.keyBy(({ total }) => `${total}`))
  expect(driver.topic('out').read()).toHaveLength(1)
  expect(driver.counters('keyBy 1')).toEqual({ withoutValue: 1 })
})

it('a condition on the key keeps the tombstones of other keys out', () => {
  const app = streams('shop')
  const users = app.stream('users', { value: json() })
  users.filter((_, { key }) => key === 'ours').to('filtered')
  const { ours, rest } = users.branch({ ours: (_, { key }) => key === 'ours' })
  ours.to('ours')
  rest.to('rest')
  const driver = testDriver(app)
  for (const key of ['ours', 'theirs']) driver.topic('users').send({ key, value: null })
  const keys = (topic: string): unknown[] =>
    driver
      .topic(topic)
      .read()
      .map(({ key }) => key)
  expect(['filtered', 'ours', 'rest'].map(keys)).toEqual([['ours'], ['ours'], ['theirs']])
})

it('tombstones can be skipped', async () => {
  const driver = await run((orders) => orders, { tombstones: 'skip' })
  expect(driver.topic('out').read()).toHaveLength(1)
  expect(driver.store('latest').entries()).toHaveLength(1)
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
