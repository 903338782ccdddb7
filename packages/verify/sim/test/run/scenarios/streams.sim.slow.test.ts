import { expect, it } from 'vitest'
import { runSeed } from '../../../src/run/run.ts'
import { THEME_NAMES } from '../../../src/workload/streams/plan.ts'

const SEEDS = [
  ...THEME_NAMES.map((theme, at) => [theme, THEME_NAMES.length + at] as const),
  ['an untidy world', 49] as const,
  ['a standby follows re-created internal topics', 104] as const,
  ['an upgrade removes a task that has an open transaction', 154] as const,
  ['the topic of a global table is undeleted before its consumer has read a record', 834104804823] as const,
]

it.each(SEEDS)('streams workers have the results of a batch computation: %s (seed %i)', async (_, seed) => {
  const { violation, counts } = await runSeed(seed, 'streams')
  expect(violation).toBeNull()
  expect(counts.valuesRead).toBeGreaterThan(0)
})

it('a run of streams workers repeats exactly', async () => {
  expect((await runSeed(7, 'streams')).digest).toBe((await runSeed(7, 'streams')).digest)
})
