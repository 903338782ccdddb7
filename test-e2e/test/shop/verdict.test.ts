import { expect, it } from 'vitest'
import { PAYMENT_TERM_MS } from '../../../examples/shop/src/records.ts'
import { type Facts, judge } from '../../../examples/shop/src/verdict/judge.ts'

const hour = '2026-01-31T12:00:00Z'
const order = (id: string, country: string, cents: number) => ({
  id,
  hour,
  country,
  cents,
  acknowledgement: { orderId: id, partition: 0, offset: 0 },
})
const [A, B, UNKNOWN] = [
  { orderId: 'a', cents: 100 },
  { orderId: 'b', cents: 250 },
  { orderId: 'unknown', cents: 7 },
]
const DE = { hour, country: 'DE', orders: 2, cents: 350 }
const WITH_UNKNOWN = { ...DE, orders: 3, cents: 357 }
const paid = (orderId: string, afterMs: number) => ({ orderId, invoicedAt: 1, paidAt: 1 + afterMs })
const reminded = (orderId: string, afterMs = PAYMENT_TERM_MS) => ({ orderId, invoicedAt: 1, deliveredAt: 1 + afterMs })
const NOTIFIED = {
  emailsSent: ['a', 'b', 'unknown'],
  reminders: ['a', 'b', 'unknown'],
  paymentReminders: [reminded('b'), reminded('unknown')],
}
const BOTH_REMINDED = [reminded('a'), reminded('b')]

/**
 * The data of a correct run with three orders. Orders `a` and `b` were acknowledged, and the e-mail for `b` became a
 * dead letter. The third order was never acknowledged, and was not written.
 */
const CLEAN: Facts = {
  orders: [order('a', 'DE', 100), order('b', 'DE', 250), { ...order('unknown', 'DE', 7), acknowledgement: null }],
  invoices: [A, B],
  revenue: [DE],
  reminders: ['a', 'b'],
  payments: [paid('a', PAYMENT_TERM_MS - 1)],
  paymentReminders: [reminded('b')],
  emailsSent: ['a', 'b'],
  deadLetters: ['b'],
  sentBack: ['b'],
  lag: { billing: 0, revenue: 0 },
}

it.each<[string, Partial<Facts>]>([
  ['an order with an unknown outcome counts nowhere', {}],
  ['it counts everywhere', { invoices: [A, B, UNKNOWN], revenue: [WITH_UNKNOWN], ...NOTIFIED }],
  ['a late payment stops its reminder', { payments: [paid('a', PAYMENT_TERM_MS)] }],
  ['it does not', { payments: [paid('a', PAYMENT_TERM_MS)], paymentReminders: BOTH_REMINDED }],
  ['an e-mail is sent twice', { emailsSent: ['a', 'b', 'a'] }],
  ['two dead letters of one e-mail are each sent back', { deadLetters: ['b', 'b'], sentBack: ['b', 'b'] }],
])('the verdict is clean if %s', (_, change) => {
  expect(judge({ ...CLEAN, ...change })).toEqual({ orders: 2, problems: [] })
})

it.each<[string, Partial<Facts>, RegExp]>([
  [
    'nothing was sold',
    { orders: [], invoices: [], revenue: [], reminders: [], paymentReminders: [], emailsSent: [] },
    /^no order was acknowledged/,
  ],
  ['a service is behind', { lag: { billing: 3 } }, /billing has not processed: 3/],
  ['an invoice is missing', { invoices: [A] }, /without an invoice: 1, such as order b/],
  ['an order is billed twice', { invoices: [A, B, A] }, /several invoices: 1, such as order a/],
  ['an invoice has the wrong amount', { invoices: [A, { ...B, cents: 251 }] }, /invoices that match no order/],
  ['an invoice has no order', { invoices: [A, B, { orderId: 'x', cents: 1 }] }, /match no order: 1, such as order x/],
  ['revenue is missing', { revenue: [] }, /DE at .* is missing, but the ledger has 350 cents/],
  ['revenue has the wrong sum', { revenue: [{ ...DE, cents: 349 }] }, /is 349 cents from 2 orders/],
  ['revenue has the wrong count', { revenue: [{ ...DE, orders: 3 }] }, /is 350 cents from 3 orders/],
  ['revenue has another country', { revenue: [DE, { ...DE, country: 'JP' }] }, /JP at .* the ledger has none/],
  ['revenue has another hour', { revenue: [DE, { ...DE, hour: '2026-01-31T13:00:00Z' }] }, /T13.* has none/],
  ['an unknown order counts only in revenue', { revenue: [WITH_UNKNOWN] }, /is 357 cents/],
  [
    'an unknown order is billed but not in revenue',
    { invoices: [A, B, UNKNOWN], ...NOTIFIED },
    /the ledger has 357 cents/,
  ],
  [
    'an unknown order is billed twice',
    { invoices: [A, B, UNKNOWN, UNKNOWN], revenue: [WITH_UNKNOWN], ...NOTIFIED },
    /several invoices/,
  ],
  ['a timer is lost', { reminders: ['a'] }, /without a reminder: 1, such as order b/],
  ['a timer fires twice', { reminders: ['a', 'b', 'a'] }, /several reminders: 1, such as order a/],
  ['a timer outlives its order', { reminders: ['a', 'b', 'x'] }, /reminders that match no order/],
  ['a scheduled record is lost', { paymentReminders: [] }, /without a payment reminder: 1, such as order b/],
  ['it is repeated', { paymentReminders: [reminded('b'), reminded('b')] }, /several payment reminders: 1/],
  ['it is early', { paymentReminders: [reminded('b', PAYMENT_TERM_MS - 1)] }, /came early: 1/],
  ['it has no order', { paymentReminders: [reminded('b'), reminded('x')] }, /payment reminders that match no order/],
  ['its cancellation is ignored', { paymentReminders: BOTH_REMINDED }, /cancelled in time: 1, such as order a/],
  ['an e-mail is missing', { emailsSent: ['a', 'a'] }, /without an e-mail: 1, such as order b/],
  [
    'an e-mail announces an invoice that does not exist',
    { emailsSent: ['a', 'b', 'unknown'] },
    /e-mails that match no order/,
  ],
  ['a dead letter is sent back twice', { sentBack: ['b', 'b'] }, /sent back twice: 1, such as order b/],
])('the verdict fails if %s', (_, damage, problem) => {
  expect(judge({ ...CLEAN, ...damage }).problems).toEqual([expect.stringMatching(problem)])
})
