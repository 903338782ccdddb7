import { SeededRandom } from '@millrace/runtime'
import { describe, expect, inject, it } from 'vitest'
import type { PlannedBroker, PlannedPartition } from '../src/layout.ts'
import { drainWarnings } from '../src/drain.ts'
import { batchMoves } from '../src/move-batches.ts'
import { type Plan, planBalance, planDrain } from '../src/plan.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 50 * inject('depth') }, (_, at) => FIRST + at)

interface Case {
  readonly brokers: readonly PlannedBroker[]
  readonly partitions: readonly PlannedPartition[]
}

const broker = (id: number, rack: string | null = null): PlannedBroker => ({ id, rack, isRunning: true, isOpen: true })

/** Generates a cluster with random topics. Its last brokers are new and empty. */
function drawn(seed: number, racks: 'racks' | 'no racks'): Case {
  const random = new SeededRandom(`balance ${seed}`)
  const count = 1 + random.below(9)
  const rackCount = 1 + random.below(4)
  const brokers = Array.from({ length: count }, (_, id) =>
    broker(id, racks === 'racks' ? `rack${random.below(rackCount)}` : null),
  )
  const old = 1 + random.below(count)
  const partitions = Array.from({ length: 1 + random.below(5) }, (_, topic) => {
    const factor = 1 + random.below(Math.min(old, 4))
    const size = random.below(3) === 0 ? null : 10 ** random.below(12)
    return Array.from({ length: 1 + random.below(30) }, (__, partition): PlannedPartition => {
      const ids = Array.from({ length: old }, (___, id) => id)
      const replicas = Array.from({ length: factor }, () => ids.splice(random.below(ids.length), 1)[0] as number)
      return { topic: `t${topic}`, partition, replicas, bytes: size === null ? null : size + random.below(size) }
    })
  }).flat()
  return { brokers, partitions }
}

function moved({ brokers, partitions }: Case, { moves }: Plan): Case {
  const targets = new Map(moves.map((move) => [`${move.topic}-${move.partition}`, move.to]))
  return {
    brokers,
    partitions: partitions.map((planned) => ({
      ...planned,
      replicas: targets.get(`${planned.topic}-${planned.partition}`) ?? planned.replicas,
    })),
  }
}

/** How many pairs of replicas of a partition share a rack. */
function sharedRacks(brokers: readonly PlannedBroker[], replicas: readonly number[]): number {
  const racks = replicas.map((id) => brokers.find((candidate) => candidate.id === id)?.rack ?? `none ${id}`)
  return racks.flatMap((rack, at) => racks.slice(at + 1).filter((other) => other === rack)).length
}

function spread(values: readonly number[]): number {
  return Math.max(...values) - Math.min(...values)
}

/** Checks the invariants that every plan must satisfy. */
function checkMoves({ brokers, partitions }: Case, plan: Plan): void {
  const after = moved({ brokers, partitions }, plan).partitions
  for (const [at, { replicas }] of after.entries()) {
    const before = partitions[at]?.replicas ?? []
    expect(new Set(replicas).size).toBe(replicas.length)
    expect(replicas.length).toBe(before.length)
    expect(sharedRacks(brokers, replicas)).toBeLessThanOrEqual(sharedRacks(brokers, before))
  }
  for (const load of plan.after) {
    const replicas = after.filter((planned) => planned.replicas.includes(load.id))
    expect(load.replicas).toBe(replicas.length)
    expect(load.leaders).toBe(after.filter((planned) => planned.replicas[0] === load.id).length)
    expect(load.bytes).toBe(replicas.reduce((sum, { bytes }) => sum + (bytes ?? 0), 0))
  }
}

describe('a balance plan', () => {
  it.each(SEEDS)('keeps replication factors and rack spread, and is idempotent (seed %i)', (seed) => {
    const given = drawn(seed, seed % 2 === 0 ? 'racks' : 'no racks')
    const plan = planBalance(given.brokers, given.partitions)
    checkMoves(given, plan)
    const { brokers, partitions } = moved(given, plan)
    expect(planBalance(brokers, partitions).moves).toEqual([])
    expect(planBalance(brokers, partitions.toReversed()).moves).toEqual([])
  })

  it.each(SEEDS)('gives every broker the same number of replicas and leaders (seed %i)', (seed) => {
    const given = drawn(seed, 'no racks')
    const { after } = planBalance(given.brokers, given.partitions)
    expect(spread(after.map(({ replicas }) => replicas))).toBeLessThanOrEqual(1)
    // Allow more imbalance with single-replica partitions, whose leader cannot be chosen.
    const max = given.partitions.some(({ replicas }) => replicas.length === 1) ? 2 : 1
    expect(spread(after.map(({ leaders }) => leaders))).toBeLessThanOrEqual(max)
  })
})

const topic = (replicas: readonly (readonly number[])[], bytes: number | null = 1e9): readonly PlannedPartition[] =>
  replicas.map((assigned, partition) => ({ topic: 't', partition, replicas: assigned, bytes }))

