import { expect, it } from 'vitest'
import { drawPlan } from '../../../src/run/plan/draw-plan.ts'
import { runPlan } from '../../../src/run/run.ts'

it.each([
  ['kills and I/O errors', 11],
  ['a disk from a backup', 25],
  ['a bucket', 46],
  ['disk moves', 68],
])('erasures finish and leave nothing behind with %s', async (_, seed) => {
  const { violation, paths } = await runPlan(drawPlan(seed, 'erasures'))
  expect(violation).toBeNull()
  expect(paths['erasure finished during faults']).toBeGreaterThan(0)
})
