import { testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'
import { app, type Usage } from './billing.ts'

it('bills an event once, however late its copies arrive', () => {
  const driver = testDriver(app, { now: Date.parse('2026-12-01') })
  const send = (id: number, day: string, tenant = 'acme'): void =>
    driver.topic<Usage>('usage').send({ value: { id, tenant, at: `2026-${day}T12:00Z`, bytes: 1, price: '1.50' } })
  const read = (topic: string): unknown[] =>
    driver
      .topic(topic)
      .read()
      .flatMap(({ key, value }) => (key === 'acme/2026-01' ? [value] : []))

  send(1, '01-01')
  for (const [at, today] of ['02-05', '03-20', '06-01'].entries()) {
    send(10 + at, today, 'globex')
    send(1, '01-01')
    send(2, '01-31')
  }
  const one = { tenant: 'acme', month: '2026-01', events: 1, bytes: 1, amount: '1.50' }
  expect(read('invoices')).toEqual([one])
  expect(read('unbilled')).toEqual([null, one])
  expect(driver.counters('events')).toEqual({ duplicate: 3, late: 2 })
})
