import { encodeBatch, encodeGap, setMaxTimestamp } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import type { LogConfig, LogDirectoryOptions, PartitionLog } from '../../src/index.ts'
import { batchAt, createLog, offsetsOf, type Opened, openDirectory, readAll, SMALL } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const T0 = 1_700_000_000_000
const FOREVER: LogConfig = { ...SMALL, retentionMs: -1, segmentMs: 2 ** 40, fileDeleteDelayMs: 1000 }

/** Creates a log of ten segments, each with ten two-record batches. The batches are a second apart. */
function tenSegments(
  config: Partial<LogConfig> = {},
  options: Partial<LogDirectoryOptions> = {},
): Opened & { log: PartitionLog; segment: number } {
  const opened = openDirectory(new SimWorld(1), { tailCacheBytes: 0, ...options })
  const { log } = createLog(opened, { ...FOREVER, ...config })
  for (let i = 0; i < 100; i++)
    log.append([batchAt({ at: i * 2, records: 2, bytes: 320, timestamp: T0 + i * 1000 })], T0 + i * 1000)
  const segment = opened.world.disk.file('/data/topic-0/00000000000000000000.log').size
  return { ...opened, log, segment }
}

const logFiles = (world: SimWorld, suffix = '.log'): string[] =>
  world.disk
    .paths()
    .filter((path) => path.endsWith(suffix))
    .map((path) => path.slice('/data/topic-0/'.length))

it('a segment with a timestamp of a clock that was ahead stays until its last write is old', () => {
  const aheadMs = T0 + 10 ** 9
  const correctTimestamp = (timestampMs: number): number => (timestampMs === aheadMs ? T0 : timestampMs)
  const { log } = createLog(openDirectory(new SimWorld(1)), { ...FOREVER, retentionMs: 5000 })
  log.append([batchAt({ at: 0, records: 1, bytes: 10, timestamp: aheadMs })], aheadMs)
  log.append([batchAt({ at: 1, records: 1, bytes: 10, timestamp: T0 + 4000 })], T0 + 4000)
  expect(log.applyRetention(2, T0 + 6000, { correctTimestamp })).toBe(0)
  expect(log.applyRetention(2, T0 + 10_000, { correctTimestamp })).toBe(2)
})

describe('a tiered log', () => {
  const local = { retentionMs: 0, retentionBytes: 0, rollMs: Infinity, minRollMs: 0 }

  it('reports which sealed segments other limits would delete, without deleting them', () => {
    const { log, segment } = tenSegments({ local })
    expect(log.retention.expiredEnd({ retentionMs: -1, retentionBytes: segment * 4 }, 200, T0)).toBe(120)
    expect(log.retention.expiredEnd({ retentionMs: -1, retentionBytes: 0 }, 200, T0)).toBe(180)
    expect(log.logStart).toBe(0)
  })

  it('deletes the local copy of a record dated in the future, which total retention keeps', () => {
    const limits = { retentionMs: 1000, retentionBytes: -1 }
    const { log } = createLog(openDirectory(new SimWorld(1)), { ...FOREVER, local: { ...local, ...limits } })
    for (let at = 0; at < 60; at += 2)
      log.append([batchAt({ at, records: 2, bytes: 320, timestamp: at === 0 ? T0 + 3_000_000 : T0 })], T0)
    expect(log.applyRetention(60, T0 + 500, { deletableEnd: 40 })).toBe(0)
    expect(log.retention.expiredEnd(limits, 60, T0 + 2000)).toBe(0)
    expect(log.applyRetention(60, T0 + 2000, { deletableEnd: 40 })).toBe(40)
  })

  it('of a follower deletes only below the log start, and rolls a segment that contains it', () => {
    const { world, log } = tenSegments({ local, fileDeleteDelayMs: 60_000 })
    const follower = { isLeader: false, deletableEnd: 200 }
    expect(log.applyRetention(200, T0 + 200_000, follower)).toBe(0)
    log.advanceLogStart(190)
    expect(log.applyRetention(200, T0 + 200_000, follower)).toBe(190)
    log.append([batchAt({ at: 200, records: 2, bytes: 10, timestamp: T0 })], T0)
    log.advanceLogStart(200)
    world.run(3_000_000)
    expect([logFiles(world), logFiles(world, '.deleted')]).toEqual([['00000000000000000200.log'], []])
  })
})

