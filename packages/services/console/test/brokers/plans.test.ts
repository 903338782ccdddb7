import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { balancedText } from '../../src/pages/brokers/moves/plan-pane.ts'
import { type Planning, planFor, type ProposedPlan } from '../../src/pages/brokers/moves/plans.ts'
import type { Visitor } from '../../src/visitors/visitor.ts'
import { snapshot } from '../snapshot.ts'

beforeEach(() => void vi.useFakeTimers({ toFake: ['Date'] }))
afterEach(() => void vi.useRealTimers())

it('caches only a plan that can be executed, and plans again after any other result', async () => {
  const partitions = Array.from({ length: 4 }, (_, partition) => ({
    partition,
    replicas: [1],
    leader: 1,
    isr: [1],
    offlineReplicas: [],
  }))
  let ids: readonly number[] | null = null
  const admin = {
    describeCluster: async () => {
      if (ids === null) throw new Error('no broker answers')
      return { brokers: ids.map((id) => ({ id, rack: null, fenced: false })) }
    },
    listTopics: async () => [{ name: 'orders', partitions }],
    reassignments: async () => [],
    logDirs: { describe: async () => [] },
    health: { describe: async () => null },
  }
  const visitor = { client: { admin } } as unknown as Visitor
  const poll = async (): Promise<Planning> => {
    vi.advanceTimersByTime(30_000)
    let planning = await planFor({ visitor, snapshot: snapshot() }, { kind: 'balance' })
    while (planning.state === 'working')
      planning = await planFor({ visitor, snapshot: snapshot() }, { kind: 'balance' })
    return planning
  }
  expect(await poll()).toMatchObject({ state: 'refused' })
  ids = [1]
  expect(await poll()).toMatchObject({ made: { plan: { moves: [] } } })
  ids = [1, 2]
  const shown = await poll()
  expect(shown).toMatchObject({ made: { plan: { moves: [{}, {}] } } })
  expect(await poll()).toBe(shown)
})

/** Plans for two brokers, each of which has a replica of both partitions and is preferred for one of them. */
async function planWithLeaders(leaders: readonly number[]): Promise<ProposedPlan> {
  const partitions = leaders.map((leader, partition) => {
    const replicas = partition === 0 ? [1, 2] : [2, 1]
    return { partition, replicas, leader, isr: replicas, offlineReplicas: [] }
  })
  const admin = {
    describeCluster: async () => ({ brokers: [1, 2].map((id) => ({ id, rack: null, fenced: false })) }),
    listTopics: async () => [{ name: 'orders', partitions }],
    reassignments: async () => [],
    logDirs: { describe: async () => [] },
    health: { describe: async () => null },
  }
  const request = { visitor: { client: { admin } } as unknown as Visitor, snapshot: snapshot() }
  let planning = await planFor(request, { kind: 'balance' })
  while (planning.state === 'working') planning = await planFor(request, { kind: 'balance' })
  if (planning.state === 'refused') throw new Error(planning.message)
  return planning.made
}

it.each([
  [[1, 2], 'Replicas, leaders and data are balanced.'],
  [[1, 1], 'There is nothing to reassign now, but 1 partition is not led by the preferred broker.'],
])('calls a cluster balanced only if its leaders are: %j', async (leaders, text) => {
  const made = await planWithLeaders(leaders)
  expect(made.plan.moves).toEqual([])
  expect(balancedText(made, snapshot())).toBe(text)
})
