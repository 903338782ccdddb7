import { describe, expect, it } from 'vitest'
import { IoError, overrideLimits } from '@millrace/base'
import type { LogDirectoryOptions, TimestampHit } from '../../src/index.ts'
import { createLog, openDirectory } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'
import {
  compact,
  COMPACTED,
  type Keyed,
  keyedBatch,
  latestOf,
  readAll,
  recordsOf,
  reopen,
  commitAndCheckpoint,
  UNLIMITED,
} from './compaction-fixture.ts'

const SECOND = 1_000_000
const FILLER = { key: 'filler', value: 'x'.repeat(500) }

function compactedLog(options: Partial<LogDirectoryOptions> = {}) {
  const opened = openDirectory(new SimWorld(1), { tailCacheBytes: 0, ...options })
  const { log, reports } = createLog(opened, { ...COMPACTED, deleteRetentionMs: 1 })
  const write = (record: Keyed, codec: 'none' | 'gzip' = 'none'): void =>
    log.append([keyedBatch({ at: log.endOffset, records: [record], codec })], 0)
  const fill = (): void => {
    for (let i = 0; i < 8; i++) write(FILLER)
    commitAndCheckpoint(opened, log)
  }
  return { ...opened, log, reports, write, fill, records: () => recordsOf(readAll(opened.world, log)) }
}

describe('compaction', () => {
  it('leaves the directory online if the disk is stalled when the new segment is ready', () => {
    const one = compactedLog({ stallTimeoutMs: 2_000 })
    const { world, directory, log } = one
    one.fill()
    world.disk.hangs = (operation, path) => operation === 'rename' && path.includes('.swapping')
    directory.compact(UNLIMITED)
    world.until(() => world.disk.hanging.length > 0)
    world.disk.hangs = (operation) => operation === 'read'
    log.read(0, 1000, log.endOffset, () => {})
    world.run(5 * SECOND)
    world.disk.hanging.shift()!()
    world.run(SECOND)
    expect([directory.stalled, one.reports.error]).toEqual([true, null])
    world.disk.resume()
    world.run(SECOND)
    expect([one.records().length, world.disk.paths().filter((path) => /swapping|cleaned/.test(path))]).toEqual([8, []])
    compact(one)
    expect(one.records().length).toBeLessThan(8)
  })

  it('does not bring a deleted key back if there was no memory to decompress its tombstone', () => {
    const one = compactedLog()
    using _ = overrideLimits({ backgroundInflateBytes: 0 })
    const { compute, timers } = one.world
    const { inflate } = compute
    one.write({ key: 'deleted', value: 'old' })
    one.write({ key: 'deleted', value: null }, 'gzip')
    one.fill()
    compute.inflate = (...[codec, bytes, , done]) =>
      void timers.after(5, () => done(new IoError('ENOMEM', codec, 'no memory'), bytes))
    compact(one)
    compute.inflate = inflate
    for (let pass = 0; pass < 2; pass++) {
      one.fill()
      compact(one)
    }
    expect([...latestOf(one.records()).keys()]).toEqual(['filler'])
  })

  it('does not make a search for the largest timestamp skip a segment', () => {
    const first = compactedLog()
    for (let at = 0; at < 18; at++) first.write({ ...FILLER, timestamp: at === 13 ? 2000 : 1000 })
    commitAndCheckpoint(first, first.log)
    first.world.awaitCall<void>((done) => first.directory.close(done))
    const opened = reopen(first, 2, { ...COMPACTED, segmentBytes: 1 << 20 })
    const { world, log } = opened
    log.checkpointHighWatermark(9)
    // Make the index unreadable, so that the search scans this segment. While that scan hangs, compaction merges the
    // three segments before it.
    world.disk.fault = (_, path) => (path.endsWith('09.timeindex') ? 'EMFILE' : undefined)
    world.disk.hangs = (_, path) => path.endsWith('09.log')
    const hit = world.awaitCall<TimestampHit | null>((done) => {
      log.maxTimestamp(done)
      compact(opened)
      expect(log.inspection.segments.map(({ baseOffset }) => baseOffset)).toEqual([0, 9, 12, 15])
      world.disk.resume()
    })
    expect(hit?.offset).toBe(13)
  })
})
