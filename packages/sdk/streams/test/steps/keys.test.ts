import { json } from '@millrace/client'
import { type App, count, type Stream, streams, type Table, testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'

// Checks that objects that differ only in field order count as the same key, whichever partition they come from.

interface Location {
  readonly shop: string
  readonly shelf: string
}

interface Sale extends Location {
  /** Whether the program builds the key with its fields reversed. */
  readonly isTurned?: boolean
}

const key = json<Location>()
const toLocation = ({ shop, shelf, isTurned = false }: Sale): Location => (isTurned ? { shelf, shop } : { shop, shelf })
const [tea, turned] = [
  { shop: 'north', shelf: 'tea' },
  { shelf: 'tea', shop: 'north' },
]

function sales(app: App, topic = 'sales'): Stream<Location, Sale> {
  return app.stream(topic, { value: json<Sale>() }).keyBy(toLocation, { key })
}

/** Sends a sale to each partition, reversing the key's fields for every other sale. */
function sendAll(driver: ReturnType<typeof testDriver>, topic = 'sales'): void {
  for (const partition of [0, 1, 2, 3])
    driver.topic(topic).send({ value: { ...tea, isTurned: partition % 2 === 1 }, partition })
}

it('keys that differ only in field order are joined and counted together', () => {
  const app = streams('shop')
  const counted = sales(app).aggregate('counted', { n: count() })
  counted.to('counts')
  sales(app, 'checks')
    .join('pairs', counted, {}, (_, { n }) => n)
    .to('pairs')
  const driver = testDriver(app, { partitions: 4 })
  sendAll(driver)
  sendAll(driver, 'checks')
  expect(new Set(driver.topic('counts').readValues())).toEqual(new Set([{ n: 1 }, { n: 2 }, { n: 3 }, { n: 4 }]))
  expect(driver.topic('pairs').readValues()).toEqual([4, 4, 4, 4])
  expect(driver.store('counted').entries()).toHaveLength(1)
  expect(driver.store('counted').get(turned)).toEqual(driver.store('counted').get(tea))
})

it('keys that differ only in field order share their windows and timers', () => {
  const app = streams('shop')
  sales(app).window({ tumbling: '1m' }).aggregate('by-minute', { n: count() }, { emit: 'onClose' }).to('counts')
  sales(app, 'checks')
    .process('last', {
      onRecord: (_, { timers, timestamp }) => timers.set('end', timestamp + 1000),
      onTimer: (name) => [name],
    })
    .to('ends')
  const driver = testDriver(app, { partitions: 4 })
  sendAll(driver)
  sendAll(driver, 'checks')
  driver.advance('1h')
  expect(driver.topic('counts').readValues()).toMatchObject([{ n: 4 }])
  expect(driver.topic('ends').readValues()).toEqual(['end'])
})

it('grouping and foreign keys ignore the field order of keys', () => {
  const app = streams('shop')
  const placed = app.table('sales', { value: json<Sale>() })
  placed.groupBy(toLocation, { key }).aggregate('counted', { n: count() }).to('counts')
  const names: Table<Location, string> = app
    .stream('names', { value: json<Sale & { readonly name: string }>() })
    .keyBy(toLocation, { key })
    .toTable('named')
    .map(({ name }) => name)
  placed.join('with-name', names, { key: toLocation, kind: 'left' }, (_, name) => name).to('named-sales')
  const driver = testDriver(app, { partitions: 4 })
  for (const isTurned of [false, true]) driver.topic('sales').send({ key: '1', value: { ...tea, isTurned } })
  driver.topic('names').send({ value: { ...tea, name: 'green' } })
  driver.topic('names').send({ value: { ...tea, isTurned: true, name: 'black' } })
  expect(driver.store('counted').get(tea)).toEqual({ n: 1 })
  expect(driver.topic('named-sales').readValues().slice(-2)).toEqual(['green', 'black'])
})

it('leaves the keys of results, and the partitions of topics that others write, as they are', () => {
  const app = streams('shop')
  const names = app.table('names', { key, value: json<string>() })
  sales(app)
    .join('with-name', names, {}, (_, name) => name)
    .to('named')
  const driver = testDriver(app, { partitions: 4 })
  driver.topic('names').send({ key: tea, value: 'green' })
  driver.topic('sales').send({ value: tea })
  expect(
    driver
      .topic('named')
      .read()
      .map((record) => JSON.stringify(record.key)),
  ).toEqual([JSON.stringify(tea)])
})
