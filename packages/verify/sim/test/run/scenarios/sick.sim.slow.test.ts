import { expect, it } from 'vitest'
import { drawPlan } from '../../../src/run/plan/draw-plan.ts'
import { runPlan } from '../../../src/run/run.ts'

it('a frozen leader is fenced although the pauses of another voter end each term of the controller early', async () => {
  const plan = drawPlan(44, 'sick')
  expect(plan.nodes).toHaveLength(3)
  expect(plan.sick).toMatchObject({ condition: { kind: 'pauses', delayMs: 1_399 }, second: { fault: 'pause' } })
  expect((await runPlan(plan)).violation).toBeNull()
}, 120_000)

it('brokers find a controller with short terms, although a frozen voter never responds to them', async () => {
  const plan = drawPlan(320_529_554_438, 'sick')
  expect(plan.nodes).toHaveLength(3)
  expect(plan.sick).toMatchObject({ condition: { kind: 'pauses', delayMs: 2_366 }, second: { fault: 'pause' } })
  expect((await runPlan(plan)).violation).toBeNull()
}, 120_000)
