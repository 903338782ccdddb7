// Billing: writes one invoice and one e-mail job for each order. Both are committed with the order's offset in one transaction.
import { json } from '@millrace/client'
import { type Email, type Invoice, type Order, ORDER_V1 } from '../records.ts'
import { client, registry } from './environment.ts'

// With a fixed instance ID, a restarted process takes over at once, instead of waiting for the old one's session to expire.
const consumer = client.consumer({
  group: 'billing',
  instanceId: 'billing-1',
  topics: ['orders'],
  value: registry.avro({ schema: ORDER_V1 }),
})
const producer = client.producer({ transactionalId: 'billing-1', value: json<Invoice | Email>() })
process.once('SIGTERM', () => void client.close())

function bill({ id: orderId, customerId, cents }: Order) {
  return [
    { topic: 'invoices', key: orderId, value: { orderId, cents } },
    { topic: 'emails', key: orderId, value: { orderId, customerId, subject: `Your invoice for order ${orderId}` } },
  ]
}

await consumer.runInTransactions(producer, (orders, transaction) => {
  const sends = orders.map((order) => {
    const records = order.value === null ? [] : bill(order.value)
    // Each order of the batch continues its own trace.
    return client.trace(order, () => transaction.sendAll(records), { group: 'billing' })
  })
  return Promise.all(sends)
})