describe('delete retention', () => {
  it('by size deletes the oldest segments while the rest has at least retention.bytes', () => {
    const { world, log, segment } = tenSegments()
    expect(logFiles(world).length).toBe(10)
    log.configure({ ...FOREVER, retentionBytes: segment * 4 })
    expect(log.applyRetention(200, T0)).toBe(120)
    expect([log.logStart, log.sizeBytes]).toEqual([120, segment * 4])
    expect(log.applyRetention(200, T0)).toBe(120)
    expect(offsetsOf(readAll(world, log))[0]).toBe(120)
    expect(log.epochEnd(0)).toEqual({ epoch: 0, endOffset: 200 })
  })

  it.each([
    ['keeps what waits for compaction', {}, 0],
    ['counts what is too young for compaction', { minCompactionLagMs: 2 ** 40 }, 120],
    ['counts what is too little for compaction', { minCleanableDirtyRatio: 1 }, 120],
    ['counts everything if the log is not compacted', { cleanupPolicy: ['delete'] as const }, 120],
  ])('by size, if compaction comes first, %s', (_, config, logStart) => {
    const { log, segment } = tenSegments()
    const cleanupPolicy = ['compact', 'delete'] as const
    log.configure({ ...FOREVER, retentionBytes: segment * 4, compactsFirst: true, cleanupPolicy, ...config })
    expect(log.applyRetention(200, T0 + 100_000)).toBe(logStart)
  })

  it('renames files at once, and removes them after the delay', () => {
    const { world, log, segment } = tenSegments()
    log.configure({ ...FOREVER, retentionBytes: segment * 9 })
    log.applyRetention(200, T0)
    world.run(100_000)
    expect(logFiles(world).length).toBe(9)
    expect(logFiles(world, '.log.deleted')).toEqual(['00000000000000000000.log.deleted'])
    world.run(1_100_000)
    expect(logFiles(world, '.deleted')).toEqual([])
  })

  it('without a journal does not rename files while a full disk refuses the new log start', () => {
    const { world, log, segment } = tenSegments({}, { flushMode: 'pagecache' })
    world.run(1_000_000)
    world.disk.fault = (called, path) => (called === 'append' && path.includes('checkpoint') ? 'ENOSPC' : undefined)
    log.configure({ ...FOREVER, retentionBytes: segment * 4 })
    expect(log.applyRetention(200, T0)).toBe(120)
    world.run(5_000_000)
    expect(logFiles(world).length).toBe(10)
    world.kill()
    world.disk.fault = () => undefined
    const restarted = openDirectory(new SimWorld(2, world.disk), { flushMode: 'pagecache' })
    const [found] = restarted.found.logs
    expect([found?.quarantined, found?.endOffset]).toEqual([null, 200])
  })

  it('without a journal renames the files once space is free, or another file needs a name', () => {
    for (const restarts of [false, true]) {
      const { world, log, segment } = tenSegments({}, { flushMode: 'pagecache' })
      world.run(1_000_000)
      world.disk.fault = (called, path) => (called === 'append' && path.includes('checkpoint') ? 'ENOSPC' : undefined)
      log.configure({ ...FOREVER, retentionBytes: segment * 4 })
      log.applyRetention(200, T0)
      world.run(2_000_000)
      if (restarts) log.truncate(0)
      world.disk.fault = () => undefined
      world.run(2_000_000)
      expect(logFiles(world).length).toBe(restarts ? 1 : 4)
      expect(log.logStart).toBe(restarts ? 0 : 120)
    }
  })

  it('by time deletes segments with only old records, up to the first with a newer one', () => {
    const { log } = tenSegments({ retentionMs: 55_000 })
    expect(log.applyRetention(200, T0 + 99_000)).toBe(80)
    expect(log.applyRetention(200, T0 + 109_500)).toBe(100)
  })

  it.each([['.timeindex'], ['.timeindex', '.index']])('by time does not trust a wrong %s', (...lying) => {
    const was = tenSegments({ retentionMs: 200_000 })
    was.world.awaitCall<void>((done) => was.directory.close(done))
    for (const kind of lying) was.world.disk.file(`/data/topic-0/00000000000000000000${kind}`).content.fill(0)
    const later = openDirectory(new SimWorld(2, was.world.disk), { tailCacheBytes: 0 })
    const log = later.found.logs[0] as PartitionLog
    log.configure({ ...FOREVER, retentionMs: 200_000 })
    expect(log.applyRetention(200, T0 + 100_000)).toBe(0)
    expect(log.applyRetention(200, T0 + 209_500)).toBe(20)
  })

  it('never deletes records above the high watermark', () => {
    const { log } = tenSegments({ retentionMs: 1 })
    expect(log.applyRetention(119, T0 + 10 ** 9)).toBe(100)
    expect(log.applyRetention(120, T0 + 10 ** 9)).toBe(120)
  })

  it('deletes the active segment, too, and continues in an empty one', () => {
    const { world, log } = tenSegments({ retentionMs: 1 })
    expect(log.applyRetention(200, T0 + 10 ** 9)).toBe(200)
    expect([log.logStart, log.endOffset, log.sizeBytes, log.lastEpoch]).toEqual([200, 200, 0, 0])
    expect(log.applyRetention(200, T0 + 10 ** 9)).toBe(200)
    log.append([batchAt({ at: 200 })], T0)
    world.run(100_000)
    expect(logFiles(world)).toEqual(['00000000000000000200.log'])
    expect(offsetsOf(readAll(world, log))).toEqual([200])
  })

  it('by time uses the last change of the file if the records have no timestamps', () => {
    const { world, directory } = openDirectory(new SimWorld(1))
    const { log } = createLog(
      { world, directory, found: { logs: [], clean: false, damaged: [], torn: [] } },
      { ...FOREVER, retentionMs: 5000 },
    )
    for (let i = 0; i < 30; i++) log.append([batchAt({ at: i, bytes: 600, timestamp: -1 })], world.clock.wallMs())
    expect(log.applyRetention(30, world.clock.wallMs() + 4000)).toBe(0)
    expect(log.applyRetention(30, world.clock.wallMs() + 6000)).toBe(30)
  })

  it.each([-1, 5])('by time corrects timestamps from a clock that was behind (timestamps of %i)', (timestamp) => {
    const opened = openDirectory(new SimWorld(1))
    const { log } = createLog(opened, { ...FOREVER, retentionMs: 5000 })
    for (let i = 0; i < 30; i++) log.append([batchAt({ at: i, bytes: 600, timestamp })], 5)
    const correctTimestamp = (timestampMs: number): number => (timestampMs === 5 ? T0 : timestampMs)
    expect(log.applyRetention(30, T0 + 4000, { correctTimestamp })).toBe(0)
    expect(log.applyRetention(30, T0 + 6000, { correctTimestamp })).toBe(30)
  })

  it("by time uses a file's last write rather than its creation, even after a restart", () => {
    const opened = openDirectory(new SimWorld(1))
    const config = { ...FOREVER, retentionMs: 5000 }
    const { log } = createLog(opened, config)
    const { clock } = opened.world
    for (let second = 0; second < 8; second++) {
      log.append([batchAt({ at: second, timestamp: -1 })], clock.wallMs())
      opened.world.run(1_000_000)
    }
    expect(log.applyRetention(8, clock.wallMs())).toBe(0)
    opened.world.awaitCall<void>((done) => opened.directory.close(done))
    const again = openDirectory(new SimWorld(2, opened.world.disk))
    const [found] = again.found.logs
    found?.configure(config)
    const stoppedMs = clock.wallMs()
    expect(found?.applyRetention(8, stoppedMs + 3000)).toBe(0)
    expect(found?.applyRetention(8, stoppedMs + 6000)).toBe(8)
  })

  describe('of compressed batches with an old timestamp in the header, as earlier versions stored them', () => {
    const WEEK = 7 * 86_400_000
    const DAY = 86_400_000

    /** Builds three segments of two batches each. The second record of each batch has the timestamp `newest`. */
    function logWithOldHeaders(newest: number): { opened: Opened; log: PartitionLog } {
      const opened = openDirectory(new SimWorld(1))
      const { log } = createLog(opened, { ...FOREVER, segmentBytes: 300, retentionMs: DAY })
      for (let i = 0; i < 6; i++) {
        const records = [T0 - WEEK, newest].map((timestamp) => ({ timestamp, key: null, value: Uint8Array.of(i) }))
        const batch = encodeBatch(records, { codec: 'gzip', baseOffset: i * 2, leaderEpoch: 0 })
        setMaxTimestamp(batch, 0, T0 - WEEK)
        log.append([batch], T0)
      }
      return { opened, log }
    }

    it('deletes no new records', () => {
      const { opened, log } = logWithOldHeaders(T0)
      for (let hour = 1; hour < 24; hour++) {
        expect(log.applyRetention(12, T0 + hour * 3_600_000)).toBe(0)
        opened.world.run(1_000_000)
      }
      expect(log.applyRetention(12, T0 + DAY + 3_600_000)).toBe(12)
    })

    it('keeps up with a copied log, however many segments expire between two checks', () => {
      const opened = openDirectory(new SimWorld(1))
      const { log } = createLog(opened, { ...FOREVER, segmentBytes: 1, retentionMs: DAY })
      for (let at = 0; at < 50; at++) log.append([batchAt({ at, codec: 'lz4', timestamp: T0 - WEEK })], T0)
      const again = (): void => void log.applyRetention(50, T0 + 60_000, { again })
      again()
      opened.world.run(5_000_000)
      expect(log.logStart).toBe(50)
    })

    it('deletes old records after they were read', () => {
      const { opened, log } = logWithOldHeaders(T0 - 2 * DAY)
      expect(log.applyRetention(12, T0 + 60_000)).toBe(0)
      opened.world.run(5_000_000)
      expect(log.applyRetention(12, T0 + 120_000)).toBe(12)
    })
  })

  it('logs once a day that a timestamp in the future prevents the deletion of segments', () => {
    const { world, log } = tenSegments({ retentionMs: 5000 })
    const warnings = (): unknown[] => world.lines.filter(({ level }) => level === 'warn')
    log.append([batchAt({ at: 200, timestamp: T0 + 400 * 86_400_000 })], T0 + 100_000)
    expect(log.applyRetention(201, T0 + 101_000)).toBe(180)
    expect(warnings()).toEqual([])
    expect(log.applyRetention(201, T0 + 110_000)).toBe(200)
    expect(log.applyRetention(201, T0 + 120_000)).toBe(200)
    expect(warnings()).toEqual([
      {
        level: 'warn',
        fields: { topic: 'topic', partition: 0, newestRecord: '2024-12-18T22:13:20.000Z' },
        event: expect.stringMatching(/future.*retention\.ms.*message\.timestamp\.after\.max\.ms/) as string,
      },
    ])
    log.applyRetention(201, T0 + 110_000 + 86_400_000)
    expect(warnings()).toHaveLength(2)
  })

  it('logs the number of deleted segments, the setting, and the new log start', () => {
    const { world, log, segment } = tenSegments()
    const said = (): string[] => world.lines.map(({ event }) => event).filter((event) => event.includes('deleted by'))
    log.configure({ ...FOREVER, retentionBytes: segment * 9 })
    log.applyRetention(200, T0)
    log.applyRetention(200, T0)
    log.configure({ ...FOREVER, retentionBytes: segment * 8, retentionMs: 75_000 })
    log.applyRetention(200, T0 + 105_000)
    expect(said()).toEqual([
      '1 old segment deleted by retention.bytes; the log now starts at 20',
      '2 old segments deleted by retention.bytes and retention.ms; the log now starts at 60',
    ])
  })

  it('deletes only segments below the log start of a compacted log', () => {
    const { world, log } = tenSegments({ retentionMs: 1, retentionBytes: 0, cleanupPolicy: ['compact'] })
    expect(log.applyRetention(200, T0 + 10 ** 9)).toBe(0)
    log.advanceLogStart(41)
    expect(log.logStart).toBe(41)
    world.run(100_000)
    expect(logFiles(world)[0]).toBe('00000000000000000040.log')
  })

  it('keeps the log start after a clean shutdown and after a crash', () => {
    for (const clean of [true, false]) {
      const { world, directory, log } = tenSegments()
      log.checkpointHighWatermark(200)
      log.advanceLogStart(47)
      if (clean) world.awaitCall<void>((done) => directory.close(done))
      else {
        world.awaitCall<void>((done) => directory.checkpoint(done))
        world.kill()
      }
      const { found } = openDirectory(new SimWorld(2, world.disk))
      expect([found.clean, found.logs[0]?.logStart, found.logs[0]?.endOffset]).toEqual([clean, 47, 200])
    }
  })

  it('does not disturb reads under way', () => {
    const { world, log } = tenSegments()
    let answer: string | null = null
    log.read(0, 100, 200, (error, slice) => (answer = error?.code ?? `read up to ${slice.nextOffset}`))
    log.advanceLogStart(100)
    world.until(() => answer !== null)
    expect(answer).toBe('ENOENT')
  })
})

