import { expect, it } from 'vitest'
import { createLog, openDirectory } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'
import { COMPACTED, keyedBatch, commitAndCheckpoint, UNLIMITED } from './compaction-fixture.ts'

it('a log is compacted although the journal is never idle', () => {
  const opened = openDirectory(new SimWorld(1), { tailCacheBytes: 0 })
  const { world, directory } = opened
  const { log } = createLog(opened, COMPACTED)
  const write = (): unknown => log.append([keyedBatch({ at: log.endOffset, records: [{ key: 'k', value: 'v' }] })], 0)
  for (let at = 0; at < 60; at++) write()
  commitAndCheckpoint(opened, log)
  // Append a record after every journal write, so that the journal is never idle.
  log.attach({ durable: write, failed: () => undefined, quarantined: () => undefined })
  write()
  directory.compact(UNLIMITED)
  world.until(() => log.inspection.cleanedEnd > 0 || log.endOffset > 2_000)
  expect(log.inspection.cleanedEnd).toBeGreaterThan(0)
})

it('small compressed batches do not each cost a turn of a busy event loop', () => {
  const opened = openDirectory(new SimWorld(1))
  const { world, directory } = opened
  const { log } = createLog(opened, { ...COMPACTED, segmentBytes: 32 * 1024 })
  for (let at = 0; log.inspection.segments.length === 1; at++)
    log.append([keyedBatch({ at, records: [{ key: 'k', value: 'v' }], codec: 'lz4' })], 0)
  commitAndCheckpoint(opened, log)
  directory.compact(UNLIMITED)
  let turns = 0
  for (; directory.compaction.passes === 0 && world.step(); turns++) world.nowUs += 10_000
  expect(directory.compaction.passes).toBe(1)
  expect(turns).toBeLessThan(log.endOffset / 2)
})
