import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { drawKeepUp } from '../../workload/keep-up/plan.ts'
import type { Plan } from '../plan/plan.ts'

/** Adds a consumer with live traffic. The nodes get exact clocks and default settings, with small internal topics. */
export function withKeepUp(plan: Plan): Plan {
  return {
    ...plan,
    nodes: plan.nodes.map((node) => ({ ...node, driftPpm: 0, wallOffsetMs: 0 })),
    properties: {
      'flush.mode': 'fsync',
      'log.cleaner.enable': 'false',
      'group.initial.rebalance.delay.ms': '0',
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
      'share.coordinator.state.topic.num.partitions': '1',
    },
    keepUp: drawKeepUp(plan.seed, new Draw(new SeededRandom(`keep-up/${plan.seed}`))),
  }
}
