import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../../src/run/plan/faultless.ts'
import type { Plan } from '../../src/run/plan/plan.ts'
import { drawPlan } from '../../src/run/plan/draw-plan.ts'

const S = 1_000_000

/** A plan with three nodes, one topic with three replicas, and no faults other than those given. */
export function small(changes: Partial<Plan> = {}): Plan {
  const drawn = drawPlan(1)
  return {
    ...drawn,
    nodes: [1, 2, 3].map((id) => ({ id, broker: true, controller: true, driftPpm: 0, wallOffsetMs: 0 })),
    clients: { count: 2, topics: [{ name: 'topic-1', partitions: 2, replicas: 3, minInSync: 2 }] },
    network: FAULTLESS_NETWORK,
    disk: FAULTLESS_DISK,
    horizonUs: 5 * S,
    acts: [],
    lost: [],
    ...changes,
  }
}
