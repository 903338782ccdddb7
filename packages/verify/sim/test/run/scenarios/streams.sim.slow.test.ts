import { expect, it } from 'vitest'
import { runSeed } from '../../../src/run/run.ts'
import { THEME_NAMES } from '../../../src/workload/streams/plan.ts'

const SEEDS = THEME_NAMES.map((theme, at) => [theme, THEME_NAMES.length + at] as const)

it.each(SEEDS)('streams workers have the results of a batch computation: %s (seed %i)', async (_, seed) => {
  const { violation, counts } = await runSeed(seed, 'streams')
  expect(violation).toBeNull()
  expect(counts.valuesRead).toBeGreaterThan(0)
})

it('a run of streams workers repeats exactly', async () => {
  expect((await runSeed(7, 'streams')).digest).toBe((await runSeed(7, 'streams')).digest)
})
