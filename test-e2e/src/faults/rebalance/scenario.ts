import type { Cluster, Mix } from '@millrace/chaos'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { badLines } from '../../harness/cluster/log-lines.ts'
import { highest, median } from '../../harness/report/statistics.ts'
import type { Plan, Scenario } from '../../harness/trial/scenario.ts'
import { type GroupOptions, handlingsOf, OrderGroup } from '../orders/order-group.ts'
import { findUnlogged, measure, readRebalances } from './rebalances.ts'

export interface RebalanceOptions extends GroupOptions, Pick<Plan, 'durationMs'> {
  readonly settings?: readonly string[]
  schedule(group: OrderGroup, cluster: Cluster): Iterable<Mix> | AsyncIterable<Mix>
}

/** Checks that a group reads everything while its members change, and that each rebalance is logged with a cause. */
export function rebalances({ settings, schedule, durationMs, ...options }: RebalanceOptions): Scenario {
  return async (stage) => {
    const { cluster } = await stage.open(prepareCluster(3, settings))
    const group = await OrderGroup.start(stage, options)
    const earlier = readRebalances(cluster).length
    return {
      progress: () => group.load.acknowledged.length,
      schedule: schedule(group, cluster),
      durationMs,
      async check() {
        const logged = readRebalances(cluster).slice(earlier)
        const figures = await group.check()
        const rows = measure(logged, group.members.map(handlingsOf))
        stage.table('rebalances', rows)
        stage.report({
          'rebalance-without-cause': logged.filter(({ causes }) => causes.length === 0).map(({ time }) => time),
          'rebalance-not-logged': await findUnlogged(cluster, await group.coordinator()),
          'bad-log-line': badLines(cluster),
        })
        const pausesMs = rows.map((row) => Number(row['worst pause ms']))
        return { ...figures, rebalances: rows.length, medianPauseMs: median(pausesMs), worstPauseMs: highest(pausesMs) }
      },
    }
  }
}
