import type { IoErrorCode } from '@millrace/base'
import { baseOffset, nextOffset } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import type { LogDirectoryOptions, PartitionLog, TimestampHit } from '../../src/index.ts'
import {
  batchAt,
  createLog,
  directoryOf,
  type Opened,
  offsetsOf,
  openDirectory,
  readAll,
  Reports,
  SMALL,
  TOPIC_ID,
} from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'

const DIR = '/data/topic-0'

interface Stopped {
  readonly world: SimWorld
  readonly batches: Uint8Array[]
  /** Paths of the segments' log files. */
  readonly logs: string[]
}

/**
 * Creates a synced log of `count` batches without a journal, checkpoints this high watermark, and kills the process.
 */
function killed(count: number, highWatermark: number): Stopped {
  const world = new SimWorld(1)
  const opened = openDirectory(world, { flushMode: 'pagecache', backgroundFlushMs: 1 })
  const { log, reports } = createLog(opened)
  const batches = Array.from({ length: count }, (_, i) =>
    batchAt({ at: i * 2, records: 2, bytes: 300, epoch: i >= 20 ? 4 : 1 }),
  )
  for (const batch of batches) log.append([Uint8Array.from(batch)], world.clock.wallMs())
  world.until(() => reports.durableEnd === count * 2)
  log.checkpointHighWatermark(highWatermark)
  world.awaitCall<void>((done) => opened.directory.checkpoint(done))
  world.kill()
  const logs = world.disk.paths().filter((path) => path.endsWith('.log'))
  return { world, batches, logs }
}

function reopen(
  { world }: Stopped,
  options: Partial<LogDirectoryOptions> = {},
): Opened & { log: PartitionLog; world: SimWorld } {
  const opened = openDirectory(new SimWorld(2, world.disk), { tailCacheBytes: 0, ...options })
  const log = opened.found.logs[0] as PartitionLog
  log.configure(SMALL)
  log.attach(new Reports())
  return { ...opened, log }
}

/** The file and position of the batch with this base offset. */
function locateBatch({ world, logs, batches }: Stopped, offset: number): { path: string; at: number; size: number } {
  for (const path of logs) {
    const content = world.disk.file(path).content
    for (let at = 0; at < content.length; at += content.readInt32BE(at + 8) + 12)
      if (baseOffset(content, at) === offset) return { path, at, size: content.readInt32BE(at + 8) + 12 }
  }
  throw new Error(`offset ${offset} of ${batches.length} batches is nowhere`)
}

function cutFile(stopped: Stopped, path: string, size: number): void {
  const node = stopped.world.disk.file(path)
  node.resize(size)
}

describe('the check of logs after a crash', () => {
  const messages = ({ lines }: SimWorld): string[] =>
    lines.map(({ event }) => event).filter((event) => /logs checked|checking/.test(event))

  it('logs the number of logs, the progress, and the time', () => {
    const stopped = killed(40, 80)
    const world = new SimWorld(2, stopped.world.disk)
    // For a while the folder cannot be synced, because the disk is full.
    world.disk.fault = (operation) => (operation === 'syncDir' ? 'ENOSPC' : undefined)
    world.timers.after(2_500_000, () => {
      world.disk.fault = () => undefined
    })
    openDirectory(world)
    expect(messages(world)).toEqual([
      'the last shutdown was not clean: checking 1 logs',
      '0 of 1 logs checked',
      '0 of 1 logs checked',
      '0 of 1 logs checked',
      'all logs checked in 3.0 s',
    ])
  })

  it('logs nothing after a clean shutdown', () => {
    const opened = openDirectory(new SimWorld(1))
    createLog(opened)
    opened.world.awaitCall<void>((done) => opened.directory.close(done))
    const { world } = openDirectory(new SimWorld(2, opened.world.disk))
    expect(messages(world)).toEqual([])
  })
})

