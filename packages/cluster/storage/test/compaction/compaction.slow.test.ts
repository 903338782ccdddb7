import { baseSequence, isGap, producerId } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import type { LogConfig, PartitionLog } from '../../src/index.ts'
import { createLog, type Opened, openDirectory, readAll, readLog } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'
import {
  COMPACTED,
  compact,
  horizons,
  type Keyed,
  type KeyedBatch,
  keyedBatch,
  latestOf,
  recordsOf,
  reopen,
  commitAndCheckpoint,
  UNLIMITED,
} from './compaction-fixture.ts'

interface Setup extends Opened {
  readonly log: PartitionLog
}

function setup(config: Partial<LogConfig> = {}, tailCacheBytes = 0): Setup {
  const opened = openDirectory(new SimWorld(1), { tailCacheBytes })
  const { log } = createLog(opened, { ...COMPACTED, ...config })
  return { ...opened, log }
}

function append({ log, world }: Setup, records: readonly Keyed[], more: Partial<KeyedBatch> = {}): void {
  log.append([keyedBatch({ at: log.endOffset, records, ...more })], world.clock.wallMs())
}

/** Appends `count` single-record batches, cycling through `keys` distinct keys. */
function fill(of: Setup, count: number, keys: number, more: Partial<KeyedBatch> = {}): void {
  for (let i = 0; i < count; i++)
    append(of, [{ key: `k${i % keys}`, value: `v${of.log.endOffset}-${'x'.repeat(60)}` }], more)
}

function all(of: Setup): Uint8Array[] {
  return readAll(of.world, of.log)
}

