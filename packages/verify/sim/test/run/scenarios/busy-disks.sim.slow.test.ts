import { expect, it } from 'vitest'
import { runSeed } from '../../../src/run/run.ts'

it.each([1, 8])(
  'a small producer stays fast on busy disks, and its neighbors finish, seed %i',
  async (seed) => {
    const { violation, counts } = await runSeed(seed, 'busy-disks')
    expect(violation).toBeNull()
    expect(counts.acked).toBeGreaterThan(0)
  },
  300_000,
)