describe('after a crash, a log', () => {
  it('that is complete keeps its records and epochs, and is synced', () => {
    const stopped = killed(40, 80)
    const before = stopped.world.disk.syncs
    const { log, found, world } = reopen(stopped)
    expect([found.clean, found.damaged, found.torn]).toEqual([false, [], []])
    expect([log.endOffset, log.durableEnd, log.lastEpoch]).toEqual([80, 80, 4])
    expect(log.epochEnd(1)).toEqual({ epoch: 1, endOffset: 40 })
    expect(readAll(world, log).length).toBe(40)
    expect(stopped.world.disk.syncs).toBeGreaterThan(before)
  })

  it.each<[string, (stopped: Stopped) => void]>([
    [
      'whose last batch is incomplete',
      (stopped) => {
        const { path, at } = locateBatch(stopped, 78)
        cutFile(stopped, path, at + 100)
      },
    ],
    [
      'whose last batch has an incomplete header',
      (stopped) => {
        const { path, at } = locateBatch(stopped, 78)
        cutFile(stopped, path, at + 30)
      },
    ],
    [
      'whose last batch is zeros',
      (stopped) => {
        const { path, at, size } = locateBatch(stopped, 78)
        stopped.world.disk.file(path).content.fill(0, at, at + size)
      },
    ],
    [
      'whose last batch does not match its CRC',
      (stopped) => {
        const { path, at } = locateBatch(stopped, 78)
        stopped.world.disk.file(path).content[at + 90]! ^= 4
      },
    ],
  ])('%s loses that batch, which is reported', (_, damage) => {
    const stopped = killed(40, 60)
    damage(stopped)
    const { log, found, world } = reopen(stopped)
    expect([log.quarantined, log.endOffset, found.damaged]).toEqual([null, 78, []])
    expect(found.torn).toMatchObject([{ topicId: TOPIC_ID, partition: 0, endOffset: 78 }])
    expect(found.torn[0]!.lostBytes).toBeGreaterThan(0)
    log.append([batchAt({ at: 78, epoch: 5 })], 0)
    expect(offsetsOf(readAll(world, log)).slice(-2)).toEqual([76, 78])
  })

  it('with zeros after its last batch loses only those', () => {
    const stopped = killed(40, 60)
    const node = stopped.world.disk.file(stopped.logs.at(-1)!)
    node.resize(node.size + 5000)
    const { log, found } = reopen(stopped)
    expect([log.endOffset, found.torn[0]?.lostBytes]).toEqual([80, 5000])
  })

  it('with damage in its unsynced part is truncated there', () => {
    const stopped = killed(40, 30)
    const { path, at } = locateBatch(stopped, 34)
    stopped.world.disk.file(path).content[at + 70]! ^= 1
    const { log, found, world } = reopen(stopped)
    expect([log.quarantined, log.endOffset, log.lastEpoch, found.torn.length]).toEqual([null, 34, 1, 1])
    expect(offsetsOf(readAll(world, log)).at(-1)).toBe(32)
    expect(world.disk.paths().filter((name) => name.endsWith('.log')).length).toBeLessThan(stopped.logs.length)
  })

  it.each<[string, (stopped: Stopped) => void]>([
    [
      'damage below the high watermark',
      (stopped) => {
        const { path, at } = locateBatch(stopped, 70)
        stopped.world.disk.file(path).content[at + 70]! ^= 1
      },
    ],
    [
      'an end below the high watermark',
      (stopped) => {
        const { path, at } = locateBatch(stopped, 70)
        cutFile(stopped, path, at)
      },
    ],
    [
      'no segments',
      (stopped) => {
        for (const path of stopped.logs) stopped.world.disk.drop(path)
      },
    ],
    [
      "another partition's file in the place of its last one",
      (stopped) => {
        const first = stopped.world.disk.file(stopped.logs[0]!).content
        stopped.world.disk.put(stopped.logs.at(-1)!, Uint8Array.from(first))
      },
    ],
  ])('with %s is quarantined: nothing is served, nothing is cut', (_, damage) => {
    const stopped = killed(40, 76)
    damage(stopped)
    const sizes = new Map(
      stopped.logs
        .filter((path) => stopped.world.disk.has(path))
        .map((path) => [path, stopped.world.disk.file(path).size]),
    )
    const { log, found, world } = reopen(stopped)
    expect(log.quarantined).toMatch(/had been synced up to|begins at offset 0/)
    expect(found.damaged).toMatchObject([{ topicId: TOPIC_ID, partition: 0, reason: log.quarantined }])
    expect(() => log.append([batchAt({ at: log.endOffset })], 0)).toThrow('quarantined')
    expect(() => log.truncate(0)).toThrow('quarantined')
    expect(() => world.awaitCall((done) => log.read(0, 100, 100, done))).toThrow('quarantined')
    for (const [path, size] of sizes) expect(world.disk.file(path).size).toBe(size)
  })

  it('that is quarantined stays quarantined until it is replaced', () => {
    const stopped = killed(40, 76)
    const { path, at } = locateBatch(stopped, 70)
    stopped.world.disk.file(path).content[at + 70]! ^= 1
    const first = reopen(stopped)
    expect(first.log.quarantined).not.toBeNull()
    first.world.awaitCall<void>((done) => first.directory.close(done))
    const second = reopen({ ...stopped, world: first.world })
    expect(second.log.quarantined).not.toBeNull()
    const fresh = second.world.awaitCall<PartitionLog>((done) => second.directory.replace(second.log, 50, done))
    expect([fresh.logStart, fresh.endOffset, fresh.quarantined, fresh.topicId]).toEqual([50, 50, null, TOPIC_ID])
    expect(
      second.world.disk.paths().some((name) => /^\/data\/stray\/topic-0\.[0-9a-f]{32}-stray\/.*\.log$/.test(name)),
    ).toBe(true)
    fresh.append([batchAt({ at: 50, epoch: 9 })], 0)
    expect(fresh.endOffset).toBe(51)
  })

  it.each<[IoErrorCode, string]>([
    ['EMFILE', 'open'],
    ['EACCES', 'open'],
    ['EMFILE', 'read'],
    ['ENOMEM', 'read'],
    ['EOTHER', 'read'],
  ])(
    'that cannot be checked because of %s (%s) fails startup, and is intact at the next startup',
    (code, operation) => {
      const stopped = killed(40, 60)
      const { disk } = stopped.world
      disk.fault = (called, path) => (called === operation && path.endsWith('.log') ? code : undefined)
      expect(() => reopen(stopped)).toThrow(code)
      disk.fault = () => undefined
      const { log, found } = reopen(stopped)
      expect([log.quarantined, log.endOffset, found.damaged]).toEqual([null, 80, []])
    },
  )

  it('is searched correctly after one read error, and a power cut during its recovery', () => {
    const time = 1_700_000_000_000
    const opened = openDirectory(new SimWorld(1), { flushMode: 'pagecache', backgroundFlushMs: 1 })
    const { log, reports } = createLog(opened, { ...SMALL, segmentBytes: 30_000, indexIntervalBytes: 12_000 })
    for (let at = 0; at < 40; at++) log.append([batchAt({ at, bytes: 2500, timestamp: time + at })], time)
    opened.world.until(() => reports.durableEnd === 40)
    log.checkpointHighWatermark(40)
    opened.world.awaitCall<void>((done) => opened.directory.checkpoint(done))
    opened.world.kill()
    for (const seed of [0, 2]) {
      const disk = opened.world.disk.copy()
      const cut = new SimWorld(2, disk)
      let [failures, syncs] = [0, 0]
      disk.fault = (operation, path) => {
        if (operation === 'sync') syncs++
        return operation === 'open' && path.endsWith('33.log') && failures++ === 0 ? 'EIO' : undefined
      }
      directoryOf(cut).open(() => undefined)
      cut.until(() => syncs > 0)
      cut.kill()
      disk.crash(new TestRandom(seed))
      const { world, found } = openDirectory(new SimWorld(3, disk))
      const offsets = [10, 21, 32]
      const hits = offsets.map((at) =>
        world.awaitCall<TimestampHit | null>((done) => found.logs[0]?.offsetForTimestamp(time + at, done)),
      )
      expect(hits.map((hit) => hit?.offset)).toEqual(offsets)
      expect(disk.has(`${DIR}/leader-epoch-checkpoint`)).toBe(true)
    }
  })

  it('is quarantined after the second read error', () => {
    for (const failures of [1, Number.POSITIVE_INFINITY]) {
      const stopped = killed(40, 60)
      let left = failures
      stopped.world.disk.fault = (called, path) =>
        called === 'read' && path.endsWith('.log') && left-- > 0 ? 'EIO' : undefined
      const { log, found } = reopen(stopped)
      expect([log.quarantined !== null, found.damaged.length, log.lastEpoch]).toEqual(
        failures === 1 ? [false, 0, 4] : [true, 1, log.lastEpoch],
      )
    }
  })

  it('with a wrong batch ends before it or is quarantined, and never has a hole', () => {
    for (const [watermark, quarantined] of [
      [20, false],
      [76, true],
    ] as const) {
      const stopped = killed(40, watermark)
      const [to, from] = [locateBatch(stopped, 44), locateBatch(stopped, 50)]
      const moved = stopped.world.disk.file(from.path).content.subarray(from.at, from.at + from.size)
      stopped.world.disk.file(to.path).content.set(moved, to.at)
      // Remove the epoch checkpoint, so that recovery reads the whole log.
      stopped.world.disk.drop(`${DIR}/leader-epoch-checkpoint`)
      const { log } = reopen(stopped)
      expect([log.quarantined !== null, log.endOffset]).toEqual([quarantined, quarantined ? log.endOffset : 44])
    }
  })

  it('with an empty segment before others is quarantined', () => {
    const stopped = killed(40, 60)
    cutFile(stopped, stopped.logs[1]!, 0)
    expect(reopen(stopped).log.quarantined).toMatch(/is empty, but later segments exist$/)
  })

  it('in page-cache mode may end below the high watermark without being quarantined', () => {
    const stopped = killed(40, 20)
    stopped.world.disk.put('/data/replication-offset-checkpoint', Buffer.from('0\n1\ntopic 0 76\n'))
    const { path, at } = locateBatch(stopped, 70)
    cutFile(stopped, path, at + 20)
    const { log, found } = reopen(stopped, { flushMode: 'pagecache' })
    expect([log.quarantined, log.endOffset, log.highWatermark]).toEqual([null, 70, 70])
    expect(found.damaged).toMatchObject([{ reason: 'the log ends at offset 70, below the high watermark 76' }])
  })

  it('drops a last segment of an earlier epoch that a truncation had removed', () => {
    const stopped = killed(40, 60)
    const opened = openDirectory(new SimWorld(5, stopped.world.disk))
    const old = Buffer.from(stopped.world.disk.file(stopped.logs.at(-1)!).content)
    const base = baseOffset(old, 0)
    const log = opened.found.logs[0]!
    log.configure(SMALL)
    log.truncate(base - 2)
    log.append([batchAt({ at: base - 2, records: 2, bytes: 300, epoch: 6 })], 0)
    opened.world.run(1_000_000)
    opened.world.kill()
    // Simulate a crash that brings back a truncated segment, which begins exactly at the log's end.
    stopped.world.disk.put(stopped.logs.at(-1)!, old)
    const { log: found, found: outcome } = reopen({ ...stopped, world: opened.world })
    expect([found.endOffset, found.lastEpoch, outcome.torn.length, found.quarantined]).toEqual([base, 6, 1, null])
  })

  it('with a hole below its log start is complete from the log start on', () => {
    const stopped = killed(200, 390)
    const opened = openDirectory(new SimWorld(5, stopped.world.disk))
    const log = opened.found.logs[0]!
    const kept = new Map(stopped.logs.map((path) => [path, Uint8Array.from(stopped.world.disk.file(path).content)]))
    log.configure(SMALL)
    log.advanceLogStart(150)
    opened.world.run(100_000)
    opened.world.kill()
    // Simulate a crash that brings back the first removed segment. Drop the epoch checkpoint, so that recovery reads
    // the whole log.
    stopped.world.disk.put(stopped.logs[0]!, kept.get(stopped.logs[0]!)!)
    stopped.world.disk.drop(`${DIR}/leader-epoch-checkpoint`)
    const { log: found, world } = reopen({ ...stopped, world: opened.world })
    expect([found.logStart, found.endOffset, found.quarantined]).toEqual([150, 400, null])
    expect(found.epochEnd(4)).toEqual({ epoch: 4, endOffset: 400 })
    world.run(1_000_000)
    expect(world.disk.has(stopped.logs[0]!)).toBe(false)
  })

  it('is read from its recovery point on, not from its beginning', () => {
    const stopped = killed(600, 1190)
    const before = stopped.world.disk.reads
    const { log } = reopen(stopped)
    expect(log.endOffset).toBe(1200)
    expect(stopped.logs.length).toBeGreaterThan(20)
    expect(stopped.world.disk.reads - before).toBeLessThan(20)
  })

  it('recovers its epochs and offsets even if all checkpoints are missing or damaged', () => {
    for (const content of [null, '0\n1\n', 'nonsense', '0\n2\ntopic 0 80\n', '']) {
      const stopped = killed(40, 60)
      for (const path of [
        'recovery-point-offset-checkpoint',
        'replication-offset-checkpoint',
        'topic-0/leader-epoch-checkpoint',
      ])
        if (content === null) stopped.world.disk.drop(`/data/${path}`)
        else stopped.world.disk.put(`/data/${path}`, Buffer.from(content))
      const { log } = reopen(stopped)
      expect([log.endOffset, log.lastEpoch, log.epochEnd(3)]).toEqual([80, 4, { epoch: 1, endOffset: 40 }])
    }
  })

  it('recovers its epochs even if their checkpoint is wrong', () => {
    for (const content of ['0\n1\n9 0\n', '0\n2\n1 0\n9 30\n']) {
      const stopped = killed(40, 60)
      stopped.world.disk.put(`${DIR}/leader-epoch-checkpoint`, Buffer.from(content))
      const { log, found } = reopen(stopped)
      expect([log.endOffset, log.lastEpoch, log.quarantined, found.torn]).toEqual([80, 4, null, []])
      expect(log.epochEnd(1)).toEqual({ epoch: 1, endOffset: 40 })
    }
  })

  it('can be read and searched even if its indexes are missing, incomplete or wrong', () => {
    const damages: ((content: Buffer) => Buffer | null)[] = [
      () => null,
      (content) => content.subarray(0, Math.max(0, content.length - 3)),
      (content) => Buffer.alloc(content.length),
      (content) => Buffer.from(content.map((byte, i) => (i % 8 === 7 ? byte ^ 1 : byte))),
      (content) => Buffer.concat([content, content]),
    ]
    for (const damage of damages) {
      const stopped = killed(200, 390)
      for (const path of stopped.world.disk.paths().filter((name) => name.endsWith('index'))) {
        const content = damage(Buffer.from(stopped.world.disk.file(path).content))
        if (content === null) stopped.world.disk.drop(path)
        else stopped.world.disk.put(path, content)
      }
      const { log, world } = reopen(stopped)
      expect(offsetsOf(readAll(world, log, 400))).toEqual(stopped.batches.map((batch) => baseOffset(batch, 0)))
      for (const from of [1, 99, 250, 399]) {
        const slice = world.awaitCall<{ parts: readonly Uint8Array[] }>((done) => log.read(from, 1, 1000, done))
        expect(nextOffset(slice.parts[0]!, 0)).toBeGreaterThan(from)
        expect(baseOffset(slice.parts[0]!, 0)).toBeLessThanOrEqual(from)
      }
      log.truncate(151)
      expect(log.endOffset).toBe(150)
    }
  })
})