describe('rolling', () => {
  it('happens by the age of the first record, by record time', () => {
    const opened = openDirectory(new SimWorld(1))
    const { log } = createLog(opened, { ...FOREVER, segmentMs: 10_000 })
    for (const seconds of [0, 5, 10, 11, 12, 22, 23])
      log.append([batchAt({ at: log.endOffset, timestamp: T0 + seconds * 1000 })], T0)
    expect(logFiles(opened.world)).toEqual([
      '00000000000000000000.log',
      '00000000000000000003.log',
      '00000000000000000005.log',
    ])
  })

  it('happens by wall time where records have no timestamps', () => {
    const opened = openDirectory(new SimWorld(1))
    const { log } = createLog(opened, { ...FOREVER, segmentMs: 10_000 })
    const start = opened.world.clock.wallMs()
    for (const seconds of [0, 5, 11, 12])
      log.append([batchAt({ at: log.endOffset, timestamp: -1 })], start + seconds * 1000)
    expect(logFiles(opened.world).length).toBe(2)
  })

  it('happens when an index is full, and never splits a batch', () => {
    const opened = openDirectory(new SimWorld(1), { tailCacheBytes: 0 })
    const { log } = createLog(opened, { ...FOREVER, segmentBytes: 1 << 20, segmentIndexBytes: 80 })
    for (let i = 0; i < 40; i++) log.append([batchAt({ at: i, bytes: 300, timestamp: T0 + i })], T0)
    expect(logFiles(opened.world).length).toBeGreaterThan(3)
    log.append([batchAt({ at: 40, bytes: 20_000 })], T0)
    expect(readAll(opened.world, log).length).toBe(41)
  })

  it('happens before an offset that the index could not hold', () => {
    const opened = openDirectory(new SimWorld(1), { tailCacheBytes: 0 })
    const { log } = createLog(opened, FOREVER)
    log.append([batchAt({ at: 0 })], T0)
    log.append([encodeGap({ baseOffset: 1, lastOffset: 2 ** 31 - 2, leaderEpoch: 0 })], T0)
    log.append([batchAt({ at: 2 ** 31 - 1 })], T0)
    log.append([batchAt({ at: 2 ** 31 })], T0)
    expect(logFiles(opened.world)).toEqual(['00000000000000000000.log', '00000000002147483648.log'])
    expect(offsetsOf(readAll(opened.world, log))).toEqual([0, 1, 2 ** 31 - 1, 2 ** 31])
  })

  it.each([60_000, 24 * 60 * 60 * 1000])(
    'does not happen at every append with a segment.jitter.ms of %i',
    (segmentJitterMs) => {
      for (let seed = 1; seed < 12; seed++) {
        const opened = openDirectory(new SimWorld(seed))
        const config = { ...FOREVER, segmentBytes: 1 << 20, segmentMs: 60_000, segmentJitterMs }
        const { log } = createLog(opened, config)
        log.append([batchAt({ at: 0, timestamp: T0 })], T0)
        // Expect one roll: the first segment is too old by then, and all later records share one timestamp.
        const later = T0 + 120_000
        for (let i = 1; i <= 100; i++) log.append([batchAt({ at: i, timestamp: later })], later)
        expect(logFiles(opened.world)).toHaveLength(2)
      }
    },
  )

  it("does not happen at every append after segment.ms drops below the active segment's jitter", () => {
    const opened = openDirectory(new SimWorld(1))
    const config = { ...FOREVER, segmentBytes: 1 << 20, segmentMs: 600_000, segmentJitterMs: 500_000 }
    const { log } = createLog(opened, config)
    log.append([batchAt({ at: 0, timestamp: T0 })], T0)
    log.configure({ ...config, segmentMs: 1000 })
    for (let i = 1; i <= 50; i++) log.append([batchAt({ at: i, timestamp: T0 })], T0)
    expect(logFiles(opened.world)).toHaveLength(1)
  })

  it('does not happen at every append with the smallest segment.index.bytes', () => {
    const opened = openDirectory(new SimWorld(1))
    const config = { ...FOREVER, segmentBytes: 1 << 20, segmentIndexBytes: 4, indexIntervalBytes: 0 }
    const { log } = createLog(opened, config)
    for (let i = 0; i < 40; i++) log.append([batchAt({ at: i, timestamp: T0 + i })], T0)
    expect(logFiles(opened.world).length).toBeLessThan(8)
  })

  it('is spread by the jitter', () => {
    const counts = new Set<number>()
    for (let seed = 1; seed < 12; seed++) {
      const opened = openDirectory(new SimWorld(seed))
      const { log } = createLog(opened, { ...FOREVER, segmentMs: 10_000, segmentJitterMs: 9000 })
      for (let i = 0; i < 30; i++) log.append([batchAt({ at: i, timestamp: T0 + i * 1000 })], T0)
      counts.add(logFiles(opened.world).length)
    }
    expect(counts.size).toBeGreaterThan(1)
  })
})
