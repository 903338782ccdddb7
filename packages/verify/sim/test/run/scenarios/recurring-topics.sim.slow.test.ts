import { describe, expect, test } from 'vitest'
import type { Action } from '../../../src/run/plan/action.ts'
import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../../../src/run/plan/faultless.ts'
import type { Plan } from '../../../src/run/plan/plan.ts'
import { drawPlan } from '../../../src/run/plan/draw-plan.ts'
import { runPlan } from '../../../src/run/run.ts'

const S = 1_000_000
const YEAR_MS = 365 * 86_400_000

/**
 * Builds a plan with three nodes, two repeatedly recreated topics and only the given faults. `wallOffsetMs` is the
 * initial error of the first node's clock.
 */
function planned(acts: readonly Action[], wallOffsetMs = 0): Plan {
  const drawn = drawPlan(1)
  const node = { broker: true, controller: true, driftPpm: 0 }
  return {
    ...drawn,
    nodes: [1, 2, 3].map((id) => ({ ...node, id, wallOffsetMs: id === 1 ? wallOffsetMs : 0 })),
    properties: {
      ...drawn.properties,
      'transaction.state.log.num.partitions': '2',
      'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
    },
    clients: {
      count: 1,
      topics: [{ name: 'topic-1', partitions: 1, replicas: 3, minInSync: 2 }],
      transactions: { producers: [true], rivals: false, copies: false, timeoutMs: 2_000 },
      recurring: 2,
      rates: { groups: 2, changeMeanUs: 400_000 },
    },
    network: FAULTLESS_NETWORK,
    disk: FAULTLESS_DISK,
    horizonUs: 14 * S,
    acts,
    lost: [],
  }
}

/**
 * Kills each node in turn. Every node thus misses some topic recreations, and the coordinators and the active
 * controller have to fail over.
 */
const IN_TURN: readonly Action[] = [1, 2, 3].map((id, at) => ({
  kind: 'kill',
  atUs: (3 + at * 3) * S,
  forUs: 2 * S,
  nodes: [id],
}))

describe('a topic that has the name of a deleted one has only its own records and offsets, and can be written', () => {
  test.each<readonly [when: string, Plan]>([
    ['nothing fails', planned([])],
    ['each node is down for a while', planned(IN_TURN)],
    [
      'a clock is late by a year until it is corrected',
      planned([{ kind: 'clock-jump', atUs: 4 * S, node: 1, byMs: YEAR_MS }], -YEAR_MS),
    ],
  ])('when %s', async (_when, plan) => {
    const { violation, paths } = await runPlan(plan)
    expect(violation).toBeNull()
    expect(paths['topic created again']).toBeGreaterThan(1)
  })
})