describe('startup', () => {
  it('moves folders of unknown topics to stray without opening them', () => {
    const stopped = killed(10, 10)
    const { found, world } = openDirectory(new SimWorld(3, stopped.world.disk), { known: () => false })
    expect(found.logs).toEqual([])
    expect(world.disk.has(DIR)).toBe(false)
    expect(world.disk.paths().filter((path) => path.startsWith('/data/stray/topic-0.')).length).toBeGreaterThan(2)
    expect(openDirectory(new SimWorld(4, world.disk)).found.logs).toEqual([])
  })

  it('moves folders without a topic id to stray, and removes empty ones', () => {
    const stopped = killed(10, 10)
    stopped.world.disk.drop(`${DIR}/partition.metadata`)
    stopped.world.disk.put('/data/other-3/00000000000000000000.log', new Uint8Array(0))
    stopped.world.disk.put('/data/broken-4/partition.metadata', Buffer.from('version: 0\ntopic_id: x'))
    const { found, world } = openDirectory(new SimWorld(3, stopped.world.disk))
    expect(found.logs).toEqual([])
    expect([world.disk.has(DIR), world.disk.has('/data/other-3'), world.disk.has('/data/broken-4')]).toEqual([
      false,
      false,
      false,
    ])
    expect(world.disk.paths().some((path) => path.startsWith('/data/stray/topic-0.'))).toBe(true)
  })

  it('deletes folders and files that were being deleted', () => {
    const stopped = killed(10, 10)
    stopped.world.disk.put('/data/old-1.0123-delete/00000000000000000000.log', new Uint8Array(9))
    stopped.world.disk.put(`${DIR}/00000000000000000000.log.deleted`, new Uint8Array(9))
    stopped.world.disk.put(`${DIR}/leader-epoch-checkpoint.tmp`, new Uint8Array(9))
    const { found, world } = openDirectory(new SimWorld(3, stopped.world.disk))
    world.run(1_000_000)
    expect(found.logs.length).toBe(1)
    expect(world.disk.paths().filter((path) => /delete|tmp/.test(path))).toEqual([])
  })

  it('ignores folders that do not belong to partitions', () => {
    const stopped = killed(10, 10)
    stopped.world.disk.put('/data/meta.properties', Buffer.from('x'))
    stopped.world.disk.put('/data/notes/file', Buffer.from('x'))
    const { found, world } = openDirectory(new SimWorld(3, stopped.world.disk))
    expect([found.logs.length, world.disk.has('/data/notes/file'), world.disk.has('/data/meta.properties')]).toEqual([
      1,
      true,
      true,
    ])
  })
})
