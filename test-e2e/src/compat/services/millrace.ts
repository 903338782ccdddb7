import { createClient, json } from '@millrace/client'

interface Order {
  readonly id: number
  readonly customer: string
  readonly amount: number
}

const client = createClient({ bootstrap: process.argv.slice(2) })
const producer = client.producer()
const consumer = client.consumer({ group: 'billing', topics: ['orders'], value: json<Order>() })
process.once('SIGTERM', () => void consumer.close())

await consumer.run({ concurrency: 50, orderBy: 'key' }, async ({ value }) => {
  const { id, customer, amount } = value as Order
  await producer.send({ topic: 'invoices', key: customer, value: JSON.stringify({ order: id, total: amount * 1.2 }) })
})
await client.close()
