import { Draw, type RackedBroker, ReplicaPlanner } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { expect, inject, it } from 'vitest'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 100 * inject('depth') }, (_, at) => FIRST + at)

type Ids = readonly number[]

function subsets(ids: Ids, size: number): readonly Ids[] {
  return size === 0 ? [[]] : ids.flatMap((id, at) => subsets(ids.slice(at + 1), size - 1).map((rest) => [id, ...rest]))
}

it.each(SEEDS)('uses only open brokers, and spreads across racks as well as a full search (seed %i)', (seed) => {
  const draw = new Draw(new SeededRandom(`planner/${seed}`))
  const brokers = Array.from({ length: draw.between(4, 9) }, (_, id) => {
    return { id, rack: draw.pick(['a', 'a', 'b', 'b', 'c', null]), load: draw.between(0, 5) }
  })
  const replicas = draw.pick(subsets([...brokers.keys()], draw.between(1, 4)))
  const leaving = draw.subset(replicas, 50)
  const open = draw.subset(brokers, 75).filter(({ id }) => !leaving.includes(id))
  const planner = new ReplicaPlanner(brokers, open)
  const pairs = (ids: Ids): number =>
    subsets(ids, 2).filter((pair) => new Set(pair.map((id) => brokers[id]?.rack ?? id)).size === 1).length
  const completions = (kept: Ids): readonly Ids[] => {
    const free = open.map(({ id }) => id).filter((id) => !kept.includes(id))
    return subsets(free, replicas.length - kept.length).map((added) => [...kept, ...added])
  }
  const text = (ids: Ids | null): string | undefined => ids?.toSorted((a, b) => a - b).join()
  const best = (kept: Ids): readonly (string | undefined)[] => {
    const all = completions(kept)
    const fewest = Math.min(...all.map(pairs))
    return all.length === 0 ? [undefined] : all.filter((ids) => pairs(ids) === fewest).map(text)
  }

  const replaced = planner.replace(replicas, leaving, (a, b) => a.load - b.load)
  expect(best(replicas.filter((id) => !leaving.includes(id)))).toContain(text(replaced))
  const partitions = Array.from({ length: 10 }, (_, partition) => ({ partition, factor: replicas.length }))
  expect(best([])).toEqual(expect.arrayContaining(planner.distribute(partitions).map(text)))
  const neighbors = subsets(replicas, replicas.length - 1).flatMap(completions)
  expect(planner.spread(replicas) !== null).toBe(neighbors.some((ids) => pairs(ids) < pairs(replicas)))
  expect(planner.rackPairs(replicas)).toBe(pairs(replicas))
})

it.each([
  ['aabb', [6, 6, 6, 6]],
  ['aaaabb', [3, 3, 3, 3, 6, 6]],
])('distributes evenly within the racks %s', (racks, counts) => {
  const brokers = racks.split('').map((rack, id): RackedBroker => ({ id, rack }))
  const partitions = Array.from({ length: 12 }, (_, partition) => ({ partition, factor: 2 }))
  const used = new ReplicaPlanner(brokers, brokers).distribute(partitions).flat()
  expect(brokers.map(({ id }) => used.filter((usedId) => usedId === id).length)).toEqual(counts)
})
