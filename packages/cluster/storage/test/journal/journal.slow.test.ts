import { baseOffset, leaderEpoch } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import type { LogDirectoryOptions, PartitionLog } from '../../src/index.ts'
import {
  batchAt,
  createLog,
  type Opened,
  offsetsOf,
  openDirectory,
  readAll,
  Reports,
  SMALL,
  TOPIC_ID,
} from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'

const BLOCK = 4096
const FIRST = '/data/journal-0'

type Living = Opened & { log: PartitionLog; reports: Reports }

function begin(options: Partial<LogDirectoryOptions> = {}): Living {
  const opened = openDirectory(new SimWorld(1), { tailCacheBytes: 0, ...options })
  return { ...opened, ...createLog(opened) }
}

/** Appends `count` single-record batches, each in its own journal write, and waits until all are durable. */
function append({ world, log, reports }: Living, count: number, epoch = 0, bytes = 300): void {
  for (let i = 0; i < count; i++) {
    log.append([batchAt({ at: log.endOffset, bytes, epoch })], world.clock.wallMs())
    world.until(() => reports.durableEnd >= log.endOffset)
  }
}

/** Simulates a power loss that drops all unsynced data. */
function powerCut({ world }: Living): SimWorld {
  world.kill()
  world.disk.loseUnsynced()
  return new SimWorld(world.random.below(1000) + 2, world.disk)
}

function reopen(world: SimWorld, options: Partial<LogDirectoryOptions> = {}): Living {
  const opened = openDirectory(world, { tailCacheBytes: 0, ...options })
  const log = opened.found.logs[0] as PartitionLog
  const reports = new Reports()
  log?.configure(SMALL)
  log?.attach(reports)
  return { ...opened, log, reports }
}

const replayed = ({ world }: Living): unknown => world.lines.find(({ event }) => event === 'journal replayed')?.fields

const journalFiles = ({ world }: Living): string[] => world.disk.paths().filter((path) => path.includes('/journal-'))

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, i) => from + i)