describe('compaction', () => {
  it('keeps the last record of each key, and all offsets', () => {
    const of = setup()
    fill(of, 200, 5)
    commitAndCheckpoint(of, of.log)
    const before = recordsOf(all(of))
    const size = of.log.sizeBytes
    compact(of)
    const active = of.log.inspection.segments.at(-1)!.baseOffset
    const after = recordsOf(all(of))
    expect(of.log.endOffset).toBe(200)
    expect(of.log.sizeBytes).toBeLessThan(size / 4)
    expect(latestOf(after)).toEqual(latestOf(before))
    expect(after).toEqual(before.filter(({ offset }) => offset >= active - 5))
    const files = of.world.disk.paths().filter((path) => /cleaned|swapping|\.log$/.test(path))
    expect(files.length).toBe(of.log.inspection.segments.length)
  })

  it('counts its work, and reports how long a log has been waiting', () => {
    const of = setup()
    fill(of, 200, 5)
    commitAndCheckpoint(of, of.log)
    const size = of.log.sizeBytes
    const idle = { passes: 0, failures: 0, cleanedBytes: 0, lastPassMs: null, waitingSinceMs: null }
    const { compaction } = of.directory
    expect(compaction).toMatchObject(idle)
    const beganMs = of.world.clock.wallMs()
    of.directory.compact(UNLIMITED)
    expect(compaction).toMatchObject({ ...idle, waitingSinceMs: beganMs })
    of.world.run(20_000_000)
    expect(compaction).toMatchObject({ passes: 1, failures: 0, waitingSinceMs: null })
    expect(compaction.cleanedBytes).toBe(size - of.log.sizeBytes)
    expect(compaction.lastPassMs).toBeGreaterThanOrEqual(beganMs)
  })

  it('is visible to all reads, even of records in the tail cache', () => {
    const of = setup({}, 1 << 20)
    append(of, [{ key: 'gone', value: 'secret' }])
    fill(of, 60, 5)
    append(of, [{ key: 'gone', value: null }])
    fill(of, 60, 5)
    commitAndCheckpoint(of, of.log)
    expect(of.log.peek(0, 1, 1)?.bytes).toBeGreaterThan(0)
    compact(of)
    const active = of.log.inspection.segments.at(-1)!.baseOffset
    const cleaned = recordsOf(all(of)).filter(({ offset }) => offset < active)
    expect(cleaned.map(({ key }) => key)).toEqual([...new Set(cleaned.map(({ key }) => key))])
    expect(cleaned.map(({ value }) => value)).not.toContain('secret')
    expect(of.log.peek(0, 1, 1)).toBeNull()
    expect(of.log.readForCopy(0, 1, 1, () => undefined)).toBeNull()
    // Later records did not change, and are still read from the cache.
    expect(of.log.peek(of.log.endOffset - 1, 1, of.log.endOffset)?.bytes).toBeGreaterThan(0)
  })

  it('does not change the active segment, records above the high watermark, and unsynced records', () => {
    const of = setup()
    fill(of, 100, 2)
    of.world.until(() => of.log.durableEnd === 100)
    of.log.checkpointHighWatermark(20)
    of.world.awaitCall<void>((done) => of.directory.checkpoint(done))
    compact(of)
    const offsets = recordsOf(all(of)).map(({ offset }) => offset)
    const bound = of.log.inspection.segments[1]!.baseOffset
    expect(bound).toBeGreaterThan(0)
    expect(bound).toBeLessThanOrEqual(20)
    expect(offsets.filter((offset) => offset >= bound).length).toBe(100 - bound)
  })

  it('skips logs with another policy, with a small dirty part, or with only young records', () => {
    for (const config of [
      { cleanupPolicy: ['delete'] as const },
      { minCleanableDirtyRatio: 1 },
      { minCompactionLagMs: 2 ** 40 },
    ]) {
      const of = setup(config)
      fill(of, 100, 2)
      commitAndCheckpoint(of, of.log)
      compact(of)
      expect(recordsOf(all(of)).length).toBe(100)
    }
  })

  it.each(['doubted', 'unnoticed'])(
    'keeps a tombstone that was first compacted while the clock was behind (%s)',
    (how) => {
      const day = 86_400_000
      const of = setup({ deleteRetentionMs: day })
      const lateMs = of.world.clock.wallMs()
      append(of, [{ key: 'gone', value: null }])
      const kept = [0, 30, 30.5, 32].map((days) => {
        const isCertain = how === 'unnoticed' || days > 0
        const correctTimestamp = (ms: number): number => (how === 'unnoticed' && ms === lateMs ? ms + 30 * day : ms)
        fill(of, 100, 2)
        commitAndCheckpoint(of, of.log)
        compact(of, {
          ...UNLIMITED,
          nowMs: () => lateMs + days * day,
          tombstoneClock: () => ({ isCertain, correctTimestamp }),
        })
        return recordsOf(all(of)).some(({ key }) => key === 'gone')
      })
      expect(kept).toEqual([true, true, true, false])
    },
  )

  it('judges the age of records and tombstones only by the clock that it is given', () => {
    const day = 86_400_000
    const of = setup({ minCompactionLagMs: day, deleteRetentionMs: day })
    const began = of.world.clock.wallMs()
    append(of, [{ key: 'gone', value: null }])
    fill(of, 100, 2)
    commitAndCheckpoint(of, of.log)
    const compactAt = (ms: number): number => {
      compact(of, { ...UNLIMITED, nowMs: () => ms })
      return recordsOf(all(of)).length
    }
    // The wall clock jumps ahead.
    of.world.run(10 * day * 1000)
    expect(compactAt(began)).toBe(101)
    const fewer = compactAt(began + 2 * day)
    expect(fewer).toBeLessThan(60)
    const hasTombstone = (): boolean => recordsOf(all(of)).some(({ key }) => key === 'gone')
    expect(hasTombstone()).toBe(true)
    for (const [days, there] of [
      [2.5, true],
      [3.5, false],
    ] as const) {
      fill(of, 60, 2)
      commitAndCheckpoint(of, of.log)
      compact(of, { ...UNLIMITED, nowMs: () => began + days * day })
      expect(hasTombstone()).toBe(there)
    }
  })

  it('compacts a log with a small dirty part after max.compaction.lag.ms', () => {
    const of = setup({ minCleanableDirtyRatio: 1, maxCompactionLagMs: 60_000 })
    for (let i = 0; i < 100; i++) append(of, [{ key: 'k', value: 'v'.repeat(60), timestamp: of.world.clock.wallMs() }])
    commitAndCheckpoint(of, of.log)
    compact(of)
    expect(recordsOf(all(of)).length).toBe(100)
    of.world.run(61_000_000)
    compact(of)
    expect(recordsOf(all(of)).length).toBeLessThan(40)
  })

  it.each([0, 30_000])(
    'enforces the maximum lag despite a record dated in the future, with a minimum lag of %i',
    (minLag) => {
      const of = setup({ segmentBytes: 1 << 20, minCompactionLagMs: minLag, maxCompactionLagMs: 120_000 })
      const { clock } = of.world
      append(of, [{ key: 'future', value: 'v', timestamp: clock.wallMs() + 86_400_000 }])
      for (const value of ['old', 'new']) append(of, [{ key: 'user', value, timestamp: clock.wallMs() }])
      for (const endMs = clock.wallMs() + 300_000; clock.wallMs() < endMs;) {
        append(of, [{ key: 'other', value: 'v', timestamp: clock.wallMs() }])
        commitAndCheckpoint(of, of.log)
        compact(of)
      }
      expect(recordsOf(all(of)).filter(({ key }) => key === 'user')).toMatchObject([{ value: 'new' }])
    },
  )

  it.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)('rewrites batches of codec %s', (codec) => {
    const of = setup()
    for (let i = 0; i < 60; i++) {
      const records = Array.from({ length: 8 }, (_, j) => ({
        key: `k${(i * 3 + j * j) % 19}`,
        value: j === 3 ? null : `v${i}-${j}-${Math.imul(i * 31 + j, 2654435761)}`,
      }))
      append(of, records, { codec })
    }
    commitAndCheckpoint(of, of.log)
    const before = recordsOf(all(of))
    compact(of)
    const after = recordsOf(all(of))
    expect(after.length).toBeLessThan(before.length / 2)
    expect(latestOf(after)).toEqual(latestOf(before))
    const known = new Map(before.map((record) => [record.offset, record]))
    for (const record of after) expect(record).toEqual(known.get(record.offset))
  })

  it('removes a tombstone delete.retention.ms after the first compaction that read it', () => {
    const of = setup({ deleteRetentionMs: 3_600_000 })
    append(of, [
      { key: 'gone', value: 'v' },
      { key: 'there', value: 'v' },
    ])
    append(of, [{ key: 'gone', value: null }])
    const again = (): void => {
      fill(of, 60, 2)
      commitAndCheckpoint(of, of.log)
      compact(of)
    }
    again()
    const tombstone = (): unknown => recordsOf(all(of)).find(({ key }) => key === 'gone')
    expect(tombstone()).toMatchObject({ offset: 2, value: null, timestamp: 1_700_000_000_002 })
    expect(horizons(all(of))).toBe(1)
    of.world.run(3_000_000_000)
    again()
    expect(tombstone()).toMatchObject({ offset: 2 })
    of.world.run(700_000_000)
    again()
    expect(tombstone()).toBeUndefined()
    expect(latestOf(recordsOf(all(of))).get('there')).toBe('v')
  })

  it('drops records without a key', () => {
    const of = setup()
    append(of, [
      { key: null, value: 'v' },
      { key: 'k', value: 'v' },
    ])
    fill(of, 60, 2)
    commitAndCheckpoint(of, of.log)
    compact(of)
    expect(recordsOf(all(of))[0]).toMatchObject({ offset: 1, key: 'k' })
  })

  it('needs several passes if the key map is small', () => {
    const of = setup()
    fill(of, 300, 60)
    commitAndCheckpoint(of, of.log)
    const before = latestOf(recordsOf(all(of)))
    compact(of, { ...UNLIMITED, keyMapBytes: 24 * 30 })
    const after = recordsOf(all(of))
    expect(latestOf(after)).toEqual(before)
    const active = of.log.inspection.segments.at(-1)!.baseOffset
    expect(after.filter(({ offset }) => offset < active).length).toBeLessThanOrEqual(60)
  })

  it('respects the rate limit', () => {
    const of = setup()
    fill(of, 400, 100)
    commitAndCheckpoint(of, of.log)
    const size = of.log.sizeBytes
    of.directory.compact({ ...UNLIMITED, bytesPerSecond: size / 10 })
    of.world.run(9_000_000)
    expect(recordsOf(all(of)).length).toBe(400)
    of.world.run(30_000_000)
    expect(recordsOf(all(of)).length).toBeLessThan(200)
  })

  it('leaves gaps that can be read and truncated at any offset', () => {
    const of = setup()
    fill(of, 100, 1)
    commitAndCheckpoint(of, of.log)
    compact(of)
    const [gap] = all(of)
    expect(isGap(gap!, 0)).toBe(true)
    const part = recordsOf([readLog(of.world, of.log, 7, 1).parts[0]!])
    expect(part).toEqual([])
    of.log.truncate(9)
    expect(of.log.endOffset).toBe(9)
    fill(of, 3, 1, { epoch: 3 })
    expect(recordsOf(all(of)).map(({ offset }) => offset)).toEqual([9, 10, 11])
    expect(of.log.epochEnd(0)).toEqual({ epoch: 0, endOffset: 9 })
  })

  it('preserves the start offsets of leader epochs', () => {
    const of = setup()
    for (let epoch = 0; epoch < 20; epoch++) fill(of, 7, 1, { epoch })
    commitAndCheckpoint(of, of.log)
    compact(of)
    for (let epoch = 0; epoch < 19; epoch++) expect(of.log.epochEnd(epoch)?.endOffset).toBe((epoch + 1) * 7)
    of.world.kill()
    of.world.disk.drop('/data/topic-0/leader-epoch-checkpoint')
    of.world.disk.drop('/data/recovery-point-offset-checkpoint')
    const { log } = reopen(of, 2)
    expect([log.quarantined, log.endOffset]).toEqual([null, 140])
    for (let epoch = 0; epoch < 19; epoch++) expect(log.epochEnd(epoch)?.endOffset).toBe((epoch + 1) * 7)
  })

  it("keeps the header of a known producer's last batch", () => {
    const of = setup()
    const events = { durable: () => {}, failed: () => {}, lastBatchOf: (id: number) => (id === 7 ? 1 : null) }
    of.log.attach(events)
    for (let i = 0; i < 4; i++)
      append(of, [{ key: 'k', value: 'v' }], { producer: { id: i < 2 ? 7 : 8, epoch: 1, sequence: i } })
    fill(of, 60, 1)
    commitAndCheckpoint(of, of.log)
    compact(of)
    const batches = all(of)
    const headers = batches.filter((batch) => !isGap(batch, 0)).slice(0, 1)
    expect(recordsOf(headers)).toEqual([])
    expect(producerId(headers[0]!, 0)).toBe(7)
    expect(baseSequence(headers[0]!, 0)).toBe(1)
  })

  it("keeps the header of a producer's last committed batch while a later batch can still be truncated", () => {
    const of = setup()
    const events = { durable: () => {}, failed: () => {}, lastBatchOf: () => of.log.endOffset - 1 }
    of.log.attach(events)
    for (let sequence = 0; sequence < 2; sequence++)
      append(of, [{ key: 'k', value: 'v' }], { producer: { id: 7, epoch: 1, sequence } })
    append(of, [{ key: 'k', value: 'v' }])
    fill(of, 60, 1)
    commitAndCheckpoint(of, of.log)
    append(of, [{ key: 'k', value: 'v' }], { producer: { id: 7, epoch: 1, sequence: 2 } })
    compact(of)
    const producers = all(of).filter((batch) => producerId(batch, 0) === 7)
    expect(producers.map((batch) => baseSequence(batch, 0))).toEqual([1, 2])
  })

  it('keeps transactional records, and the tombstones that may delete them', () => {
    const of = setup({ deleteRetentionMs: 0 })
    append(of, [{ key: 'a', value: 'v' }], { transactional: true, producer: { id: 7, epoch: 0, sequence: 0 } })
    append(of, [{ key: 'a', value: null }])
    for (let round = 0; round < 3; round++) {
      fill(of, 60, 2)
      commitAndCheckpoint(of, of.log)
      compact(of)
      of.world.run(1_000_000)
    }
    expect(recordsOf(all(of)).slice(0, 2)).toMatchObject([
      { key: 'a', value: 'v' },
      { key: 'a', value: null },
    ])
  })

  it('keeps the search by timestamp correct', () => {
    const of = setup()
    fill(of, 300, 30)
    commitAndCheckpoint(of, of.log)
    compact(of)
    const records = recordsOf(all(of))
    for (const time of [0, 100, 250, 270, 299, 300].map((more) => 1_700_000_000_000 + more)) {
      const hit = of.world.awaitCall<{ offset: number } | null>((done) => of.log.offsetForTimestamp(time, done))
      expect(hit?.offset).toBe(records.find(({ timestamp }) => timestamp >= time)?.offset)
    }
  })

  it('does not let a search match a record without a timestamp through the timestamp of a removed record', () => {
    const of = setup()
    append(
      of,
      [
        { key: 'a', value: 'old', timestamp: 5000 },
        { key: 'b', value: 'v', timestamp: -1 },
      ],
      { codec: 'gzip' },
    )
    append(of, [{ key: 'a', value: 'new', timestamp: 6000 }])
    fill(of, 60, 1)
    commitAndCheckpoint(of, of.log)
    compact(of)
    expect(recordsOf(all(of))[0]).toMatchObject({ key: 'b', timestamp: -1 })
    const hit = of.world.awaitCall<{ offset: number } | null>((done) => of.log.offsetForTimestamp(4000, done))
    expect(hit).toMatchObject({ offset: 2, timestamp: 6000 })
  })

  it('is not undone by the journal after a crash', () => {
    const of = setup()
    fill(of, 100, 5)
    commitAndCheckpoint(of, of.log)
    compact(of)
    const before = recordsOf(all(of))
    of.world.kill()
    of.world.disk.loseUnsynced()
    const again = reopen(of, 2)
    expect(recordsOf(readAll(again.world, again.log))).toEqual(before)
  })

  it('resumes where it left off after a restart', () => {
    const of = setup({ minCleanableDirtyRatio: 0.3 })
    fill(of, 200, 5)
    commitAndCheckpoint(of, of.log)
    compact(of)
    of.world.awaitCall<void>((done) => of.directory.close(done))
    const text = of.world.disk.file('/data/cleaner-offset-checkpoint').content.toString()
    expect(text).toMatch(/^0\n1\ntopic 0 \d+\n$/)
    const again = reopen(of, 2)
    const { reads } = again.world.disk
    compact(again)
    expect(again.world.disk.reads).toBe(reads)
  })

  it.each([
    ['append', 'ENOSPC'],
    ['open', 'EMFILE'],
    ['sync', 'EIO'],
  ] as const)('leaves the log unchanged after a failed %s (%s), and is retried', (operation, code) => {
    const of = setup()
    fill(of, 100, 5)
    commitAndCheckpoint(of, of.log)
    of.world.disk.fault = (what, path) => (what === operation && path.endsWith('.cleaned') ? code : undefined)
    compact(of)
    expect(of.world.lines.filter(({ level }) => level === 'warn').length).toBe(1)
    expect(recordsOf(all(of)).length).toBe(100)
    of.world.disk.fault = () => undefined
    compact(of)
    expect(recordsOf(all(of)).length).toBeLessThan(50)
  })

  it('quarantines a damaged log', () => {
    const of = setup()
    fill(of, 100, 5)
    commitAndCheckpoint(of, of.log)
    const first = of.log.inspection.segments[0]!
    of.world.disk.file(first.logPath).content[100]! ^= 1
    compact(of)
    expect(of.log.quarantined).toMatch('CRC')
  })

  it.each([
    ['truncate', 70, ({ log }: Setup): void => log.truncate(40)],
    ['restart', 530, ({ log }: Setup): void => log.truncateFullyAt(500)],
    ['deleted records', 130, ({ log }: Setup): void => log.advanceLogStart(60)],
    ['a clean stop', 100, null],
  ] as const)('can be cancelled at any moment by %s', (_, end, change) => {
    for (let steps = 0; steps < 300; steps += 13) {
      const of = setup()
      fill(of, 100, 5)
      commitAndCheckpoint(of, of.log)
      of.directory.compact(UNLIMITED)
      for (let i = 0; i < steps; i++) of.world.step()
      change?.(of)
      if (change !== null) fill(of, 30, 3, { epoch: 2 })
      if (change !== null) of.world.run(5_000_000)
      of.world.awaitCall<void>((done) => of.directory.close(done))
      of.world.kill()
      const again = reopen(of, 2)
      expect([again.found.clean, again.log.quarantined, again.found.damaged]).toEqual([true, null, []])
      expect(again.world.disk.paths().filter((path) => /cleaned$|swapping/.test(path))).toEqual([])
      expect(again.log.endOffset).toBe(end)
      expect(recordsOf(readAll(again.world, again.log)).at(-1)?.offset).toBe(end - 1)
    }
  })

  it('is cancelled without an error when the log is deleted', () => {
    for (let steps = 0; steps < 300; steps += 13) {
      const of = setup()
      fill(of, 100, 5)
      commitAndCheckpoint(of, of.log)
      of.directory.compact(UNLIMITED)
      for (let i = 0; i < steps; i++) of.world.step()
      of.directory.delete(of.log)
      of.world.run(5_000_000)
      expect(of.world.lines.filter(({ level }) => level !== 'info')).toEqual([])
      expect(of.world.disk.paths().filter((path) => path.includes('topic-0'))).toEqual([])
    }
  })
})

it('does not compact a log if the disk has no space for the new segments', () => {
  const of = setup()
  fill(of, 200, 5)
  commitAndCheckpoint(of, of.log)
  const before = all(of)
  of.world.disk.free = 2 ** 19 + 10
  of.world.run(10_000_000)
  compact(of)
  expect(all(of)).toEqual(before)
  expect(of.world.lines.at(-1)?.event).toBe('cannot compact the log: the disk has too little free space')
  of.world.disk.free = 2 ** 40
  of.world.run(10_000_000)
  compact(of)
  expect(all(of).length).toBeLessThan(before.length)
})
