import {
  Consumer,
  jsonDeserializer,
  jsonSerializer,
  Producer,
  stringDeserializer,
  stringSerializer,
} from '@platformatic/kafka'

interface Order {
  readonly id: number
  readonly customer: string
  readonly amount: number
}

const options = { clientId: 'billing', bootstrapBrokers: process.argv.slice(2), retries: true, retryDelay: 1_000 }
const producer = new Producer({ ...options, serializers: { key: stringSerializer, value: jsonSerializer<object> } })
const consumer = new Consumer({
  ...options,
  groupId: 'billing',
  // Disable auto-commit, which would also commit orders that have not been handled yet.
  autocommit: false,
  deserializers: { key: stringDeserializer, value: jsonDeserializer<Order> },
})
const orders = await consumer.consume({ topics: ['orders'], mode: 'committed', fallbackMode: 'earliest' })
process.once('SIGTERM', () => void orders.close())

for await (const order of orders) {
  const { id, customer, amount } = order.value
  const value = { order: id, total: amount * 1.2 }
  await producer.send({ messages: [{ topic: 'invoices', key: customer, value }] })
  await order.commit()
}
await consumer.close()
await producer.close()
