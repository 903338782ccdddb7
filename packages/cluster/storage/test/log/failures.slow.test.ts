import type { IoErrorCode } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import type { LogSlice, PartitionLog } from '../../src/index.ts'
import { batchAt, createLog, offsetsOf, openDirectory, readAll, Reports, SMALL, TOPIC_ID } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

function fresh(seed = 1): ReturnType<typeof openDirectory> & ReturnType<typeof createLog> {
  const opened = openDirectory(new SimWorld(seed), { tailCacheBytes: 0 })
  return { ...opened, ...createLog(opened) }
}

/**
 * The file that records the log sizes at a clean shutdown. Older releases did not write it. If it is missing, damage
 * goes unnoticed at startup and is found only when the damaged file is used.
 */
const SIZES = '/data/log-size-checkpoint'

/** Makes one kind of operation fail on matching paths, until the returned function is called. */
function failing(world: SimWorld, operation: string, code: IoErrorCode, path = /./): () => void {
  world.disk.fault = (called, where) => (called === operation && path.test(where) ? code : undefined)
  return () => {
    world.disk.fault = () => undefined
  }
}

const filler = (log: PartitionLog, count: number): void => {
  for (let i = 0; i < count; i++) log.append([batchAt({ at: log.endOffset, records: 2, bytes: 300 })], 0)
}

describe('an append that the disk refuses', () => {
  it.each<[string, IoErrorCode]>([
    ['because it is full', 'ENOSPC'],
    ['with an error', 'EIO'],
  ])('%s throws and leaves the log as it was', (_, code) => {
    const { world, log } = fresh()
    filler(log, 3)
    const heal = failing(world, 'append', code, /log$/)
    expect(() => log.append([batchAt({ at: 6 })], 0)).toThrow(code)
    expect([log.endOffset, log.sizeBytes]).toEqual([6, world.disk.file('/data/topic-0/00000000000000000000.log').size])
    heal()
    world.disk.free = 2 ** 40
    world.run(3_000_000)
    log.append([batchAt({ at: 6 })], 0)
    expect(offsetsOf(readAll(world, log))).toEqual([0, 2, 4, 6])
  })

  it('leaves the log unchanged, even if it fails at any step of a segment roll', () => {
    for (let step = 1; step <= 7; step++) {
      const { world, log } = fresh(step)
      filler(log, 8)
      const size = log.sizeBytes
      const offsets = offsetsOf(readAll(world, log))
      const files = world.disk.paths().filter((path) => path.endsWith('.log'))
      const batches = Array.from({ length: 30 }, (_, i) =>
        batchAt({ at: log.endOffset + i * 2, records: 2, bytes: 300, epoch: 1 }),
      )
      let calls = 0
      world.disk.fault = (operation, path) =>
        (operation === 'open' || operation === 'append') && path.endsWith('.log') && ++calls === step
          ? 'EIO'
          : undefined
      expect(() => log.append(batches, 0)).toThrow('EIO')
      expect([log.endOffset, log.sizeBytes, log.lastEpoch]).toEqual([16, size, 0])
      world.disk.fault = () => undefined
      expect(offsetsOf(readAll(world, log))).toEqual(offsets)
      expect(world.disk.paths().filter((path) => path.endsWith('.log'))).toEqual(files)
      log.append(batches, 0)
      expect(offsetsOf(readAll(world, log))).toEqual([...offsets, ...offsetsOf(batches)])
      world.run(1_000_000)
      expect(log.durableEnd).toBe(76)
    }
  })

  it('takes the directory offline if a part of it cannot be undone', () => {
    const { world, log, reports } = fresh()
    filler(log, 8)
    let calls = 0
    world.disk.fault = (operation, path) => {
      if (operation === 'truncate' && path.endsWith('0000.log')) return 'EIO'
      return operation === 'append' && path.endsWith('.log') && ++calls === 2 ? 'EIO' : undefined
    }
    const batches = Array.from({ length: 30 }, (_, i) => batchAt({ at: 16 + i * 2, records: 2, bytes: 300 }))
    expect(() => log.append(batches, 0)).toThrow('EIO')
    expect(reports.error?.code).toBe('EIO')
    world.disk.fault = () => undefined
    expect(() => log.append([batchAt({ at: 16 })], 0)).toThrow('the log directory is offline')
  })
})

