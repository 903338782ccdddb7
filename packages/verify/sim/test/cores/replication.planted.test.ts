import { describe, expect, it } from 'vitest'
import type { GroupOptions } from '../../src/cores/replication/group.ts'
import { FOUND_BY, PLANTED, PROVOKED } from '../../src/cores/replication/planted.ts'
import { runGroup } from '../../src/cores/replication/run.ts'

const LIMIT_MS = 1_800_000

describe('the simulation finds the planted bug', () => {
  it.each(Object.keys(PLANTED).map((name) => ({ name })))(
    '$name',
    ({ name }) => {
      const create = PLANTED[name] as Required<GroupOptions>['create']
      expect(firstCaught(create, PROVOKED[name] ?? {}, FOUND_BY[name] ?? 1)).not.toBeNull()
    },
    LIMIT_MS,
  )
})

/**
 * Tries 1,000 seeds, starting at `first`. Returns the first seed that detects the planted bug, or null if the bug goes
 * undetected.
 */
function firstCaught(
  create: Required<GroupOptions>['create'],
  faults: Required<GroupOptions>['faults'],
  first: number,
): number | null {
  for (let seed = first; seed < first + 1000; seed++)
    for (const flushMode of ['fsync', 'pagecache'] as const)
      try {
        runGroup({ seed, flushMode, create, faults })
      } catch {
        return seed
      }
  return null
}