describe('after a power cut that loses all unsynced data', () => {
  it('all durable records are in the segments and can be read', () => {
    const run = begin()
    append(run, 40)
    expect(run.world.disk.file('/data/topic-0/00000000000000000000.log').durable.length).toBeLessThan(12_000)
    const after = reopen(powerCut(run))
    expect([after.log.endOffset, after.log.durableEnd, after.found.torn, after.found.damaged]).toEqual([40, 40, [], []])
    expect(offsetsOf(readAll(after.world, after.log))).toEqual(range(0, 40))
    expect(replayed(after)).toMatchObject({ path: '/data', files: 1, groups: 41 })
    append(after, 1, 1)
    expect(after.log.endOffset).toBe(41)
  })

  it('replayed records are on disk in the segments, and are not replayed again', () => {
    const run = begin()
    append(run, 10)
    const first = reopen(powerCut(run))
    const second = reopen(powerCut(first))
    expect([second.log.endOffset, replayed(second)]).toEqual([10, undefined])
  })

  it('the epoch history fits the batches', () => {
    const run = begin()
    append(run, 5, 1)
    append(run, 5, 3)
    run.log.beginEpoch(9)
    const { log } = reopen(powerCut(run))
    expect([log.lastEpoch, log.epochEnd(1), log.epochEnd(2)]).toEqual([
      3,
      { epoch: 1, endOffset: 5 },
      { epoch: 1, endOffset: 5 },
    ])
  })

  it('a first batch that begins below the log start is there, too', () => {
    for (const lost of [true, false]) {
      const opened = openDirectory(new SimWorld(1), { tailCacheBytes: 0 })
      const run = { ...opened, ...createLog(opened, SMALL, 150) }
      run.log.append([batchAt({ at: 140, records: 20 })], 0)
      run.world.until(() => run.reports.durableEnd === 160)
      append(run, 2)
      if (!lost) run.world.kill()
      const after = reopen(lost ? powerCut(run) : new SimWorld(2, run.world.disk))
      expect([after.log.logStart, after.log.endOffset, after.found.damaged]).toEqual([150, 162, []])
      expect(offsetsOf(readAll(after.world, after.log))).toEqual([140, 160, 161])
    }
  })

  it('a durable truncation and later appends are there', () => {
    const run = begin()
    append(run, 20, 1)
    run.log.truncate(12)
    run.world.until(() => run.reports.generation === 1)
    append(run, 3, 2)
    const { log, world } = reopen(powerCut(run))
    const batches = readAll(world, log)
    expect(offsetsOf(batches)).toEqual(range(0, 15))
    expect(batches.map((batch) => leaderEpoch(batch, 0)).filter((epoch) => epoch === 2).length).toBe(3)
  })

  it('a truncation below an earlier checkpoint is there, too', () => {
    const run = begin()
    append(run, 20, 1)
    run.log.checkpointHighWatermark(8)
    run.world.run(61_000_000)
    run.log.truncate(8)
    run.world.until(() => run.reports.generation === 1)
    for (const appended of [0, 2]) {
      append(run, appended, 2)
      const { log, found } = reopen(powerCut(run))
      expect([log.endOffset, log.highWatermark, found.damaged]).toEqual([8 + appended, 8, []])
      if (appended > 0) break
      Object.assign(run, reopen(powerCut(run)))
    }
  })

  it('a truncation below the high watermark is not reported as damage', () => {
    const run = begin()
    append(run, 20, 1)
    run.log.checkpointHighWatermark(15)
    run.world.run(61_000_000)
    run.log.truncate(6)
    run.world.until(() => run.reports.generation === 1)
    const { log, found } = reopen(powerCut(run))
    expect([log.endOffset, log.highWatermark, log.quarantined, found.torn]).toEqual([6, 6, null, []])
  })

  it('a restarted log begins at its new offset', () => {
    const run = begin()
    append(run, 20, 1)
    run.log.checkpointHighWatermark(15)
    run.world.run(61_000_000)
    run.log.truncateFullyAt(1000)
    run.world.until(() => run.reports.generation === 1)
    append(run, 2, 4)
    const { log, world, found } = reopen(powerCut(run))
    expect([log.logStart, log.endOffset, log.lastEpoch, found.damaged]).toEqual([1000, 1002, 4, []])
    expect(offsetsOf(readAll(world, log))).toEqual([1000, 1001])
  })

  it('deleted records stay deleted, even if the journal has the whole log', () => {
    const run = begin()
    append(run, 40)
    run.log.checkpointHighWatermark(40)
    run.log.advanceLogStart(17)
    append(run, 1)
    const { log } = reopen(powerCut(run))
    expect([log.logStart, log.endOffset]).toEqual([17, 41])
  })

  it('a log that was deleted and created again has no old records', () => {
    const run = begin()
    append(run, 20, 1)
    run.directory.delete(run.log)
    const { log: anew, reports } = createLog(run)
    const { log, found, world } = reopen(powerCut(run))
    expect([anew.endOffset, reports.durableEnd, log.endOffset, found.damaged]).toEqual([0, -1, 0, []])
    expect(readAll(world, log)).toEqual([])
  })

  it('a log that was replaced has no old records', () => {
    const run = begin()
    append(run, 20, 1)
    const fresh = run.world.awaitCall<PartitionLog>((done) => run.directory.replace(run.log, 7, done))
    const reports = new Reports()
    fresh.attach(reports)
    append({ ...run, log: fresh, reports }, 1, 2)
    const { log, world } = reopen(powerCut(run))
    expect([log.logStart, log.endOffset, offsetsOf(readAll(world, log))]).toEqual([7, 8, [7]])
  })

  it('entries of the journal for a missing folder or an unknown topic are ignored', () => {
    const gone = begin()
    append(gone, 5)
    gone.world.awaitCall<void>((done) => gone.directory.moveAside(gone.log, done))
    expect(reopen(powerCut(gone)).found.logs).toEqual([])
    const unknown = begin()
    append(unknown, 5)
    expect(reopen(powerCut(unknown), { known: () => false }).found.logs).toEqual([])
  })

  it('damage below the recovery point quarantines the log', () => {
    const run = begin()
    append(run, 20)
    run.log.checkpointHighWatermark(20)
    run.world.run(61_000_000)
    append(run, 5)
    run.world.awaitCall<void>((done) => run.directory.checkpoint(done))
    const world = powerCut(run)
    const second = world.disk.paths().filter((path) => path.endsWith('.log'))[1] as string
    world.disk.put(second, world.disk.file(second).content.subarray(0, 400))
    const { log, found } = reopen(world)
    expect(log.quarantined).toContain('had been synced up to')
    expect(found.damaged.length).toBe(1)
  })

  it('a log that lacks records between its segments and the journal is quarantined, and no other log', () => {
    const run = begin()
    const other = new Reports()
    const request = { topic: 'topic', topicId: TOPIC_ID, partition: 1, config: SMALL, startOffset: 0, events: other }
    const second = run.world.awaitCall<PartitionLog>((done) => run.directory.create(request, done))
    append(run, 10)
    append({ ...run, log: second, reports: other }, 10)
    for (const log of [run.log, second]) log.checkpointHighWatermark(10)
    run.world.run(61_000_000)
    append(run, 2)
    append({ ...run, log: second, reports: other }, 2)
    const world = powerCut(run)
    for (const path of world.disk.paths().filter((name) => /topic-1.*\.log$/.test(name))) world.disk.drop(path)
    const { found } = reopen(world)
    const [first, broken] = found.logs.toSorted((a, b) => a.partition - b.partition)
    expect([first?.endOffset, first?.quarantined]).toEqual([12, null])
    expect(broken?.quarantined).toContain('all segments are missing')
  })
})

