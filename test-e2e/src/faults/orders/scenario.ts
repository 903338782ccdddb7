import type { Mix } from '@millrace/chaos'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import type { Scenario } from '../../harness/trial/scenario.ts'
import { randomFaults } from '../../harness/trial/schedules.ts'
import { type MemberClient, SESSION_MS } from './member-clients.ts'
import { OrderGroup, SHORT_SESSIONS } from './order-group.ts'

const MEMBERS = 3

export interface OrdersOptions {
  readonly client: MemberClient
  readonly count: number
  readonly durationMs: number
  /** Default: random kills and pauses for `durationMs`. */
  readonly schedule?: readonly Mix[]
  readonly settings?: readonly string[]
}

export function orders({ client, count, durationMs, schedule, settings = [] }: OrdersOptions): Scenario {
  return async (stage) => {
    await stage.open(prepareCluster(3, [...SHORT_SESSIONS, ...settings]))
    const rate = (count * 1_000) / durationMs
    const group = await OrderGroup.start(stage, {
      client,
      count,
      rate,
      members: MEMBERS,
      partitions: 12,
      isConcurrent: true,
    })
    return {
      progress: () => group.load.acknowledged.length,
      schedule: schedule ?? randomFaults(stage.draw, { workers: MEMBERS, sessionMs: SESSION_MS }),
      durationMs,
      check: () => group.load.ended.then(() => group.check({ isStrict: true })),
    }
  }
}
