import type { IoErrorCode } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import type {
  FlushMode,
  LogDirectoryOptions,
  LogInspection,
  OpenedLogs,
  PartitionLog,
  TimestampHit,
} from '../../src/index.ts'
import type { SegmentedLog } from '../../src/log/partition-log.ts'
import { BatchList } from '../batch-list.ts'
import { complaintsAbout } from '../index-check.ts'
import {
  batchAt,
  createLog,
  directoryOf,
  offsetsOf,
  type Opened,
  openDirectory,
  readAll,
  readLog,
  SMALL,
} from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const SHORTAGES: readonly IoErrorCode[] = ['EMFILE', 'ENOMEM', 'ENOSPC']

const FIRST_MS = 1_700_000_000_000

function begin(seed = 1, options: Partial<LogDirectoryOptions> = {}): Opened & ReturnType<typeof createLog> {
  const opened = openDirectory(new SimWorld(seed), { tailCacheBytes: 0, ...options })
  return { ...opened, ...createLog(opened) }
}

function fill(log: PartitionLog, count: number): void {
  for (let i = 0; i < count; i++)
    log.append([batchAt({ at: log.endOffset, bytes: 300, timestamp: FIRST_MS + log.endOffset })], 0)
}

/** Makes operations fail until the returned function is called. */
function refuse({ disk }: SimWorld, code: IoErrorCode, operations: RegExp, files = /./): () => void {
  disk.fault = (operation, path) => (operations.test(operation) && files.test(path) ? code : undefined)
  return () => {
    disk.fault = () => undefined
  }
}

describe('startup while the system is out of file descriptors', () => {
  /** A log whose last records are only in the journal, after a power cut. */
  function crashed(): SimWorld {
    const { world, log } = begin(1, { delayedBytes: 1 << 18 })
    fill(log, 40)
    world.run(70_000_000)
    fill(log, 20)
    world.run(10_000)
    world.kill()
    world.disk.loseUnsynced()
    return new SimWorld(2, world.disk)
  }

  it.each(['open', 'syncDir', 'open|syncDir'])(
    'resumes by itself once descriptors are available (%s)',
    (operations) => {
      for (let delayUs = 0; delayUs < 20_000; delayUs += 1500) {
        const world = crashed()
        const handles = world.disk.opened
        const directory = directoryOf(world)
        let found: OpenedLogs | null = null
        directory.open((error, opened) => {
          expect(error).toBeNull()
          found = opened
        })
        world.run(delayUs)
        const heal = refuse(world, 'EMFILE', new RegExp(`^(${operations})$`))
        world.run(10_000_000)
        expect(world.disk.opened - handles).toBeLessThan(10)
        heal()
        world.until(() => found !== null)
        const { logs, damaged } = found as unknown as OpenedLogs
        expect([damaged, logs.map(({ endOffset }) => endOffset)]).toEqual([[], [60]])
        expect(readAll(world, logs[0] as PartitionLog).length).toBe(60)
        world.awaitCall<void>((done) => directory.close(done))
      }
    },
  )

  it('fails after half a minute, and the next start tries again', () => {
    const world = crashed()
    refuse(world, 'EMFILE', /open/)
    expect(() => openDirectory(world)).toThrow('EMFILE')
    expect(world.nowUs).toBeGreaterThan(30_000_000)
    world.kill()
    world.disk.fault = () => undefined
    expect(openDirectory(new SimWorld(3, world.disk)).found.logs[0]?.endOffset).toBe(60)
  })
})

