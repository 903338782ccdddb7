// Changes a group's members and restarts its coordinator while records are written. For longer runs, use
// `npm run e2e -- rebalance`.
import type { Cluster } from '@millrace/chaos'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { badLines } from '../../src/harness/cluster/log-lines.ts'
import { unloggedRebalances } from '../../src/harness/cluster/members/rebalance-lines.ts'
import { findPauses } from '../../src/harness/cluster/members/pauses.ts'
import { GroupScenario } from '../../src/harness/cluster/members/group-scenario.ts'
import { CLASSIC_TIMES } from '../../src/harness/cluster/members/member.ts'
import { measuredRebalances } from '../../src/harness/cluster/members/measured-rebalances.ts'
import { FEW_INTERNAL_PARTITIONS, startCluster } from '../../src/harness/cluster/local-cluster.ts'

let cluster: Cluster

beforeAll(async () => {
  // With KIP-848 the broker sets these timeouts, so configure the same values that the classic members use.
  cluster = await startCluster(3, [
    ...FEW_INTERNAL_PARTITIONS,
    `group.consumer.session.timeout.ms=${CLASSIC_TIMES.sessionTimeout}`,
    `group.consumer.min.heartbeat.interval.ms=${CLASSIC_TIMES.heartbeatInterval}`,
    `group.consumer.heartbeat.interval.ms=${CLASSIC_TIMES.heartbeatInterval}`,
  ])
})

afterAll(() => cluster?.close())

describe.each(['kafkajs', 'platformatic'] as const)('a group of %s consumers while records are written', (client) => {
  let scenario: GroupScenario
  let begunMs = 0

  beforeAll(async () => {
    scenario = new GroupScenario(cluster, { client, partitions: 12, rate: 60, members: 4 })
    await scenario.begin(cluster.bootstrap)
    begunMs = Date.now()
  })

  afterAll(() => scenario?.stop())

  it('becomes stable after a member is killed, one leaves and one joins, and logs each cause', async () => {
    const [killed, left] = scenario.processes.running
    await killed?.kill()
    await scenario.settled()
    await left?.leave()
    await scenario.settled()
    const joined = scenario.processes.join()
    await scenario.settled()
    scenario.processes.refresh()
    const rebalances = measuredRebalances(cluster, scenario, { startedMs: begunMs, endedMs: Date.now() })
    const causes = rebalances.flatMap((rebalance) =>
      rebalance.causes.map(({ reason, clientId }) => `${reason} ${clientId}`),
    )
    expect(causes).toContain(`session-timeout ${killed?.clientId}`)
    expect(causes).toContain(`left ${left?.clientId}`)
    expect(causes).toContain(`joined ${joined.clientId}`)
    for (const rebalance of rebalances) {
      expect(rebalance.causes).not.toEqual([])
      expect(rebalance.endedMs).toBeGreaterThanOrEqual(rebalance.startedMs)
    }
    expect(await unloggedRebalances(cluster, await scenario.coordinator(), scenario.group)).toEqual([])
  })

  it('becomes stable after its coordinator restarts', async () => {
    const node = cluster.node(await scenario.coordinator())
    await node.kill('SIGTERM')
    await node.start()
    await scenario.settled()
    expect(scenario.processes.failures()).toEqual([])
  })

  it('has read and committed all written records', async () => {
    const outcome = await scenario.finish()
    expect(outcome.trouble).toEqual([])
    expect(outcome).toMatchObject({ skipped: [], missing: [] })
    expect(outcome.read).toBe(outcome.written)
    expect(outcome.written).toBeGreaterThan(200)
    expect(badLines(cluster)).toEqual([])
  })
})

describe('the pauses of a member', () => {
  const reading = (atMs: number, appendedMs: number) => ({ atMs, appendedMs, partition: 0, offset: 0, value: '' })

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
