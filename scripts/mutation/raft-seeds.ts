// The Raft simulation seeds for mutation testing. This is only a small subset of the seeds of the tests, because every
// seed is run for every surviving mutant.
import { expect, it } from 'vitest'
import { RaftSimulation } from '../../packages/verify/sim/src/cores/raft/raft-simulation.ts'

it.each([1, 2])('the simulation finds no violation with seed %i', (seed) => {
  expect(new RaftSimulation({ seed }).run().committed).toBeGreaterThan(0)
})