describe.each(SHORTAGES)('a rename that fails for some seconds (%s)', (code) => {
  const observe = (): BatchList => new BatchList()

  it.each<readonly [FlushMode, string, (log: PartitionLog) => void, number]>([
    ['fsync', 'a truncation', (log) => log.truncate(20), 20],
    ['pagecache', 'a truncation', (log) => log.truncate(20), 20],
    ['fsync', 'a truncation of all', (log) => log.truncate(0), 0],
    ['pagecache', 'a truncation of all', (log) => log.truncate(0), 0],
    ['fsync', 'a restart', (log) => log.truncateFullyAt(100), 100],
    ['pagecache', 'a restart', (log) => log.truncateFullyAt(100), 100],
  ])('in %s mode only delays %s', (flushMode, _, change, end) => {
    for (const files of [/./, /log$/, /snapshot$/]) {
      const { world, directory, log, reports } = begin(1, { flushMode, observe })
      fill(log, 60)
      const heal = refuse(world, code, /rename/, files)
      change(log)
      expect([log.endOffset, reports.error]).toEqual([end, null])
      world.run(3_000_000)
      heal()
      world.run(3_000_000)
      fill(log, 70)
      world.awaitCall<void>((done) => directory.checkpoint(done))
      world.run(3_000_000)
      expect(reports.error).toBeNull()
      world.awaitCall<void>((done) => directory.close(done))
      const next = openDirectory(new SimWorld(2, world.disk), { flushMode, observe })
      const [found] = next.found.logs
      expect([next.found.clean, next.found.damaged, found?.endOffset]).toEqual([true, [], end + 70])
      const first = found?.logStart ?? -1
      const offsets = Array.from({ length: end + 70 - first }, (__, i) => first + i)
      expect(first).toBe(end === 100 ? 100 : 0)
      expect(offsetsOf(readAll(next.world, found as PartitionLog))).toEqual(offsets)
      expect(((found as PartitionLog).observer as BatchList).offsets).toEqual(offsets)
    }
  })

  it('delays a start that removes producer snapshots', () => {
    const { world, log } = begin(1, { observe })
    fill(log, 60)
    world.run(10_000)
    world.kill()
    const next = new SimWorld(2, world.disk)
    next.timers.after(3_000_000, refuse(next, code, /rename/, /snapshot$/))
    const [found] = openDirectory(next, { observe }).found.logs
    expect(((found as PartitionLog).observer as BatchList).entries).toHaveLength(60)
  })

  it('delays the deletion of a log, and a new log of that name', () => {
    const { world, directory, log, reports } = begin()
    fill(log, 3)
    const heal = refuse(world, code, /rename/)
    directory.delete(log)
    expect(() => createLog({ world, directory, found: null as never })).toThrow(code)
    heal()
    world.run(3_000_000)
    expect(createLog({ world, directory, found: null as never }).log.endOffset).toBe(0)
    expect(reports.error).toBeNull()
  })
})

describe('a lack of file handles', () => {
  it('while a folder is moved to stray/ only delays that', () => {
    const { world, directory, log } = begin()
    let moved = false
    let calls = 0
    world.disk.fault = (operation) => (operation === 'syncDir' && ++calls < 3 ? 'EMFILE' : undefined)
    directory.moveAside(log, (error) => {
      expect(error).toBeNull()
      moved = true
    })
    world.run(5_000_000)
    expect(moved).toBe(true)
    expect(world.disk.paths().filter((path) => /^\/data\/(?:stray\/)?topic-0[^/]*$/.test(path))).toEqual([
      expect.stringContaining('/data/stray/topic-0.'),
    ])
  })

  it('refuses an append to a log whose file was closed, and the directory stays online', () => {
    const { world, log, reports } = begin(1, { maxOpenFiles: 1 })
    fill(log, 60)
    world.run(70_000_000)
    readAll(world, log, 300, 0)
    log.truncate(60)
    const heal = refuse(world, 'EMFILE', /open/)
    const batches = Array.from({ length: 40 }, (_, i) => batchAt({ at: 60 + i, bytes: 300 }))
    expect(() => log.append(batches, 0)).toThrow('EMFILE')
    expect([log.endOffset, reports.error]).toEqual([60, null])
    heal()
    log.append(batches, 0)
    expect(offsetsOf(readAll(world, log)).length).toBe(100)
  })

  it.each<FlushMode>(['fsync', 'pagecache'])('leaves no index without its last entry (%s)', (flushMode) => {
    const times = Array.from({ length: 60 }, (_, at) => 1_700_000_000_000 + at)
    const append = (log: PartitionLog, end: number): void => {
      for (let at = log.endOffset; at < end; at++)
        log.append([batchAt({ at, bytes: 200, timestamp: times[at] as number })], 0)
    }
    for (let first = 20; first < 40; first++) {
      const { world, directory, log } = begin(1, { flushMode })
      append(log, first)
      world.awaitCall<void>((done) => directory.close(done))
      // Reopen the log, so that its last segment starts with some entries in its index file.
      const next = openDirectory(new SimWorld(2, world.disk), { flushMode })
      const again = next.found.logs[0] as PartitionLog
      again.configure(SMALL)
      append(again, first + 3)
      const heal = refuse(next.world, 'EMFILE', /open/, /index$/)
      append(again, first + 4)
      heal()
      append(again, 60)
      next.world.run(70_000_000)
      again.checkpointHighWatermark(again.durableEnd)
      next.world.awaitCall<void>((done) => next.directory.checkpoint(done))
      next.world.kill()
      next.world.disk.loseUnsynced()
      const last = openDirectory(new SimWorld(3, world.disk), { flushMode })
      const found = last.found.logs[0] as PartitionLog
      const search = (time: number): TimestampHit | null =>
        last.world.awaitCall((done) => found.offsetForTimestamp(time, done))
      const offsets = Array.from({ length: found.endOffset }, (_, at) => at)
      expect(offsets.map((at) => search(times[at] as number)?.offset)).toEqual(offsets)
    }
  })

  it('leaves no segment without index files after a clean stop', () => {
    const { world, directory, log } = begin()
    fill(log, 3)
    const heal = refuse(world, 'EMFILE', /open/, /index$/)
    fill(log, 60)
    heal()
    world.awaitCall<void>((done) => directory.close(done))
    expect(complaintsAbout(world.disk, '/data/topic-0')).toEqual([])
  })
})

