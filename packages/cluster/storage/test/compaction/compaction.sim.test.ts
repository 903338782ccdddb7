import { describe, expect, inject, it } from 'vitest'
import { shortTurnsFor } from '../log-fixture.ts'
import { CompactionLife } from './compaction-life.ts'

describe('a compacted log', () => {
  const seeds = 2 * inject('depth')
  const first = Number(process.env['MILLRACE_SEED'] ?? 1)
  it.each(Array.from({ length: seeds }, (_, i) => first + i))(
    'has what its consumers must see, through deletions, truncations and crashes, seed %i',
    (seed) => {
      using _ = shortTurnsFor(seed)
      const life = new CompactionLife(seed)
      life.live(100)
      expect(life.gone).toBeGreaterThan(0)
    },
  )

  it.each(Array.from({ length: seeds / 2 }, (_, i) => first + i))('has it by the rules of Windows, seed %i', (seed) => {
    const life = new CompactionLife(seed)
    life.disk.openFilesBlockRenames = true
    life.live(100)
    expect(life.gone).toBeGreaterThan(0)
  })

  it('answers a search that waits for the index of a segment that is replaced', () => {
    const life = new CompactionLife(1551475279)
    life.live(100)
    expect(life.gone).toBeGreaterThan(0)
  })
})
