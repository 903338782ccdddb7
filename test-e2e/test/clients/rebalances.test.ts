// Changes a group's members and restarts its coordinator while records are written. For longer runs, use
// `npm run e2e -- rebalance`.
import type { Cluster, Mix } from '@millrace/chaos'
import { describe, expect, it } from 'vitest'
import { type OrderGroup, SHORT_SESSIONS } from '../../src/faults/orders/order-group.ts'
import { findPauses } from '../../src/faults/rebalance/pauses.ts'
import { rebalances } from '../../src/faults/rebalance/scenario.ts'
import { FEW_INTERNAL_PARTITIONS } from '../../src/harness/cluster/local-cluster.ts'
import { PASSED, runScenario } from '../../src/harness/trial/scenario.ts'
import { custom } from '../../src/harness/trial/schedules.ts'
import { findUnlogged } from '../../src/faults/rebalance/rebalances.ts'

async function* schedule(group: OrderGroup, cluster: Cluster): AsyncGenerator<Mix> {
  const [killed, left] = group.running
  for (const change of [() => killed?.process.kill(), () => left?.process.stop(), () => group.join()]) {
    await change()
    await group.settled()
  }
  const coordinator = cluster.node(await group.coordinator())
  expect(await findUnlogged(cluster, coordinator.id)).toEqual([])
  yield custom('restart the coordinator', async () => {
    await coordinator.stop()
    await coordinator.start()
    return true
  })
  await group.settled()
}

it.each(['kafkajs', 'platformatic'] as const)(
  'a group of %s consumers reads everything and logs each cause when its members change and its coordinator restarts',
  { timeout: 600_000 },
  async (client) => {
    const settings = [...FEW_INTERNAL_PARTITIONS, ...SHORT_SESSIONS]
    const outcome = await runScenario(rebalances({ client, partitions: 12, rate: 60, members: 4, settings, schedule }))
    expect(outcome).toMatchObject(PASSED)
    const rows = outcome.tables['rebalances'] ?? []
    expect(rows.flatMap(({ cause }) => String(cause).split(', '))).toEqual(
      expect.arrayContaining(['session-timeout member-1', 'left member-2', 'joined member-5']),
    )
    expect(rows.filter((row) => !(Number(row['lasted ms']) >= 0))).toEqual([])
    expect(outcome.figures['handled']).toBe(outcome.figures['acknowledged'])
    expect(outcome.figures['handled']).toBeGreaterThan(200)
  },
)

describe('the pauses of a member', () => {
  const reading = (startedMs: number, appendedMs: number) => ({ startedMs, appendedMs })

  it('begin with the previous record and end with the next', () => {
    expect(findPauses([reading(100, 99), reading(500, 110), reading(501, 120)])).toEqual([{ fromMs: 110, toMs: 500 }])
  })

  it('do not include times without new records', () => {
    expect(findPauses([reading(100, 99), reading(500, 499), reading(505, 504)])).toEqual([])
  })

  it('begin with the first record that was waiting', () => {
    expect(findPauses([reading(100, 99), reading(500, 490), reading(510, 150)])).toEqual([{ fromMs: 150, toMs: 500 }])
  })
})
