// A small subset of the simulation seeds of `npm test`, because every surviving mutant has to run them all.
import { expect, it } from 'vitest'
import { runGroup } from '../../packages/verify/sim/src/cores/replication/run.ts'

it.each([1, 2])('the simulation finds no violation with seed %i', (seed) => {
  expect(runGroup({ seed, flushMode: 'fsync' }).committed).toBeGreaterThan(0)
})
