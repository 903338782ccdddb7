import { describe, expect, it } from 'vitest'
import { PLANTED, FAULT_WEIGHTS } from '../../src/cores/raft/planted.ts'
import { RaftSimulation, type RaftSimulationOptions } from '../../src/cores/raft/raft-simulation.ts'

describe('the simulation finds the planted bug', () => {
  it.each(Object.keys(PLANTED).map((name) => ({ name })))('in which $name', ({ name }) => {
    expect(
      firstCaught(PLANTED[name] as Required<RaftSimulationOptions>['create'], FAULT_WEIGHTS[name] ?? {}),
    ).not.toBeNull()
  })
})

/** Returns the first of seeds 1 to 400 that detects the planted bug, or null if the bug goes undetected. */
function firstCaught(
  create: Required<RaftSimulationOptions>['create'],
  faults: Required<RaftSimulationOptions>['faults'],
): number | null {
  for (let seed = 1; seed <= 400; seed++)
    try {
      new RaftSimulation({ seed, create, faults }).run()
    } catch {
      return seed
    }
  return null
}
