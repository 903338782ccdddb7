import { expect, it } from 'vitest'
import { SCRUB_EVENTS } from '../../../src/run/plan/scrub.ts'
import { drawPlan } from '../../../src/run/plan/draw-plan.ts'
import { runPlan } from '../../../src/run/run.ts'

it.each([...SCRUB_EVENTS.entries()])('damaged replicas end whole in seed %i (%s)', async (seed) => {
  expect(await runPlan(drawPlan(seed, 'scrub'))).toMatchObject({ violation: null })
})

it.each(['tiered', 'disks', 'unclean-elections'] as const)(
  'constant scrubbing finds nothing in the scenario %s',
  async (scenario) => {
    const plan = drawPlan(1, scenario)
    const properties = { ...plan.properties, 'log.scrub.interval.ms': '2000' }
    expect(await runPlan({ ...plan, properties })).toMatchObject({ violation: null })
  },
)

it.each([
  ['a restart derives no producer state from a damaged batch', 669951214453],
  ["a consumer gets a tombstone whose donor's delete horizon has passed", 27771812597],
])('%s', async (_, seed) => {
  expect(await runPlan(drawPlan(seed, 'scrub'))).toMatchObject({ violation: null })
})
