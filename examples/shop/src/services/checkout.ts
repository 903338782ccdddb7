// Checkout: signs customers up in PostgreSQL, and writes their orders to `orders` as Avro.
import { randomInt, randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { trace } from '@opentelemetry/api'
import { Pool } from 'pg'
import { type Customer, type Order, ORDER_V1 } from '../records.ts'
import { Ledger } from '../verdict/ledger.ts'
import { client, registry, variable, watchHealth } from './environment.ts'

const COUNTRIES = ['BR', 'DE', 'IN', 'JP', 'US'] as const

const database = new Pool({ connectionString: variable('DATABASE_URL') })
const ledger = new Ledger(variable('LEDGER_DIRECTORY'))
const tracer = trace.getTracer('shop')
const producer = client.producer({ value: registry.avro<Order>({ schema: ORDER_V1 }) })
watchHealth(producer)

async function signUp(): Promise<Customer> {
  const id = randomUUID()
  const customer = { id, email: `${id}@example.com`, country: COUNTRIES[randomInt(COUNTRIES.length)] as string }
  await database.query('INSERT INTO customers VALUES ($1, $2, $3)', [id, customer.email, customer.country])
  return customer
}

/**
 * Sends an order. If the producer exhausts its retries, we do not resend the order, because it may already have been
 * written.
 */
async function placeOrder(customer: Customer): Promise<void> {
  const order = { id: randomUUID(), customerId: customer.id, cents: randomInt(100, 20_000), placedAt: new Date() }
  ledger.recordOrder(order, customer)
  const { partition, offset } = await producer.send({ topic: 'orders', key: customer.id, value: order })
  ledger.recordAcknowledgement({ orderId: order.id, partition, offset })
}

const stopping = new AbortController()
process.once('SIGTERM', () => stopping.abort())

let customer = await signUp()
while (!stopping.signal.aborted) {
  const placed = tracer.startActiveSpan('checkout', (span) => placeOrder(customer).finally(() => span.end()))
  await Promise.all([placed, sleep(1000 / Number(variable('ORDERS_PER_SECOND')))])
  if (randomInt(3) === 0) customer = await signUp()
}
await Promise.all([client.close(), database.end()])