describe('a balance plan for', () => {
  it('a new broker moves only its share', () => {
    const brokers = [1, 2, 3, 4].map((id) => broker(id))
    const partitions = topic(Array.from({ length: 12 }, (_, at) => [1 + (at % 3), 1 + ((at + 1) % 3)]))
    const plan = planBalance(brokers, partitions)
    expect(plan.copiedBytes).toBe(6e9)
    expect(plan.after.map(({ replicas, leaders }) => [replicas, leaders])).toEqual([1, 2, 3, 4].map(() => [6, 3]))
  })

  it('brokers with equal replica counts evens out their sizes', () => {
    const large = topic([[1], [1], [1], [1]], 10e9)
    const small = topic([[2], [2], [2], [2]], 1e9).map((planned) => ({ ...planned, topic: 'small' }))
    const plan = planBalance([broker(1), broker(2)], [...large, ...small])
    expect(plan.after).toEqual([
      { id: 1, replicas: 4, leaders: 4, bytes: 22e9 },
      { id: 2, replicas: 4, leaders: 4, bytes: 22e9 },
    ])
    expect(plan.copiedBytes).toBe(22e9)
  })

  it('a new rack spreads the replicas over it', () => {
    const brokers = [broker(1, 'a'), broker(2, 'a'), broker(3, 'b')]
    const plan = planBalance(
      brokers,
      topic([
        [1, 2],
        [2, 1],
      ]),
    )
    expect(plan.moves.map(({ to }) => to.includes(3))).toEqual([true, true])
  })

  it('a broker that was removed gives its replicas to others, or says that it can’t', () => {
    const partitions = topic([[1, 9]])
    expect(planBalance([broker(1), broker(2)], partitions).moves[0]?.to.toSorted()).toEqual([1, 2])
    expect(planBalance([broker(1)], partitions)).toMatchObject({ moves: [], stuck: [{ partition: 0, broker: 9 }] })
    const both = topic([[8, 9, 1]])
    expect(
      planBalance(
        [1, 2, 3].map((id) => broker(id)),
        both,
      ).moves[0]?.to.toSorted(),
    ).toEqual([1, 2, 3])
    expect(
      planBalance(
        [1, 2].map((id) => broker(id)),
        both,
      ).moves,
    ).toEqual([])
  })

  it('a stopped broker leaves its partitions where they are', () => {
    const brokers = [broker(1), broker(2), { ...broker(3), isRunning: false }, broker(4)]
    expect(
      planBalance(
        brokers,
        topic([
          [1, 3],
          [1, 3],
          [1, 3],
          [1, 3],
        ]),
      ).moves,
    ).toEqual([])
  })

  it('a cluster without partitions or with one broker is empty', () => {
    expect(planBalance([broker(1), broker(2)], []).moves).toEqual([])
    expect(planBalance([broker(1)], topic([[1], [1]])).moves).toEqual([])
  })
})

describe('a drain plan', () => {
  it('has a warning if it takes the last broker of a rack', () => {
    const brokers = ['a', 'a', 'b'].map((rack, id) => ({ ...broker(id, rack), host: 'h', port: 1, fenced: false }))
    const warnings = (id: number) => drainWarnings({ brokers }, planDrain(id, brokers, topic([[0, 2]])))
    expect(warnings(0)).toEqual([])
    expect(warnings(2)).toEqual([expect.stringContaining('1 partition will have more replicas in one rack')])
  })

  it('replaces another stopped broker only if the drained one is stopped, too', () => {
    const brokers = [1, 2, 3, 4, 5].map((id) => ({ ...broker(id), isRunning: id <= 3 }))
    expect(
      planDrain(
        4,
        brokers,
        topic([
          [1, 4, 5],
          [1, 5],
        ]),
      ).moves,
    ).toMatchObject([{ to: [1, 2, 3] }])
    expect(planDrain(1, brokers, topic([[1, 5]]))).toMatchObject({ moves: [], stuck: [{ broker: 1 }] })
  })

  it.each(SEEDS)('takes everything from one broker, and moves nothing else (seed %i)', (seed) => {
    const given = drawn(seed, 'no racks')
    const plan = planDrain(0, given.brokers, given.partitions)
    checkMoves(given, plan)
    for (const { replicas, to } of plan.moves) {
      expect(replicas).toContain(0)
      expect(to).not.toContain(0)
      expect(to.filter((id) => !replicas.includes(id)).length).toBe(1)
    }
    const { partitions } = moved(given, plan)
    const left = partitions.filter(({ replicas }) => replicas.includes(0))
    expect(left.length).toBe(plan.stuck.length)
    for (const { replicas } of left) expect(replicas.length).toBe(given.brokers.length)
  })
})

describe('groups of moves', () => {
  it('are small for each broker, and use all of them', () => {
    const brokers = Array.from({ length: 6 }, (_, id) => broker(id))
    const { moves } = planBalance(
      brokers,
      topic(
        Array.from({ length: 120 }, () => [0]),
        1e6,
      ),
    )
    const groups = [...batchMoves(moves)]
    expect(groups.map((group) => group.length)).toEqual([50, 50])
    const large = planBalance(
      brokers,
      topic(
        Array.from({ length: 12 }, () => [0]),
        2e9,
      ),
    ).moves
    expect([...batchMoves(large)].map((group) => group.length)).toEqual([5, 5])
  })
})
