import { expect, it } from 'vitest'
import { runSeed } from '../src/run/run.ts'

it("a cluster works while its active controller's disk hangs, and the run is deterministic", async () => {
  const [first, again] = [await runSeed(16, 'lasting-fault'), await runSeed(16, 'lasting-fault')]
  expect([first.violation, first.faults, again.digest]).toEqual([null, { 'disk-hangs': 1 }, first.digest])
})
