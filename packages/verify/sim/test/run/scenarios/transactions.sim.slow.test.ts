import { describe, expect, test } from 'vitest'
import type { Action } from '../../../src/run/plan/action.ts'
import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../../../src/run/plan/faultless.ts'
import type { Plan } from '../../../src/run/plan/plan.ts'
import { drawPlan } from '../../../src/run/plan/draw-plan.ts'
import type { RunReport } from '../../../src/run/report.ts'
import { runPlan } from '../../../src/run/run.ts'
import type { TransactionsSpec } from '../../../src/workload/shape.ts'

const S = 1_000_000
const SHAPE: TransactionsSpec = { producers: [true, false], rivals: false, copies: true, timeoutMs: 2_000 }

interface Scripted {
  readonly acts?: readonly Action[]
  readonly transactions?: Partial<TransactionsSpec>
  readonly network?: Partial<Plan['network']>
}

/**
 * Runs three nodes with transactional clients and only the given faults. The run checks that every transaction ends
 * with the correct outcome.
 */
function run({ acts = [], transactions = {}, network = {} }: Scripted): Promise<RunReport> {
  const drawn = drawPlan(1)
  return runPlan({
    ...drawn,
    nodes: [1, 2, 3].map((id) => ({ id, broker: true, controller: true, driftPpm: 0, wallOffsetMs: 0 })),
    properties: {
      ...drawn.properties,
      'log.cleaner.enable': 'false',
      'transaction.state.log.num.partitions': '2',
      'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
    },
    clients: {
      count: 1,
      topics: [{ name: 'topic-1', partitions: 1, replicas: 3, minInSync: 2 }],
      transactions: { ...SHAPE, ...transactions },
    },
    network: { ...FAULTLESS_NETWORK, ...network },
    disk: FAULTLESS_DISK,
    horizonUs: 14 * S,
    acts,
    lost: [],
  })
}

/** Fails each node once, so that every coordinator and partition leader is affected. */
function inTurn(kind: 'kill' | 'power-cut' | 'pause'): readonly Action[] {
  return [1, 2, 3].map((node, at) => ({ kind, atUs: (4 + at * 3) * S, forUs: 1.5 * S, nodes: [node] }))
}

describe('committed transactions are visible as a whole, aborted ones never, and all end', () => {
  test.each<readonly [when: string, Scripted]>([
    ['nothing fails', {}],
    ['every coordinator is killed, with decisions and markers that were not committed yet', { acts: inTurn('kill') }],
    ['every partition leader loses its power', { acts: inTurn('power-cut') }],
    ['a coordinator is paused, and comes back after another one has taken over', { acts: inTurn('pause') }],
    [
      'all brokers lose their power at once in the middle of transactions',
      { acts: [{ kind: 'power-cut', atUs: 6 * S, forUs: S, nodes: [1, 2, 3] }] },
    ],
    [
      'requests arrive after their connection has ended',
      { network: { breakPer10k: 40, deliverAfterBreakPercent: 100, retransmitPer10k: 300, retransmitMeanUs: S } },
    ],
    [
      'two instances take over the same transactional id from each other, and the offsets of their group',
      { transactions: { producers: [true], rivals: true } },
    ],
  ])('when %s', async (_when, scripted) => {
    const { violation, paths } = await run(scripted)
    expect(violation).toBeNull()
    expect(paths['transaction committed']).toBeGreaterThan(5)
    expect(paths['transaction aborted']).toBeGreaterThan(0)
  })
})
