import { expect, it } from 'vitest'
import { drawPlan } from '../../../src/run/plan/draw-plan.ts'
import { runPlan } from '../../../src/run/run.ts'

it.each([
  ['is slow', 869, { kind: 'slow-link', delayMs: 804 }],
  ['returns for moments, so that it hears its peers', 700_766_652, { kind: 'link-flaps', healthyMs: 144 }],
  ['carries its heartbeats, but not its records', 3_246, { kind: 'link-flaps', healthyMs: 667 }],
])("the automation does no harm if the active controller's link %s", async (_, seed, sickness) => {
  const plan = drawPlan(seed, 'comparison')
  expect(plan.comparison).toMatchObject({ isController: true, sickness })
  expect((await runPlan(plan)).violation).toBeNull()
})
