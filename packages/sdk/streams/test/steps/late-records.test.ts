import { type Format, text } from '@millrace/client'
import { bytes, streams, testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'

const long: Format<bigint> = { encode: (value) => text.encode(`${value}`), decode: (own) => BigInt(text.decode(own)) }

it.each<[string, Format<unknown>, unknown]>([
  ['bytes', bytes, Buffer.from('tea')],
  ['bigints', long, 1n],
])('the late %s of a join keep their format, also behind a repartition topic', (_, format, value) => {
  const app = streams('shop')
  const payments = app.stream('payments', { value: format })
  const { late } = app.stream('orders', { value: format }).join('paid', payments, { within: '1m' }, () => 'paid')
  late.to('late')
  late.repartition('moved').to('later')
  const driver = testDriver(app)
  for (const topic of ['orders', 'payments']) driver.topic(topic).send({ key: 'ada', value })
  driver.topic('orders').send({ key: 'bob', value, timestamp: driver.now - 3_600_000 })
  expect(['late', 'later'].map((topic) => driver.topic(topic).readValues())).toEqual([[value], [value]])
})

it.each([
  ['inner', ['second']],
  ['left', ['none', 'second']],
] as const)('a record is late for asOf (%s) once the value of its time has been dropped', (kind, expected) => {
  const app = streams('shop')
  app
    .stream('orders', { value: text })
    .asOf('priced', app.stream('prices', { value: text }), { keep: '1h', kind }, (_, price) => price ?? 'none')
    .to('out')
  const driver = testDriver(app)
  const start = driver.now
  driver.topic('prices').send({ key: 'coffee', value: 'only' })
  for (const value of ['first', 'second', 'third']) {
    driver.topic('orders').send({ key: 'milk', value: '' })
    driver.topic('prices').send({ key: 'tea', value })
    driver.advance('2h')
  }
  driver.topic('out').read()
  driver.topic('orders').send({ key: 'tea', value: '', timestamp: start + 1 })
  driver.topic('orders').send({ key: 'coffee', value: '', timestamp: start - 1 })
  driver.topic('orders').send({ key: 'tea', value: '', timestamp: start + 3 * 3_600_000 })
  expect(driver.topic('out').readValues()).toEqual(expected)
  expect(driver.counters('priced')).toMatchObject({ late: 1 })
})
