import { testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'
import { app, type Order } from './revenue.ts'

it('sums the orders of each user by hour', () => {
  const driver = testDriver(app, { now: Date.UTC(2026, 0, 1, 10) })
  const order = (total: number): Order => ({ userId: 'ada', total, createdAt: driver.now })

  driver.topic('orders').send({ value: order(5) })
  driver.advance('30m')
  driver.topic('orders').send({ value: order(7) })
  expect(driver.store('hourly').get('ada')).toEqual({ n: 2, spend: 12 })
  expect(driver.topic('revenue-per-hour').read()).toEqual([])

  driver.advance('1h')
  expect(driver.topic('revenue-per-hour').readValues()).toEqual([
    { key: 'ada', start: Date.UTC(2026, 0, 1, 10), end: Date.UTC(2026, 0, 1, 11), n: 2, spend: 12 },
  ])
})
