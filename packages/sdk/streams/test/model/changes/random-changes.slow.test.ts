import { expect, inject, it } from 'vitest'
import { clusterForChanges, lifetimeOf } from './lifetime.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 2 * inject('depth') }, (_, at) => FIRST + at)
/** Seeds with which the random search has found bugs. */
const FOUND = [6, 7, 22, 252, 670]

it(`after random changes of a program the results are right, or a start is refused (MILLRACE_SEED=${FIRST})`, async () => {
  await using cluster = await clusterForChanges()
  const outcomes = { accepted: 0, refused: 0 }
  for (const seed of new Set([...FOUND, ...SEEDS])) {
    const { story, faults, accepted, refused } = await lifetimeOf(cluster, seed)
    expect(faults, `seed ${seed}: ${story.join('\n')}`).toEqual([])
    outcomes.accepted += accepted
    outcomes.refused += refused
  }
  expect(outcomes.refused).toBeGreaterThan(0)
  expect(outcomes.accepted).toBeGreaterThan(outcomes.refused)
}, 1_800_000)
