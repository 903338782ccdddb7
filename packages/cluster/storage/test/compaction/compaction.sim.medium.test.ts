import { describe, expect, inject, it } from 'vitest'
import { shortTurnsFor } from '../log-fixture.ts'
import { CompactionLife } from './compaction-scenario.ts'

describe('a compacted log', () => {
  const seeds = 2 * inject('depth')
  const first = Number(process.env['MILLRACE_SEED'] ?? 1)
  it.each(Array.from({ length: seeds }, (_, i) => first + i))(
    'keeps what consumers must see across deletions, truncations and crashes, seed %i',
    (seed) => {
      using _ = shortTurnsFor(seed)
      const run = new CompactionLife(seed)
      run.run(100)
      expect(run.gone).toBeGreaterThan(0)
    },
  )

  it.each(Array.from({ length: seeds / 2 }, (_, i) => first + i))(
    'stays correct with Windows file semantics, seed %i',
    (seed) => {
      const run = new CompactionLife(seed)
      run.disk.openFilesBlockRenames = true
      run.run(100)
      expect(run.gone).toBeGreaterThan(0)
    },
  )

  it.each(Array.from({ length: seeds }, (_, i) => first + i))(
    'stays correct with little free space, seed %i',
    (seed) => {
      const run = new CompactionLife(seed, undefined, { reserveBytes: 0 })
      // Report a random amount of free space each time, so that passes do dry runs, split their segment groups, and run
      // out of space.
      Object.defineProperty(run.disk, 'free', { get: () => 300 + run.random.below(1200) })
      run.run(100)
      expect(run.gone).toBeGreaterThan(0)
    },
  )

  it('completes a search that is waiting for the index of a segment that gets replaced', () => {
    const run = new CompactionLife(1551475279)
    run.run(100)
    expect(run.gone).toBeGreaterThan(0)
  })
})
