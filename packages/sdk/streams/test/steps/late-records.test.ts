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
