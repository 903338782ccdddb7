// Revenue: a streams application that joins each order with its customer, and computes the hourly revenue per country.
// It also sets a follow-up timer for each order.
import { json } from '@millrace/client'
import { count, streams, sum } from '@millrace/streams'
import { type Customer, ORDER_V1, type Reminder, startOfHour } from '../records.ts'
import { client, registry, variable } from './environment.ts'

/** The delay before a reminder is sent. A real shop would wait for days. */
const REMINDER_DELAY_MS = 3_000

interface Sale {
  readonly orderId: string
  readonly hour: string
  readonly cents: number
}

const app = streams('revenue')

const sales = app
  .stream('orders', { value: registry.avro({ schema: ORDER_V1 }) })
  .keyBy((order) => order.customerId)
  .map((order): Sale => ({ orderId: order.id, hour: startOfHour(order.placedAt), cents: order.cents }))

const customers = app.stream('customers', { value: json<Customer>() }).keyBy((customer) => customer.id)

const byCustomer = sales
  .merge(customers)
  // Both steps below share one repartition topic. Its partition count is fixed, so each record is still read only
  // once after partitions are added to `orders` or `customers`.
  .repartition('by-customer', { partitions: 2 })

byCustomer
  // A customer's first order usually arrives before the customer record. A table join would drop the order, so we
  // buffer it in the state instead.
  .process('with-country', {
    state: { country: json<string>(), waiting: json<Sale[]>() },
    *onRecord(record, { state }) {
      const waiting = state.waiting.get() ?? []
      if ('country' in record) {
        state.country.set(record.country)
        state.waiting.delete()
        for (const sale of waiting) yield { ...sale, country: record.country }
      } else {
        const country = state.country.get()
        if (country === undefined) state.waiting.set([...waiting, record])
        else yield { ...record, country }
      }
    },
  })
  // Key by hour instead of using a window. A window would close, and late orders must still count.
  .keyBy(({ hour, country }) => ({ hour, country }), { key: json<{ hour: string; country: string }>() })
  .aggregate('hourly', { orders: count(), cents: sum((sale) => sale.cents) })
  .to('revenue')

byCustomer
  .process('reminders', {
    state: {},
    onRecord(record, { timers }) {
      if ('orderId' in record) timers.set(record.orderId, Date.now() + REMINDER_DELAY_MS, { clock: 'wall' })
    },
    onTimer: (orderId): Reminder[] => [{ orderId }],
  })
  .to('reminders')

const worker = await app.run({ client, stateDir: variable('STATE_DIRECTORY') })
process.once('SIGTERM', () => void worker.close())
await worker.finished
await client.close()