describe('a truncation that is refused', () => {
  const ALL = Array.from({ length: 60 }, (_, at) => at)

  /** A log whose last appends are still buffered, and whose older segments are open for reading. */
  function delaying(): ReturnType<typeof begin> {
    const begun = begin(1, { tailCacheBytes: 16_000, maxOpenFiles: 2, observe: () => new BatchList() })
    fill(begun.log, 57)
    begun.world.run(1_000_000)
    readLog(begun.world, begun.log, 0)
    fill(begun.log, 3)
    expect(begun.log.inspection.delayed).not.toEqual([])
    return begun
  }

  it.each([
    ['open', 1],
    ['open|append', 1],
    ['append', 58],
    ['read', 1],
    ['read', 45],
    ['read', 59],
  ])('for lack of memory to %s changes nothing (to offset %i)', (operations, offset) => {
    for (let passing = 0; passing < 8; passing++) {
      const { world, directory, log, reports } = delaying()
      const before = [log.endOffset, log.sizeBytes, log.generation]
      let calls = 0
      const refused = new RegExp(`^(${operations})$`)
      world.disk.fault = (operation) => (refused.test(operation) && calls++ >= passing ? 'ENOMEM' : undefined)
      let failed = false
      try {
        log.truncate(offset)
      } catch {
        failed = true
      }
      world.disk.fault = () => undefined
      expect(failed ? [log.endOffset, log.sizeBytes, log.generation] : before).toEqual(before)
      const left = ALL.slice(0, log.endOffset)
      expect(offsetsOf(readAll(world, log))).toEqual(left)
      const search = (at: number): TimestampHit | null =>
        world.awaitCall((done) => log.offsetForTimestamp(FIRST_MS + at, done))
      expect(left.map((at) => search(at)?.offset)).toEqual(left)
      fill(log, 20)
      expect(reports.error).toBeNull()
      world.awaitCall<void>((done) => directory.close(done))
      expect(complaintsAbout(world.disk, '/data/topic-0')).toEqual([])
      const { found } = openDirectory(new SimWorld(2, world.disk))
      expect(found.logs[0]?.endOffset).toBe(left.length + 20)
    }
  })
})

