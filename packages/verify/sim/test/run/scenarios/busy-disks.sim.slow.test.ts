import { expect, it } from 'vitest'
import { runSeed } from '../../../src/run/run.ts'

it.each([1, 8])(
  'a small producer stays fast on busy disks, and its neighbors finish, seed %i',
  async (seed) => {
    expect((await runSeed(seed, 'busy-disks')).violation).toBeNull()
  },
  300_000,
)
