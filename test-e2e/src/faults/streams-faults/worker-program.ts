// A worker that counts orders in windows and joins them with payments. Arguments: APPLICATION STATE_FOLDER BROKER,…
import { json } from '@millrace/client'
import { count, type Stream, streams, sum } from '@millrace/streams'
import type { Order, Payment } from './shop-input.ts'

const [, , name = '', stateDir = '', brokers = ''] = process.argv
const app = streams(name, { idle: '3s' })
const orders = app.stream('orders', { value: json<Order>() }) as Stream<string, Order>
const payments = app.stream('payments', { value: json<Payment>() })

// The windows read the input topic directly, while the join reads both inputs through internal topics.
orders
  .window({ tumbling: '10s', late: '1s' })
  .aggregate('by-customer', { n: count(), total: sum((order) => order.amount) }, { emit: 'onClose' })
  .to(`${name}-windows`)
orders
  .keyBy((order) => `${order.id}`)
  .join(
    'paid',
    payments.keyBy((payment) => `${payment.order}`),
    { within: '5s', late: '1s' },
    (order, payment) => ({ order: order.id, amount: order.amount, paid: payment.amount }),
  )
  .to(`${name}-pairs`)

const worker = await app.run({ bootstrap: brokers.split(','), stateDir, sessionTimeout: '6s' })
process.once('SIGTERM', () => void worker.close())
