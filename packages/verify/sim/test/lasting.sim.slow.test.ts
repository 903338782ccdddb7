import { expect, it } from 'vitest'
import { runSeed } from '../src/run/run.ts'

it('a cluster works while the disk of its active controller hangs, each time in the same way', async () => {
  const [first, again] = [await runSeed(16, 'lasting-fault'), await runSeed(16, 'lasting-fault')]
  expect([first.violation, first.faults, again.digest]).toEqual([null, { 'disk-hangs': 1 }, first.digest])
})
