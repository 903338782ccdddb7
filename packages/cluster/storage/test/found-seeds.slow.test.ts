import { expect, it } from 'vitest'
import { Scenario } from './scenario.ts'

/**
 * Seeds that reproduce bugs not covered by any smaller test. Changing the random draws or delays in `sim-world.ts` or
 * `crash-disk.ts` invalidates these seeds.
 */
const FOUND = [
  // Startup removes outdated producer snapshots, and a power loss brings them back.
  804_232_595,
  // A resource shortage interrupts a truncation, and a segment that is dropped meanwhile keeps stale index entries.
  1_737_992_393,
  // Recovery is interrupted after syncing a truncated log file, but before syncing its time index.
  159_338_522,
  // A truncation is applied just before dropped segments are removed, while the names of their replacements are not on
  // disk yet.
  596_662_804,
  // Retention on a full disk removes unsynced segments, and the records after them wrongly count as durable.
  1_271_609_901,
  // A full disk interrupts the write of a rebuilt index, and the next attempt to open the log mistakes the empty file
  // for a complete index.
  1_443_221_547,
]

it.each(FOUND)('a log with random operations and crashes keeps all durable records, seed %i', (seed) => {
  const run = new Scenario(seed)
  run.run(250)
  expect(run.crashes).toBeGreaterThan(0)
})
