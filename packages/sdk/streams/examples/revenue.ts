import { createClient, json } from '@millrace/client'
import { count, streams, sum } from '@millrace/streams'

export interface Order {
  readonly userId: string
  readonly total: number
  readonly createdAt: number
}

export const app = streams('revenue')

app
  .stream('orders', { value: json<Order>(), at: (order) => order.createdAt })
  .keyBy((order) => order.userId)
  .window({ tumbling: '1h', late: '10m' })
  .aggregate('hourly', { n: count(), spend: sum((order) => order.total) }, { emit: 'onClose' })
  .to('revenue-per-hour', json())

// `node revenue.ts` writes orders for the last few hours, and prints the result of each completed hour.
if (process.argv[1] === import.meta.filename) {
  const bootstrap = [process.argv[2] ?? 'localhost:9092']
  const client = createClient({ bootstrap })
  // The topic may exist already.
  await client.admin.createTopic({ name: 'orders' }).catch(() => undefined)
  const createdAt = [3, 3, 2, 0].map((hours) => Date.now() - hours * 3_600_000)
  const orders = createdAt.map((time, at): Order => ({ userId: 'ada', total: 5 * at, createdAt: time }))
  await client.producer({ value: json() }).sendAll(orders.map((value) => ({ topic: 'orders', value })))

  await app.run({ bootstrap, stateDir: 'state' })
  const results = client.consumer({ assign: [{ topic: 'revenue-per-hour' }], value: json() })
  for await (const { value } of results) console.log(JSON.stringify(value))
}
