import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { type Planning, planFor } from '../../src/pages/brokers/moves/plans.ts'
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
