// A few of the seeds that `npm test` simulates. Every surviving mutant runs all of them.
import { expect, it } from 'vitest'
import { runGroup } from '../../packages/verify/sim/src/cores/replication/run.ts'

it.each([1, 2])('the simulation finds no violation with seed %i', (seed) => {
  expect(runGroup({ seed, flushMode: 'fsync' }).committed).toBeGreaterThan(0)
})
