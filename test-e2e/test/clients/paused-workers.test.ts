// A worker that is paused beyond its session timeout must not resume orders that other workers have since handled.
import { expect, it } from 'vitest'
import { SESSION_MS } from '../../src/faults/orders/member-clients.ts'
import { orders } from '../../src/faults/orders/scenario.ts'
import { FEW_INTERNAL_PARTITIONS } from '../../src/harness/cluster/local-cluster.ts'
import { PASSED, runScenario } from '../../src/harness/trial/scenario.ts'
import { step } from '../../src/harness/trial/schedules.ts'

const ORDERS = 4_000

it('a paused worker handles nothing that the group committed during the pause', { timeout: 400_000 }, async () => {
  const schedule = [step({ kind: 'pause', workers: [0], forMs: SESSION_MS + 3_000 })]
  const options = { count: ORDERS, durationMs: 30_000, schedule, settings: FEW_INTERNAL_PARTITIONS }
  const outcome = await runScenario(orders({ client: 'millrace', ...options }))
  expect(outcome).toMatchObject({ ...PASSED, figures: { handled: ORDERS } })
})