describe('a disk that fills up', () => {
  it('refuses appends while less than the reserve is free, and accepts them later', () => {
    const { world, directory, log } = fresh()
    world.disk.free = (1 << 20) - 1
    world.run(6_000_000)
    expect(directory.full).toBe(true)
    expect(() => log.append([batchAt({ at: 0 })], 0)).toThrow('ENOSPC')
    world.disk.free = (1 << 20) + 1
    world.run(3_000_000)
    expect(directory.full).toBe(true)
    world.disk.free = 2 << 20
    world.run(3_000_000)
    expect([directory.full, directory.usableBytes]).toEqual([false, 2 << 20])
    log.append([batchAt({ at: 0 })], 0)
    expect(log.endOffset).toBe(1)
  })

  it('is noticed between two checks if enough was written', () => {
    const { world, directory, log } = fresh()
    world.run(10_000)
    world.disk.free = (1 << 20) + 500
    world.run(6_000_000)
    filler(log, 3)
    world.disk.free = 100
    world.run(2000)
    expect(directory.full).toBe(true)
  })

  it('still accepts checkpoints and truncations', () => {
    const { world, directory, log } = fresh()
    filler(log, 10)
    world.disk.free = 0
    world.run(6_000_000)
    expect(directory.full).toBe(true)
    log.truncate(10)
    world.awaitCall<void>((done) => directory.checkpoint(done))
    expect(log.endOffset).toBe(10)
  })
})

describe('a lack of file handles or memory', () => {
  it.each<IoErrorCode>(['EMFILE', 'ENOMEM', 'EAGAIN'])('(%s) delays everything, and ends by itself', (code) => {
    const { world, directory, log, reports } = fresh()
    filler(log, 40)
    world.run(70_000_000)
    filler(log, 20)
    const heal = failing(world, 'open', code)
    // Make changes that must create segments or reopen files, and so run into the failing `open`.
    log.truncate(61)
    expect(() => filler(log, 40)).toThrow(code)
    log.applyRetention(30, 0)
    log.truncateFullyAt(200)
    world.run(70_000_000)
    expect(reports.error).toBeNull()
    heal()
    world.run(2_000_000)
    filler(log, 40)
    world.run(2_000_000)
    expect([reports.error, reports.durableEnd]).toEqual([null, 280])
    world.run(70_000_000)
    const events = world.lines.map(({ event }) => event).filter((event) => event.startsWith('writes to /data'))
    expect(events).toEqual([expect.stringContaining('because the system is out of'), 'writes to /data succeed again'])
    world.awaitCall<void>((done) => directory.close(done))
    const { found } = openDirectory(new SimWorld(2, world.disk))
    expect([found.clean, found.damaged, found.logs[0]?.endOffset]).toEqual([true, [], 280])
  })

  it('is not treated as temporary when it fails a sync', () => {
    const { world, log, reports } = fresh()
    filler(log, 40)
    failing(world, 'sync', 'ENOMEM', /log$/)
    world.run(70_000_000)
    expect(reports.error?.code).toBe('ENOMEM')
  })
})

