import type { NodeEndpoints } from '@millrace/diagnostics'
import { createClient } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { shopLetters } from './dead-letters/letters.ts'
import { TOPOLOGIES, topologyRecord } from './pipeline/shop-connectors.ts'

const MINUTE_MS = 60_000

export interface LiveShop extends AsyncDisposable {
  readonly cluster: TestCluster
  readonly nodes: NodeEndpoints
  /** Stops the members of the group `billing`. */
  stopBilling(): Promise<void>
}

/**
 * Starts a cluster with the topics of the sample shop. The group `billing` has two members, and lags by 20 records in
 * each partition.
 */
export async function startLiveShop({ partitions = 12, records = 100 } = {}): Promise<LiveShop> {
  const nowMs = Date.now()
  const cluster = await createTestCluster({
    http: true,
    topics: {
      orders: {
        partitions,
        records: Array.from({ length: partitions * records }, (_, at) => ({
          partition: at % partitions,
          key: `order-${at}`,
          value: { order: at, total: 49.9, currency: 'EUR' },
          // Each partition has one record per minute, ending now.
          timestamp: nowMs - (records - 1 - Math.floor(at / partitions)) * MINUTE_MS,
        })),
      },
      'orders.dead': { records: shopLetters(nowMs) },
      payments: { partitions: 1, records: [{ value: { paid: true } }] },
      ...Object.fromEntries(
        Object.entries(TOPOLOGIES).map(([name, topics]) => [
          `${name}-topology`,
          { records: [{ value: topologyRecord(topics) }] },
        ]),
      ),
    },
  })
  const { admin } = cluster.client
  const offsets = Array.from({ length: partitions }, (_, partition) => ({
    topic: 'orders',
    partition,
    offset: records - 20,
  }))
  await admin.groups.alterOffsets('billing', offsets)
  await admin.groups.alterOffsets('archive', [{ topic: 'payments', partition: 0, offset: 0 }])
  const members = await Promise.all(['billing-1', 'billing-2'].map((clientId) => joinBilling(cluster, clientId)))
  const stopBilling = async (): Promise<void> => {
    await Promise.all(members.splice(0).map((close) => close()))
  }
  await cluster.stable('billing', { members: 2 })
  return {
    cluster,
    nodes: { get: async (node, path) => (await cluster.node(node).openCluster()).get(node, path) },
    stopBilling,
    [Symbol.asyncDispose]: async () => {
      await stopBilling()
      await cluster.close()
    },
  }
}

/** Starts a member of `billing` that reads its partitions but never commits. */
async function joinBilling({ connection }: TestCluster, clientId: string): Promise<() => Promise<void>> {
  const client = createClient({ ...connection, clientId })
  const consumer = client.consumer({ group: 'billing', topics: ['orders'], commit: 'manual' })
  const reading = readAll(consumer.batches())
  return async () => {
    await consumer.close()
    await reading
    await client.close()
  }
}

async function readAll(batches: AsyncIterable<unknown>): Promise<void> {
  for await (const batch of batches) void batch
}
