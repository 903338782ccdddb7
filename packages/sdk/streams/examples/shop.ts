import { json } from '@millrace/client'
import { avg, count, streams } from '@millrace/streams'

interface Order {
  readonly id: string
  readonly product: string
  readonly userId: string
}

export const app = streams('shop')

const orders = app.stream('orders', { value: json<Order>() })
const payments = app.stream('payments', { value: json<{ order: string; amount: number }>() })
const prices = app.stream('prices', { value: json<number>() })
const users = app.table('users', { value: json<{ name: string; city: string }>() })

// Orders that were not paid within 15 minutes.
orders
  .keyBy((order) => order.id)
  .join(
    'paid',
    payments.keyBy((payment) => payment.order),
    { within: '15m', kind: 'left' },
    (order, payment) => ({ order, payment }),
  )
  .filter(({ payment }) => payment === null)
  .to('unpaid')

// Enrich each order with its user's name, and with the price that was valid at the time of the order.
orders
  .keyBy((order) => order.userId)
  .join('with-user', users, { kind: 'left' }, (order, user) => ({ ...order, name: user?.name ?? null }))
  .keyBy((order) => order.product)
  .asOf('with-price', prices, { keep: '14d' }, (order, price) => ({ ...order, price }))
  .to('invoices')

// How many users each city has now.
users
  .groupBy((user) => user.city)
  .aggregate('users-per-city', { n: count(), letters: avg((user) => user.name.length) })
  .to('cities')
