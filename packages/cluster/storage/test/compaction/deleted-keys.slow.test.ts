import { LONG_MAX } from '@millrace/base'
import { baseOffset, baseTimestamp, hasDeleteHorizon, recordCount } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import type { LogConfig, PartitionLog } from '../../src/index.ts'
import { createLog, type Opened, openDirectory, readAll } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'
import {
  COMPACTED,
  compact,
  type Keyed,
  keyedBatch,
  latestOf,
  recordsOf,
  commitAndCheckpoint,
  UNLIMITED,
} from './compaction-fixture.ts'

const HOUR_MS = 3_600_000
const MIB = 2 ** 20

interface Setup extends Opened {
  readonly log: PartitionLog
}

function setup(config: Partial<LogConfig>): Setup {
  const opened = openDirectory(new SimWorld(1), { tailCacheBytes: 0 })
  return { ...opened, ...createLog(opened, { ...COMPACTED, ...config }) }
}

function write({ log, world }: Setup, ...records: Keyed[]): void {
  const isLarge = records.some(({ value }) => (value?.length ?? 0) > MIB)
  log.append([keyedBatch({ at: log.endOffset, records, codec: isLarge ? 'zstd' : 'none' })], world.clock.wallMs())
}

/** Compacts all records written so far. */
function compactAll(of: Setup): void {
  for (let i = 0; i < 60; i++) write(of, { key: 'other', value: 'x'.repeat(60) })
  commitAndCheckpoint(of, of.log)
  compact(of)
  of.world.run(1_000_000)
}

describe('a deleted key stays deleted', () => {
  it.each([
    ['before it reads the keys', 0],
    ['while it reads the keys', 1_000_000],
    ['while it rewrites segments', 3_000_000],
  ])('when retention removes old segments during a compaction, %s', (_, afterUs) => {
    // Roll one segment per hour, as on a topic with little traffic.
    const hourly = { segmentBytes: MIB, segmentMs: HOUR_MS, cleanupPolicy: ['compact', 'delete'] as const }
    const of = setup({ ...hourly, retentionMs: 9 * HOUR_MS, deleteRetentionMs: 0 })
    const { world, directory, log } = of
    const writeAt = (hoursAgo: number, key: string, value: string | null): void =>
      write(of, { key, value, timestamp: world.clock.wallMs() - hoursAgo * HOUR_MS })
    writeAt(10, 'old', 'x'.repeat(1000))
    writeAt(8, 'user', 'v')
    writeAt(6, 'user', null)
    writeAt(4, 'other', 'v')
    commitAndCheckpoint(of, log)

    directory.compact({ ...UNLIMITED, bytesPerSecond: 500 })
    world.run(afterUs)
    expect(log.applyRetention(log.endOffset, world.clock.wallMs())).toBe(1)
    world.run(60_000_000)
    // The pass continued with the segments that retention left.
    expect(log.inspection.cleanedEnd).toBe(3)
    for (const hoursAgo of [2.9, 1.8, 0.7]) {
      writeAt(hoursAgo, 'other', 'v')
      commitAndCheckpoint(of, log)
      compact(of)
    }
    expect(latestOf(recordsOf(readAll(world, log))).has('user')).toBe(false)
  })

  it('when its record is too large to be decompressed', () => {
    const of = setup({ deleteRetentionMs: 0 })
    write(of, { key: 'user', value: ' '.repeat(65 * MIB) })
    compactAll(of)
    const tombstone = of.log.endOffset
    write(of, { key: 'user', value: null })
    for (let round = 0; round < 3; round++) compactAll(of)
    const left = readAll(of.world, of.log).filter((batch) => recordCount(batch, 0) > 0)
    const offsets = left.map((batch) => baseOffset(batch, 0))
    expect([offsets.includes(0), offsets.includes(tombstone)]).toEqual([true, true])
  })
})

describe('tombstones', () => {
  it.each([LONG_MAX, 2 ** 62, 2 ** 53, 2 ** 52])(
    'stay readable and are kept forever with delete.retention.ms=%d',
    (deleteRetentionMs) => {
      const of = setup({ deleteRetentionMs })
      write(of, { key: 'first', value: 'v' }, { key: 'second', value: 'v' })
      write(of, { key: 'first', value: null }, { key: 'third', value: 'v' })
      for (let round = 0; round < 3; round++) compactAll(of)
      const batches = readAll(of.world, of.log)
      expect(recordsOf(batches).slice(0, 3)).toMatchObject([
        { offset: 1, key: 'second', value: 'v', timestamp: 1_700_000_000_001 },
        { offset: 2, key: 'first', value: null, timestamp: 1_700_000_000_002 },
        { offset: 3, key: 'third', value: 'v', timestamp: 1_700_000_000_003 },
      ])
      expect(batches.some((batch) => hasDeleteHorizon(batch, 0))).toBe(false)
    },
  )

  it('are removed sooner when the setting is lowered', () => {
    const of = setup({ deleteRetentionMs: LONG_MAX })
    write(of, { key: 'first', value: null })
    compactAll(of)
    of.log.configure({ ...COMPACTED, deleteRetentionMs: 0 })
    for (let round = 0; round < 2; round++) compactAll(of)
    expect(recordsOf(readAll(of.world, of.log))[0]).toMatchObject({ key: 'other' })
  })

  it('without timestamps keep their delete horizon when another record of their batch is removed', () => {
    const of = setup({ deleteRetentionMs: HOUR_MS })
    const timestamp = -1
    write(of, { key: 'first', value: null, timestamp }, { key: 'second', value: 'v', timestamp })
    compactAll(of)
    const horizon = baseTimestamp(readAll(of.world, of.log)[0]!, 0)
    write(of, { key: 'second', value: 'v2', timestamp })
    compactAll(of)
    const [batch] = readAll(of.world, of.log)
    expect([hasDeleteHorizon(batch!, 0), baseTimestamp(batch!, 0)]).toEqual([true, horizon])
    expect(recordsOf([batch!])).toMatchObject([{ key: 'first', value: null, timestamp }])
  })

  it.each([-1, 0, 1, Number.MAX_SAFE_INTEGER])(
    'with timestamp %d leave the other records of their batch as they are',
    (timestamp) => {
      const of = setup({ deleteRetentionMs: HOUR_MS })
      write(of, { key: 'first', value: null, timestamp }, { key: 'second', value: 'v', timestamp })
      compactAll(of)
      const [first, second] = recordsOf(readAll(of.world, of.log))
      expect([first, second]).toMatchObject([
        { key: 'first', value: null, timestamp },
        { key: 'second', value: 'v', timestamp },
      ])
    },
  )
})