describe('a write of the journal, or a sync, that fails', () => {
  it('takes the directory offline, reports it to every log, and is not tried again', () => {
    const { world, directory, log, reports } = fresh()
    const other = new Reports()
    const second = world.awaitCall<PartitionLog>((done) =>
      directory.create(
        { topic: 'topic', topicId: TOPIC_ID, partition: 1, config: SMALL, startOffset: 0, events: other },
        done,
      ),
    )
    const heal = failing(world, 'write', 'EIO')
    log.append([batchAt({ at: 0 })], 0)
    world.run(100_000)
    expect([reports.error?.code, other.error?.code]).toEqual(['EIO', 'EIO'])
    expect(reports.durableEnd).toBe(-1)
    heal()
    const calls = [world.disk.syncs, world.disk.writes]
    expect(() => second.append([batchAt({ at: 0 })], 0)).toThrow('the log directory is offline')
    expect(() => log.append([batchAt({ at: 1 })], 0)).toThrow('the log directory is offline')
    expect(() => world.awaitCall<void>((done) => directory.checkpoint(done))).toThrow('EIO')
    expect(() => world.awaitCall<void>((done) => directory.close(done))).toThrow('EIO')
    world.run(100_000)
    expect([world.disk.syncs, world.disk.writes]).toEqual(calls)
    expect(world.disk.has('/data/.kafka_cleanshutdown')).toBe(false)
  })

  it.each([
    ['sync', /topic-0.*log$/],
    ['syncDir', /topic-0$/],
  ])('takes the directory offline for a rolled segment or its folder (%s)', (operation, path) => {
    const { world, log, reports } = fresh()
    failing(world, operation, 'EIO', path)
    filler(log, 30)
    world.run(1_000_000)
    expect(reports.error?.code).toBe('EIO')
  })

  it('takes the directory offline for a segment when a checkpoint is due', () => {
    const { world, log, reports } = fresh()
    failing(world, 'sync', 'EIO', /topic-0.*log$/)
    filler(log, 1)
    world.run(4_000_000)
    expect([reports.error, reports.durableEnd]).toEqual([null, 2])
    world.run(7_000_000)
    expect(reports.error?.code).toBe('EIO')
  })

  it('takes the directory offline for a checkpoint, unless the disk is merely full', () => {
    const { world, directory, reports } = fresh()
    let heal = failing(world, 'append', 'ENOSPC', /checkpoint/)
    expect(() => world.awaitCall<void>((done) => directory.checkpoint(done))).toThrow('ENOSPC')
    expect(reports.error).toBeNull()
    heal()
    heal = failing(world, 'sync', 'EIO', /checkpoint/)
    expect(() => world.awaitCall<void>((done) => directory.checkpoint(done))).toThrow('EIO')
    heal()
    expect(reports.error?.code).toBe('EIO')
  })
})

