// A few of the seeds that `npm test` simulates. Every surviving mutant runs all of them.
import { expect, it } from 'vitest'
import { RaftSimulation } from '../../packages/verify/sim/src/cores/raft/raft-simulation.ts'

it.each([1, 2])('the simulation finds no violation with seed %i', (seed) => {
  expect(new RaftSimulation({ seed }).run().committed).toBeGreaterThan(0)
})