describe('after a crash of only the process', () => {
  it('records that were not reported durable are there, too, from the page cache', () => {
    const run = begin()
    append(run, 10)
    run.log.append([batchAt({ at: 10 })], 0)
    run.world.kill()
    const { log } = reopen(new SimWorld(2, run.world.disk))
    expect(log.endOffset).toBe(11)
  })
})

describe('a damaged journal', () => {
  it('is read up to its last write if only that is incomplete', () => {
    for (let seed = 1; seed <= 30; seed++) {
      const run = begin()
      append(run, 10)
      run.log.append([batchAt({ at: 10, bytes: 9000 })], 0)
      run.world.until(() => run.world.disk.underWay.size > 0)
      run.world.kill()
      run.world.disk.crash(new TestRandom(seed))
      const { log, found } = reopen(new SimWorld(2, run.world.disk))
      expect(log.endOffset).toBeGreaterThanOrEqual(10)
      expect(found.damaged).toEqual([])
    }
  })

  it.each([
    ['the header of a group', 0],
    ['an entry of a group', 70],
    ['the batches of a group', 150],
  ])('fails startup with file and position if %s is damaged and intact groups follow', (_, at) => {
    const run = begin()
    append(run, 10)
    const world = powerCut(run)
    world.disk.file(FIRST).content[5 * BLOCK + at]! ^= 1
    expect(() => reopen(world)).toThrow(
      /group 6 of the journal is damaged at byte 20480, but the later group 11 is intact.*\/data\/journal-0/,
    )
    expect(world.disk.has('/data/topic-0')).toBe(true)
  })

  it('gives an error if the beginning of a file is damaged, or a file is missing', () => {
    const run = begin({ journalFileBytes: 4 * BLOCK })
    run.world.disk.fault = (operation, path) =>
      operation === 'append' && path.includes('checkpoint') ? 'ENOSPC' : undefined
    append(run, 14)
    const files = journalFiles(run).filter((path) => !path.endsWith('life'))
    expect(files.length).toBe(4)
    run.world.disk.fault = () => undefined
    const world = powerCut(run)
    const whole = Buffer.from(world.disk.file('/data/journal-2').content)
    world.disk.file('/data/journal-2').content[0]! ^= 1
    expect(() => reopen(world)).toThrow(/group 9 of the journal is damaged at byte 0.*\/data\/journal-2/)
    world.disk.drop('/data/journal-2')
    expect(() => reopen(new SimWorld(7, world.disk))).toThrow('group 9 of the journal is missing')
    world.disk.put('/data/journal-2', whole)
    expect(reopen(new SimWorld(8, world.disk)).log.endOffset).toBe(14)
  })

  it.each([
    ['missing', null],
    ['damaged', '0\nnonsense\n'],
  ])('fails startup if the journal ID file is %s', (_, content) => {
    const run = begin()
    append(run, 3)
    const world = powerCut(run)
    world.disk.drop('/data/journal-life')
    if (content !== null) world.disk.put('/data/journal-life', Buffer.from(content))
    expect(() => reopen(world)).toThrow('/data/journal-life')
  })
})

