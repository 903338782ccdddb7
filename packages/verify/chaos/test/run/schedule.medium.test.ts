import { describe, expect, test } from 'vitest'
import { hasMajority, mergeStates } from '../../src/run/links.ts'
import { type Mix, type PlannedFault, schedule } from '../../src/run/schedule.ts'
import { FAULTS, type FaultKind, SICK_FAULTS } from '../../src/types.ts'

const SEEDS = Array.from({ length: 40 }, (_, at) => at)
const HARMFUL = ['full-disk', 'damaged-files', 'wiped-node', 'power-cut']

interface Options {
  readonly minutes?: number
  readonly nodes?: readonly number[]
  readonly kinds?: readonly FaultKind[]
}

/** Returns the schedule phases that fit into `minutes`, assuming no waits between them. */
function mixesOf(seed: number, { minutes = 60, nodes = [1, 2, 3], kinds = FAULTS }: Options = {}): readonly Mix[] {
  const mixes: Mix[] = []
  let left = minutes * 60_000
  for (const mix of schedule({ seed, nodes, kinds })) {
    left -= mix.lengthMs
    if (left < 0) return mixes
    mixes.push(mix)
  }
  return mixes
}

/** A power cut of all nodes harms no file that was synced. */
function isBlackout({ kind, nodes }: PlannedFault, count = 3): boolean {
  return kind === 'power-cut' && nodes.length === count
}

/** All pairs of faults that are active at the same time. */
function overlapping(faults: readonly PlannedFault[]): readonly (readonly [PlannedFault, PlannedFault])[] {
  return faults.flatMap((earlier, at) =>
    faults
      .slice(at + 1)
      .filter(({ fromMs }) => fromMs < earlier.fromMs + earlier.forMs)
      .map((other) => [earlier, other] as const),
  )
}

