import { testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'
import { app as fraud } from './fraud.ts'
import { app as shop } from './shop.ts'

it('reports a large payment within a minute after a small one', () => {
  const driver = testDriver(fraud)
  const pay = (card: string, amount: number): void => driver.topic('payments').send({ value: { card, amount } })
  pay('a', 0.5)
  pay('b', 0.5)
  driver.advance('50s')
  pay('a', 900)
  driver.advance('30s')
  pay('c', 5)
  pay('b', 900)
  expect(driver.topic('alerts').readValues()).toEqual([{ card: 'a', trial: 0.5, amount: 900 }])
})

it('finds unpaid orders, writes invoices and counts users', () => {
  const driver = testDriver(shop)
  driver.topic('users').send({ key: 'u1', value: { name: 'Ada', city: 'London' } })
  driver.topic('prices').send({ key: 'tea', value: 3 })
  driver.topic('orders').send({ value: { id: 'o1', product: 'tea', userId: 'u1' } })
  driver.topic('orders').send({ value: { id: 'o2', product: 'tea', userId: 'u2' } })
  driver.topic('payments').send({ value: { order: 'o1', amount: 3 } })
  driver.topic('users').send({ key: 'u1', value: { name: 'Ada', city: 'Turin' } })
  driver.advance('1h')
  expect(driver.topic('unpaid').readValues()).toEqual([
    { order: { id: 'o2', product: 'tea', userId: 'u2' }, payment: null },
  ])
  expect(driver.topic('invoices').readValues()).toEqual([
    { id: 'o1', product: 'tea', userId: 'u1', name: 'Ada', price: 3 },
    { id: 'o2', product: 'tea', userId: 'u2', name: null, price: 3 },
  ])
  expect(driver.store('users-per-city').entries()).toEqual([
    { key: 'London', value: { n: 0, letters: null } },
    { key: 'Turin', value: { n: 1, letters: 3 } },
  ])
})
