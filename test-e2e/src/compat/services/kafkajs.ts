import { Kafka } from 'kafkajs'

interface Order {
  readonly id: number
  readonly customer: string
  readonly amount: number
}

const kafka = new Kafka({ clientId: 'billing', brokers: process.argv.slice(2) })
const producer = kafka.producer()
const consumer = kafka.consumer({ groupId: 'billing' })
// kafkajs restarts its consumer after most errors. If it does not, exit rather than sit idle.
consumer.on(consumer.events.CRASH, ({ payload }) => {
  if (!payload.restart) process.exit(1)
})
process.once('SIGTERM', () => void consumer.disconnect().then(() => producer.disconnect()))

await producer.connect()
await consumer.connect()
await consumer.subscribe({ topic: 'orders', fromBeginning: true })
await consumer.run({
  partitionsConsumedConcurrently: 50,
  eachMessage: async ({ message }) => {
    const { id, customer, amount } = JSON.parse(String(message.value)) as Order
    const value = JSON.stringify({ order: id, total: amount * 1.2 })
    await producer.send({ topic: 'invoices', messages: [{ key: customer, value }] })
  },
})
