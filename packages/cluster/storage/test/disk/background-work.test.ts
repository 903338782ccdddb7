import type { Steps } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { BackgroundWork } from '../../src/disk/background-work.ts'
import { Throttler } from '../../src/disk/throttler.ts'
import { SimWorld } from '../sim-world.ts'

const STEP_US = 100

/**
 * Runs endless jobs alongside other work that takes `othersUs` per event loop iteration. Returns each job's step count
 * and the longest time slice.
 */
function compete(jobs: number, othersUs: number, rounds: number): { steps: number[]; longestUs: number } {
  const world = new SimWorld(1)
  const background = new BackgroundWork(world)
  const steps = Array.from({ length: jobs }, () => 0)
  function* job(at: number): Steps {
    for (;;) {
      world.nowUs += STEP_US
      steps[at]!++
      yield
    }
  }
  for (let at = 0; at < jobs; at++) background.run(job(at))
  let longestUs = world.nowUs
  for (let round = 0; round < rounds; round++) {
    const startedUs = (world.nowUs += othersUs)
    world.step()
    longestUs = Math.max(longestUs, world.nowUs - startedUs)
  }
  return { steps, longestUs }
}

describe('background work', () => {
  it.each([1000, 20_000, 80_000])('gets a fifth of an event loop whose rounds take %i µs', (othersUs) => {
    const [steps = 0] = compete(1, othersUs, 20).steps
    expect(steps * STEP_US).toBeGreaterThanOrEqual((20 * othersUs) / 4)
  })

  it('takes a short turn even after a long process pause', () => {
    expect(compete(1, 5_000_000, 3).longestUs).toBe(20_000)
  })

  it.each([
    [2_500, 0],
    [7_000, 20_000],
    [5_000_000, 100_000],
  ])('after a slice of %i µs, pauses a throttled job for %i µs', (sliceUs, pauseUs) => {
    const world = new SimWorld(1)
    const throttler = new Throttler(world, new BackgroundWork(world), Infinity)
    let resumedUs = NaN
    throttler.next(() => {
      world.nowUs += sliceUs
      throttler.next(() => (resumedUs = world.nowUs))
    })
    for (let step = 0; step < 3; step++) world.step()
    expect(resumedUs).toBe(sliceUs + pauseUs)
  })

  it('shares one turn among all jobs, and leaves none out', () => {
    const { steps, longestUs } = compete(100, 0, 100)
    expect(longestUs).toBe(2000)
    expect(steps).not.toContain(0)
  })
})
