// A worker that is paused beyond its session timeout must not resume orders that other workers have since handled.
import type { Cluster } from '@millrace/chaos'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { OrderRun } from '../../src/faults/orders/order-run.ts'
import { FEW_INTERNAL_PARTITIONS, startCluster } from '../../src/harness/cluster/local-cluster.ts'

const SESSION_MS = 6_000
const ORDERS = 4_000

let cluster: Cluster
let run: OrderRun

beforeAll(async () => {
  cluster = await startCluster(3, [
    ...FEW_INTERNAL_PARTITIONS,
    `group.consumer.min.session.timeout.ms=${SESSION_MS}`,
    `group.consumer.session.timeout.ms=${SESSION_MS}`,
    'group.consumer.min.heartbeat.interval.ms=1000',
    'group.consumer.heartbeat.interval.ms=1000',
  ])
  const rate = { orders: ORDERS, durationMs: 16_000 }
  run = new OrderRun(cluster, { client: 'millrace', workers: 2, sessionMs: SESSION_MS, ...rate })
})

afterAll(async () => {
  await run?.stop()
  await cluster?.close()
})

it('a paused worker handles nothing that the group committed during the pause', async () => {
  await run.begin()
  await run.fail({ kind: 'pause', workers: [0], brokers: [], afterMs: 0, forMs: SESSION_MS + 3_000 })
  const outcome = await run.finish()
  expect(outcome).toMatchObject({ lost: [], committedEarly: [], outOfOrder: [], handledTooLate: [], trouble: [] })
  expect(outcome.handled).toBe(ORDERS)
})
