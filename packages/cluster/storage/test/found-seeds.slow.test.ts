import { expect, it } from 'vitest'
import { Scenario } from './scenario.ts'

/** No smaller test shows these faults. Other random numbers or delays, in `sim-world.ts` or `crash-disk.ts`, would make these seeds prove nothing. */
const FOUND = [
  // A start removed outdated producer snapshots, and a power cut brought them back.
  804_232_595,
  // A shortage interrupted a truncation, and the index of a segment that was dropped meanwhile kept its entries.
  1_737_992_393,
  // A recovery was interrupted between the syncs of a cut log and of its time index.
  159_338_522,
  // A truncation was carried out while dropped segments were about to go, and the names of those that replaced them were not on disk.
  596_662_804,
  // Retention on a full disk removed segments that were not synced, and the records behind them counted as durable.
  1_271_609_901,
  // A full disk interrupted the writing of a rebuilt index, and the next attempt to open the log took the empty file for complete.
  1_443_221_547,
]

it.each(FOUND)('a log with random operations and crashes keeps all durable records, seed %i', (seed) => {
  const run = new Scenario(seed)
  run.run(250)
  expect(run.crashes).toBeGreaterThan(0)
})