describe('a read that fails', () => {
  it('once is repeated, and does not affect the log', () => {
    const { world, log, reports } = fresh()
    filler(log, 5)
    const codes = ['EIO' as const]
    world.disk.fault = (operation) => (operation === 'read' ? codes.pop() : undefined)
    expect(readAll(world, log).length).toBe(5)
    expect([codes, reports.error, log.quarantined]).toEqual([[], null, null])
  })

  it('because of too many open files does not affect the log', () => {
    const { world, log } = fresh()
    filler(log, 40)
    const heal = failing(world, 'open', 'EMFILE')
    expect(() => world.awaitCall<LogSlice>((done) => log.read(0, 100, 100, done))).toThrow('EMFILE')
    heal()
    expect(readAll(world, log).length).toBe(40)
  })

  it('because the log is damaged quarantines it and reports that', () => {
    const { world, log, reports } = fresh()
    filler(log, 5)
    world.disk.file('/data/topic-0/00000000000000000000.log').content.fill(0xff, 8, 12)
    expect(() => world.awaitCall<LogSlice>((done) => log.read(0, 100, 100, done))).toThrow('quarantined')
    expect(log.quarantined).toContain('at byte 0')
    expect(reports.rot).toBe(log.quarantined)
    expect(() => log.append([batchAt({ at: 10 })], 0)).toThrow('quarantined')
  })

  it('with a check of the CRC finds a changed bit of a record, and quarantines the log', () => {
    const { world, log } = fresh()
    filler(log, 5)
    const { content } = world.disk.file('/data/topic-0/00000000000000000000.log')
    const second = batchAt({ at: 0, records: 2, bytes: 300 }).length
    content[second + 100]! ^= 0x04
    const readForCopy = (from: number): LogSlice =>
      world.awaitCall<LogSlice>((done) => log.readForCopy(from, 1 << 20, 100, done))
    expect(readForCopy(0).nextOffset).toBe(2)
    expect(() => readForCopy(2)).toThrow('quarantined')
    expect(log.quarantined).toContain('does not match its CRC')
  })

  it.each([
    ['a later offset', 7, 14, 'instead of 6'],
    ['an earlier offset', 7, 2, 'instead of 6'],
    ['another epoch', 15, 4, 'a batch has leader epoch 4 instead of 0'],
  ])('because a batch has %s returns the batches before it, and then quarantines the log', (_, at, value, problem) => {
    const { world, log } = fresh()
    filler(log, 8)
    const { content } = world.disk.file('/data/topic-0/00000000000000000000.log')
    content[3 * batchAt({ at: 0, records: 2, bytes: 300 }).length + at] = value
    const read = (from: number): LogSlice => world.awaitCall<LogSlice>((done) => log.read(from, 1 << 20, 100, done))
    expect(read(0).nextOffset).toBe(6)
    expect(() => read(6)).toThrow('quarantined')
    expect(log.quarantined).toContain(problem)
  })

  it('because the log contradicts even a rebuilt index quarantines the log', () => {
    const { world, directory, log } = fresh()
    filler(log, 40)
    world.awaitCall<void>((done) => directory.close(done))
    const { content } = world.disk.file('/data/topic-0/00000000000000000000.log')
    content.fill(0, 300, 1100)
    const { world: later, found } = openDirectory(new SimWorld(2, world.disk), { tailCacheBytes: 0 })
    const opened = found.logs[0] as PartitionLog
    expect(() => later.awaitCall<LogSlice>((done) => opened.read(4, 100, 100, done))).toThrow('EIO')
    expect(opened.quarantined).toContain('00000000000000000000.log')
  })

  it.each([
    ['lost, the second', 1],
    ['lost, the third', 2],
  ])('because a file in the middle of the log is %s one, quarantines the log and skips nothing', (_, lost) => {
    const { world, directory, log } = fresh()
    filler(log, 60)
    world.awaitCall<void>((done) => directory.close(done))
    const segments = world.disk.paths().filter((path) => /^\/data\/topic-0\/\d+\.log$/.test(path))
    expect(segments.length).toBeGreaterThan(3)
    const gone = segments.toSorted()[lost] as string
    world.disk.drop(gone)
    world.disk.drop(SIZES)
    const { world: later, found } = openDirectory(new SimWorld(2, world.disk), { tailCacheBytes: 0 })
    const opened = found.logs[0] as PartitionLog
    const hole = Number(/(\d+)\.log$/.exec(gone)?.[1])
    const first = later.awaitCall<LogSlice>((done) => opened.read(0, 1 << 20, 1_000, done))
    expect(first.nextOffset).toBeLessThanOrEqual(hole)
    expect(() => later.awaitCall<LogSlice>((done) => opened.read(hole, 1 << 20, 1_000, done))).toThrow('quarantined')
    expect(opened.quarantined).toContain(`the segment ends before offset ${hole}`)
  })

  it.each<[string, (content: Uint8Array) => Uint8Array]>([
    ['a byte less', (content) => content.subarray(0, content.length - 1)],
    ['a batch less', (content) => content.subarray(0, (content.length / 5) * 4)],
    ['a batch of another length', flip],
  ])('or an append that finds %s than the clean shutdown left, quarantines only that log', (_, damage) => {
    const { world, directory, log } = fresh()
    const request = {
      topic: 'topic',
      topicId: TOPIC_ID,
      partition: 1,
      config: SMALL,
      startOffset: 0,
      events: new Reports(),
    }
    const other = world.awaitCall<PartitionLog>((done) => directory.create(request, done))
    for (const each of [log, other]) filler(each, 5)
    world.awaitCall<void>((done) => directory.close(done))
    const path = '/data/topic-0/00000000000000000000.log'
    world.disk.put(path, damage(Uint8Array.from(world.disk.file(path).content)))
    world.disk.drop(SIZES)
    const { found } = openDirectory(new SimWorld(2, world.disk))
    const [bad, good] = found.logs.toSorted((a, b) => a.partition - b.partition)
    const reports = new Reports()
    bad!.attach(reports)
    expect(() => bad!.append([batchAt({ at: 10 })], 0)).toThrow('EIO')
    expect([bad!.quarantined !== null, reports.rot !== null, reports.error]).toEqual([true, true, null])
    good!.append([batchAt({ at: 10 })], 0)
    expect(good!.endOffset).toBe(11)
  })

  it('below the log start or of a closed log gives an error', () => {
    const { world, directory, log } = fresh()
    filler(log, 30)
    log.advanceLogStart(20)
    expect(() => world.awaitCall<LogSlice>((done) => log.read(19, 100, 100, done))).toThrow('ENOENT')
    expect(log.read(20, 100, 20, () => undefined)).toEqual({ parts: [], bytes: 0, nextOffset: 20 })
    world.awaitCall<void>((done) => directory.close(done))
    expect(() => world.awaitCall<LogSlice>((done) => log.read(20, 100, 100, done))).toThrow('ECLOSED')
  })
})

