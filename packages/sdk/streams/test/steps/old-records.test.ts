import { json } from '@millrace/client'
import { streams, sum, testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'

const HOUR = 3_600_000

it('an old record does not shorten the life of an active key', () => {
  const app = streams('spending')
  const payments = app.stream('payments', { value: json<number>() })
  const latest = payments.toTable('latest', { ttl: '1h' })
  latest.to('table')
  const sums = payments.aggregate('sums', { total: sum((amount) => amount) }, { ttl: '1h' })
  sums.map(({ total }) => total).to('aggregate')
  const totals = payments.process('own', {
    state: { total: { format: json<number>(), ttl: '1h' } },
    onRecord(amount, { state }) {
      state.total.set((state.total.get() ?? 0) + amount)
      return [state.total.get()]
    },
  })
  totals.to('process')
  const versions = app.stream('queries', { value: json() }).asOf('then', latest, { keep: '1d' }, (_, amount) => amount)
  versions.to('versions')
  const driver = testDriver(app)
  for (const [index, ageMs] of [0, 0, 2 * HOUR, 0].entries()) {
    driver.topic('payments').send({ key: 'ada', value: index + 1, timestamp: driver.now - ageMs })
    driver.topic('queries').send({ key: 'ada', value: 0 })
    driver.advance('1s')
  }
  expect(driver.topic('table').readValues()).toEqual([1, 2, 3, 4])
  expect(driver.topic('aggregate').readValues()).toEqual([1, 3, 6, 10])
  expect(driver.topic('process').readValues()).toEqual([1, 3, 6, 10])
  expect(driver.topic('versions').readValues()).toEqual([1, 2, 2, 4])
})

it.each(['inner', 'left', 'outer'] as const)('a record whose match has expired is late in a join: %s', (kind) => {
  const app = streams('shop')
  const read = (topic: string) => app.stream(topic, { value: json<string>() })
  const joined = read('orders').join('paid', read('payments'), { within: '15m', kind }, (...pair) => pair)
  joined.filter(([, payment]) => payment === null).to('unpaid')
  joined.late.to('late')
  const driver = testDriver(app)
  const start = driver.now
  driver.topic('payments').send({ key: 'a', value: 'payment a' })
  driver.advance('20m')
  for (const topic of ['orders', 'payments']) driver.topic(topic).send({ key: 'b', value: 'b' })
  driver.topic('orders').send({ key: 'a', value: 'order a', timestamp: start })
  expect(driver.topic('unpaid').readValues()).toEqual([])
  expect(driver.topic('late').readValues()).toEqual(['order a'])
  expect(driver.counters('paid')).toEqual({ late: 1 })
})
