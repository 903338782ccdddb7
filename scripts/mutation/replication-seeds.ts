// The replication simulation seeds for mutation testing. This is only a small subset of the seeds of the tests,
// because every seed is run for every surviving mutant.
import { expect, it } from 'vitest'
import { runGroup } from '../../packages/verify/sim/src/cores/replication/run.ts'

it.each([1, 2])('the simulation finds no violation with seed %i', (seed) => {
  expect(runGroup({ seed, flushMode: 'fsync' }).committed).toBeGreaterThan(0)
})