describe('a batch that does not continue the log', () => {
  it('fails an assertion', () => {
    const { log } = fresh()
    log.append([batchAt({ at: 0, records: 3, epoch: 2 })], 0)
    expect(() => log.append([batchAt({ at: 2, epoch: 2 })], 0)).toThrow(
      'cannot append a batch at offset 2: the log ends at offset 3',
    )
    expect(() => log.append([batchAt({ at: 3, epoch: 1 })], 0)).toThrow(
      'cannot append a batch of leader epoch 1 after one of leader epoch 2',
    )
    expect(() => log.append([batchAt({ at: 3, epoch: 2 }), batchAt({ at: 3, epoch: 2 })], 0)).toThrow(
      'the log ends at offset 4',
    )
    expect(log.endOffset).toBe(3)
  })
})

/** Changes the length of the last batch. */
function flip(content: Uint8Array): Uint8Array {
  const flipped = Uint8Array.from(content)
  const last = (content.length / 5) * 4
  flipped[last + 11] = (flipped.at(last + 11) ?? 0) ^ 8
  return flipped
}

describe('a directory that fails', () => {
  it('while old segments are being deleted loses no part of their log', () => {
    for (let seed = 1; seed <= 30; seed++) {
      const { world, log, reports } = fresh(seed)
      filler(log, 40)
      world.run(70_000_000)
      log.checkpointHighWatermark(80)
      const heal = failing(world, 'open', 'EIO', /log-start-offset-checkpoint/)
      // Keep the journal busy with this append, so that the failure can come before the new log start is journaled.
      filler(log, 1)
      world.run(0)
      log.advanceLogStart(50)
      world.run(1_000_000)
      expect(reports.error?.code).toBe('EIO')
      heal()
      world.kill()
      const { found } = openDirectory(new SimWorld(100, world.disk))
      expect([found.damaged, found.logs[0]?.endOffset]).toEqual([[], 82])
    }
  })

  it('releases the operations that are waiting for its disk', () => {
    let calls = 0
    const opened = openDirectory(new SimWorld(1), { caughtUp: () => calls++ })
    const { log } = createLog(opened, { ...SMALL, segmentBytes: 2 ** 30 })
    failing(opened.world, 'write', 'EIO')
    for (let i = 0; i < 40; i++) log.append([batchAt({ at: i, bytes: 2 ** 20 })], 0)
    expect([opened.directory.overloaded, calls]).toEqual([true, 0])
    opened.world.run(1_000_000)
    expect([opened.directory.overloaded, calls]).toEqual([false, 1])
  })

  it('during a clean shutdown aborts the shutdown', () => {
    const { world, directory, log } = fresh()
    filler(log, 40)
    world.run(10_000)
    log.checkpointHighWatermark(80)
    failing(world, 'open', 'EIO', /log-start-offset-checkpoint/)
    log.advanceLogStart(50)
    expect(() => world.awaitCall<void>((done) => directory.close(done))).toThrow('EIO')
  })
})

describe('after a clean shutdown', () => {
  const shortened = (content: Uint8Array): Uint8Array => content.slice(0, -100)

  it.each<[string, number, ((content: Uint8Array) => Uint8Array) | null]>([
    ['the end of the last segment', -1, shortened],
    ['the end of a segment in the middle', 1, shortened],
    ['the last segment', -1, null],
    ['a segment in the middle', 1, null],
  ])('startup detects that a log has lost %s', (_what, at, change) => {
    const { world, directory, log } = fresh()
    filler(log, 60)
    world.awaitCall<void>((done) => directory.close(done))
    const segments = world.disk.paths().filter((path) => /^\/data\/topic-0\/\d+\.log$/.test(path))
    const path = segments.toSorted().at(at) as string
    if (change === null) world.disk.drop(path)
    else world.disk.put(path, change(world.disk.file(path).content))
    const { found } = openDirectory(new SimWorld(2, world.disk))
    expect(found.damaged.map(({ reason }) => reason)).toEqual([expect.stringContaining('is intact only up to offset')])
  })

  it('startup removes the file of log sizes, so that no later startup uses it', () => {
    const { world, directory, log } = fresh()
    filler(log, 5)
    world.awaitCall<void>((done) => directory.close(done))
    expect(world.disk.paths()).toContain(SIZES)
    openDirectory(new SimWorld(2, world.disk))
    expect(world.disk.paths()).not.toContain(SIZES)
  })
})
