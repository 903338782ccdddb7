import { expect, it } from 'vitest'
import { runSeed } from '../../../src/run/run.ts'

it('a cluster with tiered storage uploads, deletes locally and reads remotely, and violates no invariant', async () => {
  const { violation, paths } = await runSeed(2, 'tiered')
  expect(violation).toBeNull()
  expect(paths['segment uploaded']).toBeGreaterThan(5)
  expect(paths['uploaded segment deleted locally']).toBeGreaterThan(2)
  expect(paths['records read from the bucket']).toBeGreaterThan(2)
})
