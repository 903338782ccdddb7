import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, inject, it } from 'vitest'
import { drawPlan } from '../../../src/run/plan/draw-plan.ts'
import { runSeed } from '../../../src/run/run.ts'

const SEEDS = 3 * inject('depth')

describe('random consumer programs', () => {
  it.each(Array.from({ length: SEEDS }, (_, at) => at + 1))('violate no rule with seed %i', async (seed) => {
    const { violation, counts } = await runSeed(seed, 'consumers')
    expect(violation).toBeNull()
    expect(counts.valuesRead).toBeGreaterThan(50)
  })

  // Use a fresh process. State left behind by other test files could make two runs of the same seed differ.
  it('are deterministic', async () => {
    const cli = join(import.meta.dirname, '../../../src/cli.ts')
    const args = '--scenario consumers --first 2 --seeds 1 --repeat 1 --jobs 1'.split(' ')
    const { stdout } = await promisify(execFile)(process.execPath, [cli, ...args])
    expect(stdout).toContain('1 seeds ran twice, 0 of them with different digests')
  })

  it('cover every read mode, blocker and fault within the CI seeds', () => {
    const plans = Array.from({ length: 40 }, (_, at) => drawPlan(at + 1, 'consumers').consumers ?? []).flat()
    expect(new Set(plans.flatMap(({ members }) => members.map(({ reads }) => reads))).size).toBe(4)
    expect(new Set(plans.map(({ blocker }) => blocker)).size).toBe(5)
    expect(new Set(plans.flatMap(({ fault }) => fault?.kind ?? [])).size).toBe(4)
  })
})
