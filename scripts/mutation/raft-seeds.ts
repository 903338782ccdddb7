// A small subset of the simulation seeds of `npm test`, because every surviving mutant has to run them all.
import { expect, it } from 'vitest'
import { RaftSimulation } from '../../packages/verify/sim/src/cores/raft/raft-simulation.ts'

it.each([1, 2])('the simulation finds no violation with seed %i', (seed) => {
  expect(new RaftSimulation({ seed }).run().committed).toBeGreaterThan(0)
})
