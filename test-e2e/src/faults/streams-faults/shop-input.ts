import type { Client } from '@millrace/client'
import { json } from '@millrace/client'
import { seededRandom } from '../../harness/cluster/chance.ts'
import { batches } from '../../harness/batches.ts'

export interface Order {
  readonly id: number
  readonly amount: number
}

export interface Payment {
  readonly order: number
  readonly amount: number
}

const PARTITIONS = 4
const CUSTOMERS = 1_000
const BATCH = 5_000
/** The maximum lateness of a record. */
const LATEST_MS = 500
const PAID_AFTER_MS = 2_000

/**
 * Writes orders at a rate of one per millisecond of event time, and a payment for each order. Returns the number of
 * orders.
 */
export async function writeShopInput(
  client: Client,
  { records, seed }: { readonly records: number; readonly seed: number },
): Promise<number> {
  const orders = Math.ceil(records / 2)
  const chance = seededRandom(seed)
  const begin = Date.now() - orders - PAID_AFTER_MS
  const late = (): number => (chance() < 0.25 ? Math.floor(chance() * LATEST_MS) : 0)
  await client.admin.createTopics(['orders', 'payments'].map((name) => ({ name, partitions: PARTITIONS })))
  const producer = client.producer({ value: json<Order | Payment>() })
  for (const ids of batches(orders, BATCH))
    await producer.sendAll(
      ids.flatMap((id) => {
        const key = `customer-${Math.floor(chance() * CUSTOMERS)}`
        const amount = Math.floor(chance() * 100)
        return [
          { topic: 'orders', key, value: { id, amount }, timestamp: begin + id - late() },
          { topic: 'payments', key, value: { order: id, amount }, timestamp: begin + id + PAID_AFTER_MS - late() },
        ]
      }),
    )
  await producer.close()
  return orders
}
