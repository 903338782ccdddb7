// Decides whether a run of the shop produced correct results.
import { type Invoice, PAYMENT_TERM_MS, type PaymentReminder } from '../records.ts'
import type { LedgerOrder, Payment } from './ledger.ts'

export interface RevenueRow {
  readonly hour: string
  readonly country: string
  readonly orders: number
  readonly cents: number
}

/** The data collected from the ledger, the topics and PostgreSQL. The lists of order IDs keep duplicates. */
export interface Facts {
  readonly orders: readonly LedgerOrder[]
  readonly invoices: readonly Invoice[]
  readonly revenue: readonly RevenueRow[]
  readonly reminders: readonly string[]
  readonly payments: readonly Payment[]
  readonly paymentReminders: readonly (PaymentReminder & { readonly deliveredAt: number })[]
  readonly emailsSent: readonly string[]
  readonly deadLetters: readonly string[]
  readonly sentBack: readonly string[]
  /** The lag of each consumer group on the `orders` topic, in records. */
  readonly lag: Readonly<Record<string, number>>
}

export interface Verdict {
  /** The number of acknowledged orders. */
  readonly orders: number
  /** The problems found. Empty if the run was correct. */
  readonly problems: string[]
}

export function judge(facts: Facts): Verdict {
  const invoiced = new Set(facts.invoices.map(({ orderId }) => orderId))
  const acknowledged = facts.orders.filter(({ acknowledgement }) => acknowledgement !== null)
  // An unacknowledged order may still have been written. We treat it as placed if and only if it has an invoice.
  const placed = facts.orders.filter(({ id, acknowledgement }) => acknowledgement !== null || invoiced.has(id))
  const behind = Object.entries(facts.lag).filter(([, records]) => records > 0)
  const problems = [
    ...(acknowledged.length === 0 ? ['no order was acknowledged'] : []),
    ...behind.map(([group, records]) => `orders that ${group} has not processed: ${records}`),
    ...checkInvoices(placed, facts.invoices),
    ...checkRevenue(placed, facts.revenue),
    ...checkReminders(placed, facts.reminders),
    ...checkPaymentReminders(placed, facts),
    ...checkEmails(placed, facts),
  ]
  return { orders: acknowledged.length, problems }
}

function checkInvoices(placed: readonly LedgerOrder[], invoices: readonly Invoice[]): string[] {
  const amounts = new Map(placed.map(({ id, cents }) => [id, cents]))
  const ids = [...amounts.keys()]
  const count = counter(invoices.map(({ orderId }) => orderId))
  const missing = ids.filter((id) => count(id) === 0)
  const repeated = ids.filter((id) => count(id) > 1)
  const wrong = invoices.filter(({ orderId, cents }) => amounts.get(orderId) !== cents).map(({ orderId }) => orderId)
  return [
    ...report('orders without an invoice', missing),
    ...report('orders with several invoices', repeated),
    ...report('invoices that match no order', wrong),
  ]
}

function checkRevenue(placed: readonly LedgerOrder[], rows: readonly RevenueRow[]): string[] {
  const expected = totals(placed.map((order) => ({ ...order, orders: 1 })))
  const found = totals(rows)
  return [...new Set([...expected.keys(), ...found.keys()])]
    .filter((key) => found.get(key) !== expected.get(key))
    .map(
      (key) =>
        `the revenue of ${key} is ${found.get(key) ?? 'missing'}, but the ledger has ${expected.get(key) ?? 'none'}`,
    )
}

function checkReminders(placed: readonly LedgerOrder[], reminders: readonly string[]): string[] {
  const ids = new Set(placed.map(({ id }) => id))
  const count = counter(reminders)
  const missing = [...ids].filter((id) => count(id) === 0)
  const repeated = [...ids].filter((id) => count(id) > 1)
  const unfounded = reminders.filter((id) => !ids.has(id))
  return [
    ...report('orders without a reminder', missing),
    ...report('orders with several reminders', repeated),
    ...report('reminders that match no order', unfounded),
  ]
}

/**
 * Checks the payment reminders. If a payment was made at or after the due time, its reminder may or may not have been
 * delivered.
 */
function checkPaymentReminders(placed: readonly LedgerOrder[], { payments, paymentReminders }: Facts): string[] {
  const ids = new Set(placed.map(({ id }) => id))
  const paid = Map.groupBy(payments, ({ orderId }) => orderId)
  const orderIds = (reminders: readonly PaymentReminder[]): string[] => reminders.map(({ orderId }) => orderId)
  const count = counter(orderIds(paymentReminders))
  const missing = [...ids].filter((id) => !paid.has(id) && count(id) === 0)
  const repeated = [...ids].filter((id) => count(id) > 1)
  const unfounded = paymentReminders.filter(({ orderId }) => !ids.has(orderId))
  const early = paymentReminders.filter(({ invoicedAt, deliveredAt }) => deliveredAt < invoicedAt + PAYMENT_TERM_MS)
  const cancelled = paymentReminders.filter(({ orderId, invoicedAt }) =>
    paid
      .get(orderId)
      ?.some((payment) => payment.invoicedAt === invoicedAt && payment.paidAt < invoicedAt + PAYMENT_TERM_MS),
  )
  return [
    ...report('unpaid orders without a payment reminder', missing),
    ...report('orders with several payment reminders', repeated),
    ...report('payment reminders that match no order', orderIds(unfounded)),
    ...report('payment reminders that came early', orderIds(early)),
    ...report('payment reminders that were cancelled in time', orderIds(cancelled)),
  ]
}

function checkEmails(placed: readonly LedgerOrder[], { emailsSent, deadLetters, sentBack }: Facts): string[] {
  const ids = new Set(placed.map(({ id }) => id))
  const [sent, failed, returned] = [counter(emailsSent), counter(deadLetters), counter(sentBack)]
  const unsent = [...ids].filter((id) => sent(id) === 0)
  const unfounded = emailsSent.filter((id) => !ids.has(id))
  // At-least-once delivery can create several dead letters for one e-mail, and each may be sent back once. So we report
  // an e-mail only if it was sent back more times than it has dead letters.
  const repeated = [...new Set(sentBack)].filter((id) => returned(id) > failed(id))
  return [
    ...report('orders without an e-mail', unsent),
    ...report('e-mails that match no order', unfounded),
    ...report('dead letters that were sent back twice', repeated),
  ]
}

/** The sums by country and hour, as text. */
function totals(rows: readonly RevenueRow[]): Map<string, string> {
  const groups = Map.groupBy(rows, ({ country, hour }) => `${country} at ${hour}`)
  const sum = (group: RevenueRow[], field: 'orders' | 'cents'): number =>
    group.reduce((all, row) => all + row[field], 0)
  return new Map(
    [...groups].map(([key, group]) => [key, `${sum(group, 'cents')} cents from ${sum(group, 'orders')} orders`]),
  )
}

function counter(ids: readonly string[]): (id: string) => number {
  const groups = Map.groupBy(ids, (id) => id)
  return (id) => groups.get(id)?.length ?? 0
}

function report(problem: string, orderIds: readonly string[]): string[] {
  return orderIds.length === 0 ? [] : [`${problem}: ${orderIds.length}, such as order ${orderIds[0]}`]
}