describe('the files of a journal', () => {
  it('are reused, and their old groups are ignored', () => {
    const options = { journalFileBytes: 8 * BLOCK }
    const run = begin(options)
    append(run, 600)
    // Without reuse there would be 75 files.
    expect(journalFiles(run).length).toBeLessThan(15)
    const after = reopen(powerCut(run), options)
    expect([after.log.endOffset, after.found.damaged]).toEqual([600, []])
    append(after, 3)
    const again = reopen(powerCut(after), options)
    expect([again.log.endOffset, replayed(again)]).toMatchObject([603, { groups: 3 }])
  })

  it('increase in number while checkpoints fail, and appends go on', () => {
    const run = begin({ journalFileBytes: 4 * BLOCK })
    run.world.disk.fault = (operation, path) =>
      operation === 'append' && path.includes('checkpoint') ? 'ENOSPC' : undefined
    append(run, 60)
    expect(journalFiles(run).length).toBeGreaterThan(15)
    run.world.disk.fault = () => undefined
    run.world.run(5_000_000)
    append(run, 10)
    run.world.run(1_000_000)
    expect(journalFiles(run).length).toBeLessThan(10)
    expect(reopen(powerCut(run)).log.endOffset).toBe(70)
  })

  it('are not used or left open while their names cannot be synced', () => {
    const run = begin({ journalFileBytes: 4 * BLOCK })
    const { world, log, reports } = run
    log.configure({ ...SMALL, segmentBytes: 16 * BLOCK })
    append(run, 1)
    world.disk.fault = (operation, path) => (operation === 'syncDir' && path === '/data' ? 'EMFILE' : undefined)
    const handles = world.disk.opened
    log.append([batchAt({ at: 1, bytes: 4 * BLOCK })], world.clock.wallMs())
    world.run(5_000_000)
    expect([reports.durableEnd, reports.error]).toEqual([1, null])
    // Allow one extra open file for a retry that may be in progress.
    expect(world.disk.opened).toBeLessThanOrEqual(handles + 1)
    world.disk.fault = () => undefined
    world.until(() => reports.durableEnd === 2)
    expect(reopen(powerCut(run)).log.endOffset).toBe(2)
  })

  it('can have an append that is larger than the usual file size', () => {
    const run = begin({ journalFileBytes: 4 * BLOCK })
    append(run, 2)
    append(run, 2, 0, 100_000)
    append(run, 2)
    const batches = Array.from({ length: 40 }, (_, i) => batchAt({ at: 6 + i, bytes: 90_000 }))
    run.log.append(batches, 0)
    run.world.until(() => run.reports.durableEnd === 46)
    const { log, world } = reopen(powerCut(run))
    expect(offsetsOf(readAll(world, log))).toEqual(range(0, 46))
  })

  it('are not replayed after a checkpoint, which is written every minute', () => {
    const run = begin()
    append(run, 30)
    run.world.run(61_000_000)
    append(run, 2)
    const after = reopen(powerCut(run))
    expect([after.log.endOffset, replayed(after)]).toMatchObject([32, { groups: 2 }])
  })

  it('are removed by a clean shutdown, and do not count if a crash restores them', () => {
    const run = begin()
    append(run, 30)
    expect(journalFiles(run).length).toBe(2)
    const left = journalFiles(run).map((path) => [path, Buffer.from(run.world.disk.file(path).content)] as const)
    run.world.awaitCall<void>((done) => run.directory.close(done))
    expect(journalFiles(run)).toEqual([])
    for (const [path, content] of left.slice(0, 1)) run.world.disk.put(path, content)
    const { found, log } = reopen(new SimWorld(2, run.world.disk))
    expect([found.clean, log.endOffset]).toEqual([true, 30])
  })
})

