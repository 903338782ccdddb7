import { overrideLimits } from '@millrace/base'
import { describe, expect, inject, it } from 'vitest'
import { LargeBatchList, MANY_SNAPSHOTS } from './batch-list.ts'
import { DirectoryScenario, fewAtOnceFor } from './directory-scenario.ts'
import { LargeAppendsScenario, largeAppendsFor } from './large-appends-scenario.ts'
import { Scenario } from './scenario.ts'
import { shortTurnsFor } from './log-fixture.ts'

describe('a log with random operations and crashes', () => {
  const seeds = 3 * inject('depth')
  const first = Number(process.env['MILLRACE_SEED'] ?? 1)
  it.each(Array.from({ length: seeds }, (_, i) => first + i))('keeps all durable records, seed %i', (seed) => {
    using _ = shortTurnsFor(seed)
    const run = new Scenario(seed)
    run.run(250)
    expect(run.crashes).toBeGreaterThan(0)
  })

  it.each(Array.from({ length: seeds }, (_, i) => first + i))(
    'keeps all durable records with Windows file semantics, seed %i',
    (seed) => {
      using _ = shortTurnsFor(seed)
      const run = new Scenario(seed)
      run.opened.world.disk.openFilesBlockRenames = true
      run.run(250)
      expect(run.crashes).toBeGreaterThan(0)
    },
  )

  it.each(Array.from({ length: 2 * seeds }, (_, i) => first + i))('keeps large and small appends, seed %i', (seed) => {
    using _ = largeAppendsFor(seed)
    const run = new LargeAppendsScenario(seed)
    run.run(250)
    expect(run.crashes).toBeGreaterThan(0)
  })

  it.each(Array.from({ length: seeds }, (_, i) => first + i))(
    'keeps its records beside logs that are deleted and re-created, seed %i',
    (seed) => {
      using _ = fewAtOnceFor(seed)
      const run = new DirectoryScenario(seed)
      run.run(250)
      expect(run.lives).toBeGreaterThan(1)
    },
  )

  it.each(Array.from({ length: seeds }, (_, i) => first + i))('keeps a large observer state, seed %i', (seed) => {
    using _ = overrideLimits(MANY_SNAPSHOTS)
    const run = new Scenario(seed, [], LargeBatchList)
    run.run(250)
    expect(run.crashes).toBeGreaterThan(0)
  })
})
