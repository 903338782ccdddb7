import { expect, inject, it } from 'vitest'
import { CASES } from '../../../src/workload/keep-up/plan.ts'
import { handledInTime } from './keep-up-seeds.ts'

const SEEDS = Array.from({ length: inject('depth') }, () => CASES)
  .flat()
  .map(([mode, situation], seed) => [mode, situation, seed] as const)

it.each(SEEDS)('%s keeps up with %s (seed %i)', async (_, situation, seed) => {
  expect(await handledInTime(seed)).toBeGreaterThan(situation === 'a retried key' ? 11_000 : 200)
})
