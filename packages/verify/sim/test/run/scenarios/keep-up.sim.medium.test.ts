import { expect, it } from 'vitest'
import { drawPlan } from '../../../src/run/plan/draw-plan.ts'
import { handledInTime } from './keep-up-seeds.ts'

// These seeds have few records. The slow suite runs every case.
it.each([
  ['batches()', 'live traffic', 4],
  ['run by key', 'a slow partition', 38],
])('%s keeps up with %s (seed %i)', async (mode, situation, seed) => {
  expect(drawPlan(seed, 'keep-up').keepUp).toMatchObject({ mode, situation })
  expect(await handledInTime(seed)).toBeGreaterThan(400)
})
