import { describe, expect, it } from 'vitest'
import { PLANTED, PROVOKED } from '../../src/cores/raft/planted.ts'
import { Storm, type StormOptions } from '../../src/cores/raft/storm.ts'

describe('the simulation finds the planted bug', () => {
  it.each(Object.keys(PLANTED).map((name) => ({ name })))('in which $name', ({ name }) => {
    expect(firstCaught(PLANTED[name] as Required<StormOptions>['create'], PROVOKED[name] ?? {})).not.toBeNull()
  })
})

/** The first seed that finds a planted bug; null when none of 400 seeds does. */
function firstCaught(
  create: Required<StormOptions>['create'],
  faults: Required<StormOptions>['faults'],
): number | null {
  for (let seed = 1; seed <= 400; seed++)
    try {
      new Storm({ seed, create, faults }).run()
    } catch {
      return seed
    }
  return null
}
