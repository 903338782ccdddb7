import { overrideLimits } from '@millrace/base'
import { describe, expect, inject, it } from 'vitest'
import { LargeBatchList, MANY_SNAPSHOTS } from './batch-list.ts'
import { LargeAppendsLife, largeAppendsFor } from './large-appends-life.ts'
import { Life } from './life.ts'
import { shortTurnsFor } from './log-fixture.ts'

describe('a log with random operations and crashes', () => {
  const seeds = 3 * inject('depth')
  const first = Number(process.env['MILLRACE_SEED'] ?? 1)
  it.each(Array.from({ length: seeds }, (_, i) => first + i))('keeps all durable records, seed %i', (seed) => {
    using _ = shortTurnsFor(seed)
    const life = new Life(seed)
    life.live(250)
    expect(life.crashes).toBeGreaterThan(0)
  })

  it.each(Array.from({ length: seeds }, (_, i) => first + i))('keeps them by the rules of Windows, seed %i', (seed) => {
    using _ = shortTurnsFor(seed)
    const life = new Life(seed)
    life.opened.world.disk.openFilesBlockRenames = true
    life.live(250)
    expect(life.crashes).toBeGreaterThan(0)
  })

  it.each(Array.from({ length: 2 * seeds }, (_, i) => first + i))('keeps large and small appends, seed %i', (seed) => {
    using _ = largeAppendsFor(seed)
    const life = new LargeAppendsLife(seed)
    life.live(250)
    expect(life.crashes).toBeGreaterThan(0)
  })

  it.each(Array.from({ length: seeds }, (_, i) => first + i))(
    'keeps a large state of its observer, seed %i',
    (seed) => {
      using _ = overrideLimits(MANY_SNAPSHOTS)
      const life = new Life(seed, [], LargeBatchList)
      life.live(250)
      expect(life.crashes).toBeGreaterThan(0)
    },
  )
})
