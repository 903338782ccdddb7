import { json } from '@millrace/client'
import { type App, count, type Stream, streams, type Table, testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'
import { describe } from '../../src/graph/describe.ts'
import { bypassDetours } from '../../src/graph/detours.ts'
import { buildOutline } from '../../src/graph/outline.ts'

type Join = (orders: Stream<string | null, string>, users: Table<string, string>) => { to(topic: string): void }

const name = (_: unknown, user: string | null): string | null => user
const JOINS: Readonly<Record<string, Join>> = {
  'by the option key': (orders, users) => orders.join('named', users, { key: String }, name),
  'after repartition': (orders, users) => orders.keyBy(String).repartition('moved').join('named', users, {}, name),
  'after aggregate': (orders, users) =>
    orders.keyBy(String).aggregate('n', { n: count() }).join('named', users, {}, name),
  'as of a time': (orders, users) =>
    orders.keyBy(String).repartition('moved').asOf('named', users, { keep: '1h' }, name),
}

function shop(join: Join): App {
  const app = streams('shop')
  const value = json<string>()
  const users = app.table('users', { key: json<string>(), value })
  join(app.stream('orders', { value }), users).to('out')
  return app
}

it.each(Object.entries(JOINS))('a join %s finds the rows of all partitions', (_, join) => {
  const driver = testDriver(shop(join), { partitions: 5 })
  const users = Array.from({ length: 20 }, (_, at) => `user ${at}`)
  for (const key of users) driver.topic('users').send({ key, value: key })
  for (const value of users) driver.topic('orders').send({ key: 'order', value })
  expect(new Set(driver.topic('out').readValues())).toEqual(new Set(users))
})

it.each(Object.entries(JOINS))('a join %s keeps its topics only if it has run without its detour', (_, join) => {
  const app = shop(join)
  const stored = app.describe('json')
  for (const topology of [app.topology(), buildOutline(stored)]) {
    const kept = describe(bypassDetours(topology, stored))
    expect(kept.bypassed).toEqual([join === JOINS['by the option key'] ? 'named by lookup' : 'named'])
    expect(JSON.stringify(kept.parts)).not.toMatch(/aligned|by-lookup/)
    expect(bypassDetours(topology, { ...stored, bypassed: [] }).nodes).toEqual(topology.nodes)
  }
})

it('the test driver refuses a join of different partition counts', () => {
  const app = streams('shop')
  const read = (topic: string, partitions: number) => app.stream(topic).repartition(topic, { partitions })
  read('orders', 2).join('paid', read('payments', 3), { within: '1m' }, () => true)
  expect(() => testDriver(app)).toThrow('need the same number of partitions')
})
