import { codec, crcMatches, encodeGap, repairCompacted, setBaseOffset } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import type { SegmentedLog } from '../../src/log/partition-log.ts'
import type { PartitionLog } from '../../src/index.ts'
import { createLog, type Opened, openDirectory, readAll, readLog } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'
import {
  COMPACTED,
  compact,
  keyedBatch,
  recordsOf,
  reopen,
  commitAndCheckpoint,
} from '../compaction/compaction-fixture.ts'
import { EMPTY_BUT_COMPRESSED, NEWEST_MS, OVERFLOWN_HORIZON } from './spoiled-batches.ts'

const LOG = '/data/topic-0/00000000000000000000.log'
const SPOILED = [
  EMPTY_BUT_COMPRESSED,
  encodeGap({ baseOffset: 1, lastOffset: 4, leaderEpoch: 0 }),
  OVERFLOWN_HORIZON,
] as const

/** A log whose first segment has malformed batches written by an older release. */
function old(): Opened & { log: PartitionLog } {
  const of = openDirectory(new SimWorld(1), { tailCacheBytes: 0 })
  createLog(of, COMPACTED)
  of.world.run(1_000_000)
  of.world.kill()
  of.world.disk.put(LOG, Buffer.concat(SPOILED))
  return reopen(of, 2)
}

function expectReadable(batches: readonly Uint8Array[]): void {
  expect(batches.map((batch) => codec(batch, 0))).toEqual(['none', 'none', 'gzip'])
  const records = recordsOf(batches)
  expect(records).toMatchObject([
    { offset: 5, key: 'first', value: null },
    { offset: 6, key: 'fourth', value: 'v' },
  ])
  for (const { timestamp } of records) expect(Math.abs(timestamp - NEWEST_MS)).toBeLessThan(3000)
}

describe('malformed batches from an older release', () => {
  it('can be read from disk', () => {
    const { world, log } = old()
    expectReadable(readAll(world, log))
    const late = world.awaitCall<{ parts: readonly Uint8Array[] }>((done) => log.readForCopy(0, 1, 1, done))
    expect(codec(late.parts[0]!, 0)).toBe('none')
  })

  it('are replaced by the next compaction', () => {
    const of = old()
    for (let i = 0; i < 60; i++)
      of.log.append([keyedBatch({ at: of.log.endOffset, records: [{ key: 'k', value: 'x'.repeat(60) }] })], 0)
    commitAndCheckpoint(of, of.log)
    compact(of)
    const { content } = of.world.disk.file(LOG)
    expect(content.includes(EMPTY_BUT_COMPRESSED.subarray(17))).toBe(false)
    expect(content.includes(OVERFLOWN_HORIZON.subarray(17, 61))).toBe(false)
    expectReadable(readAll(of.world, of.log).slice(0, 3))
  })

  it("do not make startup replace the log with the journal's copy", () => {
    const of = openDirectory(new SimWorld(1), { tailCacheBytes: 0 })
    const { log } = createLog(of, COMPACTED)
    log.append([keyedBatch({ at: 0, records: [{ key: 'k', value: 'v' }] })], 0)
    of.world.run(100_000)
    const spoiled = Uint8Array.from(EMPTY_BUT_COMPRESSED)
    setBaseOffset(spoiled, 0, 1)
    // Append the batch without repairing it, as the older release did.
    ;(log as SegmentedLog).write([spoiled], 0)
    of.world.run(100_000)
    of.world.kill()
    const again = reopen(of, 2)
    expect([again.log.quarantined, again.log.endOffset, again.log.generation]).toEqual([null, 2, 0])
    expect(codec(readLog(again.world, again.log, 1).parts[0]!, 0)).toBe('none')
  })

  it('stay as they are if they are damaged, too', () => {
    const damaged = Uint8Array.from(EMPTY_BUT_COMPRESSED)
    damaged[30]! ^= 1
    expect(repairCompacted(damaged, 0)).toBe(false)
    expect(crcMatches(damaged, 0)).toBe(false)
  })
})