it.each<FlushMode>(['fsync', 'pagecache'])(
  'an empty log stays unchanged if it lacks the memory to append a batch that spans its start (%s)',
  (flushMode) => {
    for (const operations of [/open/, /append/, /open|append/, /rename/]) {
      const { world, directory, log, reports } = begin(1, { flushMode })
      log.truncateFullyAt(5)
      world.run(1_000_000)
      const batch = batchAt({ at: 3, records: 6, bytes: 600 })
      const heal = refuse(world, 'ENOMEM', operations)
      let ends = [log.logStart, log.endOffset]
      try {
        log.append([batch], 0)
        ends = [5, 5]
      } catch {
        ends = [log.logStart, log.endOffset]
      }
      expect(ends).toEqual([5, 5])
      heal()
      if (log.endOffset === 5) log.append([batch], 0)
      expect([log.logStart, log.endOffset]).toEqual([5, 9])
      world.run(3_000_000)
      expect(reports.error).toBeNull()
      world.awaitCall<void>((done) => directory.close(done))
      const { found } = openDirectory(new SimWorld(2, world.disk), { flushMode })
      expect([found.logs[0]?.logStart, found.logs[0]?.endOffset]).toEqual([5, 9])
    }
  },
)

it('a clean shutdown retries a sync that fails once for lack of space', () => {
  const { world, directory, log } = begin()
  fill(log, 20)
  world.run(1_000_000)
  log.checkpointHighWatermark(20)
  world.awaitCall<void>((done) => directory.checkpoint(done))
  // Truncate below the high watermark, so that the next sync must rewrite the checkpoint.
  log.truncate(10)
  const heal = refuse(world, 'ENOSPC', /append/, /checkpoint/)
  world.timers.after(500_000, heal)
  world.awaitCall<void>((done) => directory.close(done))
  expect(openDirectory(new SimWorld(2, world.disk)).found.clean).toBe(true)
})

describe('a rename that fails until the process dies', () => {
  it.each<FlushMode>(['fsync', 'pagecache'])(
    'leaves the leader epochs of the records that a truncation would have removed (%s)',
    (flushMode) => {
      const { world, directory, log } = begin(1, { flushMode })
      const append = (epoch: number): void => {
        for (let i = 0; i < 30; i++) log.append([batchAt({ at: log.endOffset, bytes: 300, epoch })], 0)
        world.awaitCall<void>((done) => (log as SegmentedLog).sync.flush(done))
        log.checkpointHighWatermark(log.endOffset)
      }
      append(1)
      world.awaitCall<void>((done) => directory.checkpoint(done))
      append(2)
      // For one minute, make checkpoints fail with ENOSPC when they write the epochs.
      refuse(world, 'ENOSPC', /append|write/)
      world.run(61_000_000)
      refuse(world, 'ENOSPC', /rename/, /log$|new$/)
      // Truncate just after a segment's start. Recovery then scans from that start, and never sees the leader epoch of
      // the preceding batch.
      const { baseOffset } = log.inspection.segments.at(-2) as LogInspection['segments'][number]
      log.truncate(baseOffset + 1)
      world.awaitCall<void>((done) => directory.checkpoint(done))
      world.kill()
      world.disk.fault = () => undefined
      const next = openDirectory(new SimWorld(2, world.disk), { flushMode })
      const found = next.found.logs[0] as PartitionLog
      expect(offsetsOf(readAll(next.world, found))).toHaveLength(found.endOffset)
      expect(found.epochEnd(1)).toEqual({ epoch: 1, endOffset: 30 })
    },
  )

  it.each<IoErrorCode>(['EMFILE', 'ENOMEM'])(
    'leaves no stale producer snapshot that startup would use (%s)',
    (code) => {
      const { world, log, reports } = begin(1, { observe: () => new BatchList() })
      fill(log, 60)
      world.run(1_000_000)
      refuse(world, code, /rename/, /snapshot$/)
      log.truncate(20)
      for (let i = 0; i < 70; i++) log.append([batchAt({ at: log.endOffset, bytes: 300, epoch: 1 })], 0)
      world.run(70_000_000)
      expect([reports.error, reports.durableEnd]).toEqual([null, 90])
      world.kill()
      world.disk.fault = () => undefined
      const [found] = openDirectory(new SimWorld(2, world.disk), { observe: () => new BatchList() }).found.logs
      const { entries } = (found as PartitionLog).observer as BatchList
      expect(entries).toEqual((log.observer as BatchList).entries)
      expect(entries).toHaveLength(90)
    },
  )
})
