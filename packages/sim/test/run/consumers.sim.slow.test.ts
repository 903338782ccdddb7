import { describe, expect, inject, it } from 'vitest'
import { drawPlan } from '../../src/run/plan.ts'
import { runSeed } from '../../src/run/run.ts'

const SEEDS = 3 * inject('depth')

describe('random consumer programs', () => {
  it.each(Array.from({ length: SEEDS }, (_, at) => at + 1))('violate no rule with seed %i', async (seed) => {
    const { violation, counts } = await runSeed(seed, 'consumers')
    expect(violation).toBeNull()
    expect(counts.valuesRead).toBeGreaterThan(50)
  })

  it('do the same each time', async () => {
    const [first, again] = [await runSeed(2, 'consumers'), await runSeed(2, 'consumers')]
    expect(again.digest).toBe(first.digest)
  })

  it('read in every way, and meet every obstacle and every fault, within the seeds of CI', () => {
    const plans = Array.from({ length: 40 }, (_, at) => drawPlan(at + 1, 'consumers').consumers ?? []).flat()
    expect(new Set(plans.flatMap(({ members }) => members.map(({ reads }) => reads))).size).toBe(4)
    expect(new Set(plans.map(({ obstacle }) => obstacle)).size).toBe(5)
    expect(new Set(plans.flatMap(({ fault }) => fault?.kind ?? [])).size).toBe(4)
  })
})