describe('a full disk', () => {
  it('delays durable reports until space is free', () => {
    const run = begin()
    append(run, 3)
    run.world.disk.fault = (operation) => (operation === 'write' ? 'ENOSPC' : undefined)
    run.world.disk.free = 0
    run.log.append([batchAt({ at: 3 })], 0)
    run.world.run(200_000)
    expect([run.directory.full, run.reports.error, run.reports.durableEnd]).toEqual([true, null, 3])
    expect(() => run.log.append([batchAt({ at: 4 })], 0)).toThrow('ENOSPC')
    run.world.disk.fault = () => undefined
    run.world.disk.free = 2 ** 40
    run.world.run(3_000_000)
    expect([run.directory.full, run.reports.durableEnd]).toEqual([false, 4])
    expect(reopen(powerCut(run)).log.endOffset).toBe(4)
  })

  it('prevents a clean shutdown if the journal cannot be written', () => {
    const run = begin()
    append(run, 3)
    run.world.disk.fault = (operation) => (operation === 'write' ? 'ENOSPC' : undefined)
    run.log.append([batchAt({ at: 3 })], 0)
    expect(() => run.world.awaitCall<void>((done) => run.directory.close(done))).toThrow('ENOSPC')
    run.world.disk.fault = () => undefined
    const { found, log } = reopen(powerCut(run))
    expect([found.clean, log.endOffset]).toEqual([false, 3])
  })
})

describe('a change of the flush mode', () => {
  it('replays the old journal once, in both directions', () => {
    const run = begin()
    append(run, 10)
    const cached = reopen(powerCut(run), { flushMode: 'pagecache' })
    expect([cached.log.endOffset, journalFiles(cached)]).toEqual([10, []])
    cached.log.append([batchAt({ at: 10 })], 0)
    cached.world.kill()
    const durable = reopen(new SimWorld(5, cached.world.disk))
    expect([durable.log.endOffset, journalFiles(durable).length]).toEqual([11, 2])
    append(durable, 1)
    expect(reopen(powerCut(durable)).log.endOffset).toBe(12)
  })
})

describe('groups', () => {
  it('have the appends of all logs that arrived during the last write, in order', () => {
    const run = begin({ tailCacheBytes: 1 << 20 })
    const other = new Reports()
    const request = { topic: 'topic', topicId: TOPIC_ID, partition: 1, config: SMALL, startOffset: 0, events: other }
    const second = run.world.awaitCall<PartitionLog>((done) => run.directory.create(request, done))
    const writes = run.world.disk.writes
    run.log.append([batchAt({ at: 0 })], 0)
    run.world.until(() => run.world.disk.underWay.size > 0)
    for (let i = 0; i < 20; i++) {
      run.log.append([batchAt({ at: i + 1 })], 0)
      second.append([batchAt({ at: i })], 0)
    }
    run.world.until(() => run.reports.durableEnd === 21 && other.durableEnd === 20)
    expect(run.world.disk.writes - writes).toBe(2)
    const { found } = reopen(powerCut(run))
    expect(found.logs.map(({ endOffset }) => endOffset).sort((a, b) => a - b)).toEqual([20, 21])
  })

  it('have the right records even if the tail cache reuses its memory', () => {
    const run = begin({ tailCacheBytes: 20_000 })
    const batches = range(0, 200).map((at) => batchAt({ at, bytes: 500, epoch: 1 }))
    for (const batch of batches) {
      run.log.append([Uint8Array.from(batch)], 0)
      if (baseOffset(batch, 0) % 7 === 0) run.world.run(100)
    }
    run.world.until(() => run.reports.durableEnd === 200)
    const { log, world } = reopen(powerCut(run))
    expect(Buffer.compare(Buffer.concat(readAll(world, log)), Buffer.concat(batches))).toBe(0)
  })
})
