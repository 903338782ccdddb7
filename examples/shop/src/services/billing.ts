// Billing: writes an invoice and an e-mail job for each order, and schedules a payment reminder. All are committed with
// the order's offset in one transaction.
import { json } from '@millrace/client'
import { type Email, type Invoice, type Order, ORDER_V1, PAYMENT_TERM_MS, type PaymentReminder } from '../records.ts'
import { client, registry, watchHealth } from './environment.ts'

// With a fixed instance ID, a restarted process takes over at once, instead of waiting for the old one's session to
// expire.
const consumer = client.consumer({
  group: 'billing',
  instanceId: 'billing-1',
  topics: ['orders'],
  value: registry.avro({ schema: ORDER_V1 }),
})
const producer = client.producer({ transactionalId: 'billing-1', value: json<Invoice | Email | PaymentReminder>() })
watchHealth(consumer, producer)
process.once('SIGTERM', () => void client.close())

function bill({ id: orderId, customerId, cents }: Order) {
  const invoicedAt = Date.now()
  const subject = `Your invoice for order ${orderId}`
  const reminder = { topic: 'payment-reminders', key: orderId, value: { orderId, invoicedAt } }
  return [
    { topic: 'invoices', key: orderId, value: { orderId, cents } },
    { topic: 'emails', key: orderId, value: { orderId, customerId, subject, invoicedAt } },
    // The cluster holds the reminder until it is due. `scheduleId` lets us cancel it if the customer pays first.
    { ...reminder, deliverAfter: PAYMENT_TERM_MS, scheduleId: orderId },
  ]
}

await consumer.runInTransactions(producer, (orders, transaction) => {
  for (const order of orders) {
    const records = order.value === null ? [] : bill(order.value)
    // Send the records as part of the order's trace. There is no need to await the send, because the commit waits for
    // it.
    client.trace(order, () => void transaction.sendAll(records), { group: 'billing' })
  }
})
