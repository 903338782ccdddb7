import { expect, it } from 'vitest'
import type { MaintenancePlan } from '../../../src/run/plan/degraded.ts'
import { drawPlan } from '../../../src/run/plan/draw-plan.ts'
import { runPlan } from '../../../src/run/run.ts'

it.each([true, false])(
  'can-stop notices a hung disk under an idle metadata log (on the active controller: %s)',
  async (isController) => {
    const plan = drawPlan(9, 'maintenance')
    const maintenance: MaintenancePlan = {
      ...(plan.maintenance as MaintenancePlan),
      isController,
      degradation: 'stalled-metadata-disk',
      steps: [{ action: 'restart', position: 1, topic: 0 }],
    }
    expect(await runPlan({ ...plan, maintenance })).toMatchObject({
      violation: null,
      paths: { 'restart is refused': 1 },
    })
  },
  120_000,
)

it('can-stop does not count on a broker that was just demoted for a hung disk', async () => {
  const plan = drawPlan(409_469_790_285, 'maintenance')
  expect(plan.maintenance).toMatchObject({ degradation: 'stalled-disk', degradedMs: 4_159 })
  expect((await runPlan(plan)).violation).toBeNull()
}, 120_000)
