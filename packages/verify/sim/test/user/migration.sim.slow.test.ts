import { describe, expect, inject, it } from 'vitest'
import { runSeed } from '../../src/run/run.ts'

const ALL_TRAPS = [8, 7, 1, 2, 3, 4, 5, 6, 9, 10, 11, 12]
const ELECTION = 2

describe('a cluster that copies a topic', () => {
  it('does not append to mirrored records that the source lost in an election', async () => {
    const { violation, paths } = await runSeed(ELECTION, 'migration')
    expect(violation).toBeNull()
    expect(paths['unclean election']).toBeGreaterThan(0)
  })

  it.each(ALL_TRAPS.filter((seed) => seed !== ELECTION).slice(0, inject('depth')))(
    'violates no rule with seed %i',
    async (seed) => expect((await runSeed(seed, 'migration')).violation).toBeNull(),
  )
})