function countsOf(mixes: readonly Mix[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>()
  for (const { kind } of mixes.flatMap(({ faults }) => faults)) counts.set(kind, (counts.get(kind) ?? 0) + 1)
  return counts
}

/** A one-hour schedule for each seed, with all fault kinds on three nodes. */
const HOURS = SEEDS.map((seed) => mixesOf(seed))

describe('the schedule of faults', () => {
  test('is the same for the same seed, and another one for another seed', () => {
    expect(mixesOf(7)).toEqual(mixesOf(7))
    expect(mixesOf(7)).not.toEqual(mixesOf(8))
  })

  test('has every kind of fault within ten minutes, and several times in an hour', () => {
    for (const seed of SEEDS) {
      // Check 9.5 minutes instead of 10, leaving half a minute for replicas to get back in sync.
      expect(countsOf(mixesOf(seed, { minutes: 9.5 })).size).toBe(FAULTS.length)
      expect(Math.min(...countsOf(HOURS[seed] ?? []).values())).toBeGreaterThanOrEqual(5)
    }
  })

  test('leaves a quarter of the time without faults, also with only one kind', () => {
    for (const kinds of [FAULTS, ['kill'], ['kill', 'pause']] as const) {
      const mixes = SEEDS.flatMap((seed) => mixesOf(seed, { minutes: 60, kinds }))
      const quiet = mixes.filter(({ faults }) => faults.length === 0).length / mixes.length
      expect(quiet).toBeGreaterThan(0.2)
      expect(quiet).toBeLessThan(0.3)
    }
  })

  test('has faults of one or two kinds at a time, of which none is active twice', () => {
    const mixes = HOURS.flat()
    const sizes = mixes.map(({ faults }) => new Set(faults.map(({ kind }) => kind)).size)
    expect(new Set(sizes)).toEqual(new Set([0, 1, 2]))
    expect(
      mixes.filter(({ faults, lengthMs }) => faults.some((fault) => fault.fromMs + fault.forMs > lengthMs)),
    ).toEqual([])
    const twice = mixes.flatMap(({ faults }) => overlapping(faults)).filter(([one, other]) => one.kind === other.kind)
    // Faults of the same kind overlap only in the `handOver` phase, which pauses a second set of nodes before the first
    // set resumes.
    expect(new Set(twice.map(([one]) => one.forMs))).toEqual(new Set([35_000]))
  })

  test('starts the next fault five to ten seconds after the last one', () => {
    const mixes = SEEDS.flatMap((seed) => mixesOf(seed, { kinds: ['slow-links', 'clock-jump'] }))
    const starts = mixes.flatMap(({ faults }) =>
      faults.slice(1).map(({ fromMs }, at) => fromMs - (faults[at]?.fromMs ?? 0)),
    )
    expect(Math.min(...starts)).toBeGreaterThanOrEqual(5_000)
    expect(starts.filter((ms) => ms <= 10_000).length / starts.length).toBeGreaterThan(0.5)
  })

  test('makes a node sick only while all replicas are in sync and no other fault is active', () => {
    const mixes = SEEDS.flatMap((seed) => mixesOf(seed, { kinds: [...FAULTS, ...SICK_FAULTS] }))
    const sick = mixes.filter(({ faults }) => faults.some(({ kind }) => SICK_FAULTS.some((name) => name === kind)))
    expect(new Set(countsOf(sick).keys())).toEqual(new Set(SICK_FAULTS))
    expect(sick.filter(({ faults, needsSync }) => faults.length > 1 || !needsSync)).toEqual([])
  })

  test('pauses nodes for 5 to 60 seconds', () => {
    const pauses = HOURS.flat()
      .flatMap(({ faults }) => faults)
      .filter(({ kind }) => kind === 'pause')
      .map(({ forMs }) => forMs)
    expect(Math.min(...pauses)).toBeLessThan(6_000)
    expect(Math.min(...pauses)).toBeGreaterThanOrEqual(5_000)
    expect(Math.max(...pauses)).toBeGreaterThan(58_000)
    expect(Math.max(...pauses)).toBeLessThanOrEqual(60_000)
  })

  test.each([3, 5])('harms the files of one of %i nodes at a time, and only when all replicas are in sync', (count) => {
    const nodes = Array.from({ length: count }, (_, at) => at + 1)
    for (const mixes of SEEDS.map((seed) => mixesOf(seed, { nodes }))) {
      const harmed = mixes.map(({ faults }) =>
        faults
          .filter((fault) => HARMFUL.includes(fault.kind) && !isBlackout(fault, count))
          .flatMap((fault) => fault.nodes),
      )
      expect(Math.max(...harmed.map(({ length }) => length))).toBe(1)
      // Bit rot hits all nodes, but no batch on more than one.
      const harms = mixes.map(({ faults }) => faults.some(({ kind }) => kind === 'bit-rot' || HARMFUL.includes(kind)))
      const needing = harms.map((isHarmful, at) => isHarmful || harms[at - 1] === true)
      expect(mixes.map(({ needsSync }) => needsSync)).toEqual(needing)
    }
  })

  test('cuts the power of all nodes first, and then alternates with one node', () => {
    const cuts = mixesOf(1, { kinds: ['power-cut'] }).flatMap(({ faults }) => faults)
    expect(cuts.slice(0, 4).map(({ nodes }) => nodes.length)).toEqual([3, 1, 3, 1])
  })

  test('passes the cluster to nodes that were paused or have lost their power', () => {
    const found = mixesOf(1, { nodes: [1, 2, 3, 4, 5] }).find(
      ({ faults }) => faults.map(({ kind }) => kind).join() === 'pause,power-cut,pause',
    )
    const [stale, cut, rest] = found?.faults ?? []
    expect([stale, cut, rest].map((fault) => fault?.nodes.length)).toEqual([2, 1, 2])
    expect(new Set([stale, cut, rest].flatMap((fault) => fault?.nodes)).size).toBe(5)
    // Clients write for 30 s before the power cut. The up-to-date nodes then stay paused well after the lagging nodes
    // resume.
    expect(cut?.fromMs).toBe(30_000)
    expect((rest?.fromMs ?? 0) + (rest?.forMs ?? 0)).toBeGreaterThan((stale?.forMs ?? 0) + 15_000)
  })

  test('never hits a node that another fault has already, unless one of them hits all nodes', () => {
    const pairs = HOURS.flat().flatMap(({ faults }) => overlapping(faults))
    const same = pairs.filter(([one, other]) => one.nodes.some((node) => other.nodes.includes(node)))
    expect(
      same.filter(
        (pair) => !pair.some((fault) => ['rolling-restart', 'bit-rot'].includes(fault.kind) || isBlackout(fault)),
      ),
    ).toEqual([])
  })
})

describe('a majority', () => {
  const nodes = [1, 2, 3, 4, 5]

  test('are more than half of the nodes that work and reach each other both ways', () => {
    expect(hasMajority(nodes, new Set([1, 2]))).toBe(true)
    expect(hasMajority(nodes, new Set([1, 2, 3]))).toBe(false)
    expect(hasMajority([1, 2, 3], new Set(), [{ from: 1, to: 2 }])).toBe(true)
    expect(hasMajority([1, 2, 3], new Set([3]), [{ from: 1, to: 2 }])).toBe(false)
  })

  test('remains when two nodes do not reach each other, but not in a ring', () => {
    const cuts = (kind: FaultKind, count: number) =>
      SEEDS.flatMap((seed) => mixesOf(seed, { nodes: nodes.slice(0, count), minutes: 10 }))
        .flatMap(({ faults }) => faults)
        .filter((fault) => fault.kind === kind)
        .map(({ network }) => hasMajority(nodes.slice(0, count), new Set(), network?.cut))
    for (const count of [3, 5]) {
      expect(new Set(cuts('cut-partly', count))).toEqual(new Set([true]))
      expect(new Set(cuts('cut-one-way', count))).toEqual(new Set([true]))
      expect(new Set(cuts('cut-both-ways', count))).toEqual(new Set([true]))
      expect(new Set(cuts('cut-ring', count))).toEqual(new Set([false]))
    }
  })
})

test('two faults of the network are active together', () => {
  const [one, other] = [
    { from: 1, to: 2 },
    { from: 2, to: 1 },
  ]
  expect(mergeStates([{ cut: [one] }, { cut: [one, other] }, { delayMs: 20 }, { delayMs: 50, loss: 3 }])).toEqual({
    cut: [one, other],
    delayMs: 50,
    loss: 3,
  })
  expect(mergeStates([])).toEqual({})
})
