// Small examples of what the laws in ../laws check for random programs.
import { json } from '@millrace/client'
import { count, streams, testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'

const value = json<string>()

it.each([
  ['deleted', null, ['3', null]],
  ['without a match', 'milk', ['3', null]],
  ['valid again', 'tea', ['3', '3']],
])('a foreign-key join follows a row that has failed and is then %s', (_, next, expected) => {
  const app = streams('shop')
  const lines = app.table('lines', { value }).map((product) => product.trim())
  lines.join('priced', app.table('prices', { value }), { key: String }, (_, price) => price).to('out')
  const driver = testDriver(app, { onError: () => undefined })
  driver.topic('prices').send({ key: 'tea', value: '3' })
  for (const product of ['tea', 7, next]) driver.topic('lines').send({ key: 'a', value: product })
  expect(driver.topic('out').readValues()).toEqual(expected)
})

it.each([5, 500_000])('a record that is %i hours ahead dates only its own result', (hours) => {
  const app = streams('shop')
  app.stream('orders', { value }).aggregate('totals', { n: count() }).to('out')
  const driver = testDriver(app)
  const times = [driver.now + hours * 3_600_000, driver.now]
  for (const timestamp of times) driver.topic('orders').send({ key: 'a', value: 'tea', timestamp })
  expect(
    driver
      .topic('out')
      .read()
      .map(({ timestamp }) => timestamp),
  ).toEqual(times)
})

it.each([
  ['left', [['order', 'payment']], []],
  ['outer', [[null, 'payment']], ['order']],
] as const)('a delayed record of a %s join meets its partner, unless that was given up', (kind, pairs, late) => {
  const app = streams('shop')
  const options = { within: { after: '15m' }, kind } as const
  const joined = app
    .stream('orders', { value })
    .join('paid', app.stream('payments', { value }), options, (...pair) => pair)
  joined.filter((_, { key }) => key === 'a').to('out')
  joined.late.to('late')
  const driver = testDriver(app)
  const timestamp = driver.now
  driver.topic('payments').send({ key: 'a', value: 'payment' })
  driver.advance('10m')
  for (const topic of ['orders', 'payments']) driver.topic(topic).send({ key: 'b', value: 'other' })
  driver.topic('orders').send({ key: 'a', value: 'order', timestamp })
  driver.advance('1h')
  expect([driver.topic('out').readValues(), driver.topic('late').readValues()]).toEqual([pairs, late])
})

it.each([false, true])('many keys that move their timers keep one each (cleared first: %s)', (clears) => {
  const app = streams('fleet')
  const alarms = app.stream('beats', { value }).process('silent', {
    onRecord(_, { timers, timestamp }) {
      if (clears) timers.clear('gone')
      timers.set('gone', timestamp + 3_600_000)
    },
    onTimer: (name) => [name],
  })
  alarms.to('out')
  const driver = testDriver(app)
  for (let round = 0; round < 5; round++) {
    for (let device = 0; device < 150; device++) driver.topic('beats').send({ key: `${device}`, value: 'beat' })
    driver.advance(700)
  }
  // The store has the watermark, and the head and three parts of one list.
  expect(driver.store('silent-timers').entries().length).toBeLessThanOrEqual(5)
  driver.advance('2h')
  expect(driver.topic('out').read()).toHaveLength(150)
})

it('a model may return a typed array, and reuse it', async () => {
  const app = streams('shop')
  const scores = new Float32Array(1)
  const model = ([word = '']: readonly string[]) => scores.fill(word.length) as unknown as number[]
  app
    .stream('words', { value })
    .predict(model, { maxBatch: 1 }, (word, score) => word + score)
    .to('out')
  const driver = testDriver(app)
  for (const word of ['tea', 'milk']) driver.topic('words').send({ value: word })
  await driver.settled()
  expect(driver.topic('out').readValues()).toEqual(['tea3', 'milk4'])
})
