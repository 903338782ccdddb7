import type { IoErrorCode } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import type { LogDirectoryOptions, PartitionLog } from '../../src/index.ts'
import { DEFAULT_LOG_CONFIG } from '../../src/index.ts'
import { batchAt, createLog, type Opened, offsetsOf, openDirectory, readAll, readLog, Reports } from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'

const FILE = '/data/topic-0/00000000000000000000.log'
/** A wait long enough for a journal write, but too short for buffered appends to reach the segment. */
const A_MOMENT_US = 100_000

function fresh(options: Partial<LogDirectoryOptions> = {}): Opened & ReturnType<typeof createLog> {
  const opened = openDirectory(new SimWorld(1), { delayedBytes: 2000, ...options })
  return { ...opened, ...createLog(opened, DEFAULT_LOG_CONFIG) }
}

function append(log: PartitionLog, count = 1, writeThrough = false): void {
  for (let i = 0; i < count; i++) log.append([batchAt({ at: log.endOffset, bytes: 300 })], 0, writeThrough)
}

function written({ world }: Opened, path = FILE): number {
  return world.disk.file(path).size
}

/** Opens the log in a new process on the same disk. */
function restarted({ world }: Opened, lose: (world: SimWorld) => void): { world: SimWorld; log: PartitionLog } {
  world.kill()
  lose(world)
  const next = new SimWorld(2, world.disk)
  const { found } = openDirectory(next)
  expect(found.damaged).toEqual([])
  const log = found.logs.find(({ topic }) => topic === 'topic') as PartitionLog
  log.configure(DEFAULT_LOG_CONFIG)
  log.attach(new Reports())
  return { world: next, log }
}

function refuse(world: SimWorld, code: IoErrorCode, where = /./): void {
  world.disk.fault = (operation, path) =>
    operation === 'append' && path.endsWith('.log') && where.test(path) ? code : undefined
}

describe('appends in fsync mode', () => {
  it('are durable and can be read before their segment is written', () => {
    const opened = fresh()
    append(opened.log, 3)
    opened.world.run(A_MOMENT_US)
    expect(opened.log.durableEnd).toBe(3)
    expect(offsetsOf(readAll(opened.world, opened.log))).toEqual([0, 1, 2])
    expect(opened.log.inspection.delayed.map(({ length }) => length)).toEqual([opened.log.sizeBytes])
    expect(written(opened)).toBe(0)
  })

  it('are written together once they have enough bytes', () => {
    const opened = fresh()
    append(opened.log, 10)
    expect(written(opened)).toBeGreaterThan(1000)
    expect(written(opened)).toBeLessThan(opened.log.sizeBytes)
    expect(offsetsOf(readAll(opened.world, opened.log))).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
  })

  it('replace what a failed write has left at the end of the segment', () => {
    const opened = fresh()
    append(opened.log, 2)
    opened.world.disk.openBlocking(FILE, 'append').appendBlocking([new Uint8Array(133)])
    opened.world.run(1_100_000)
    expect(written(opened)).toBe(opened.log.sizeBytes)
  })

  it('are written after a second at the latest', () => {
    const opened = fresh()
    append(opened.log)
    opened.world.run(1_100_000)
    expect(written(opened)).toBe(opened.log.sizeBytes)
    expect(opened.log.inspection.delayed).toEqual([])
  })

  it('are written at once, with all earlier ones, if they must survive a crash of the process', () => {
    const opened = fresh()
    append(opened.log, 2)
    append(opened.log, 1, true)
    expect(written(opened)).toBe(opened.log.sizeBytes)
    const { log } = restarted(opened, () => undefined)
    expect(log.endOffset).toBe(3)
  })

  it('are written at once in page-cache mode, which has no journal', () => {
    const opened = fresh({ flushMode: 'pagecache' })
    append(opened.log)
    expect(written(opened)).toBe(opened.log.sizeBytes)
  })

  it('are written before a read that the tail cache cannot serve', () => {
    const opened = fresh({ tailCacheBytes: 8000, delayedBytes: 6000 })
    append(opened.log, 3)
    const other = createOther(opened)
    append(other, 40)
    expect(offsetsOf(readAll(opened.world, opened.log))).toEqual([0, 1, 2])
    expect(readLog(opened.world, opened.log, 1, 1).nextOffset).toBe(2)
  })

  it('are restored from the journal after the process was killed', () => {
    const opened = fresh()
    append(opened.log, 3)
    opened.world.run(A_MOMENT_US)
    const next = restarted(opened, (world) => world.disk.killProcess(new TestRandom(1)))
    expect(offsetsOf(readAll(next.world, next.log))).toEqual([0, 1, 2])
  })

  it('of a quiet log do not make the tail cache grow', () => {
    const opened = fresh({ tailCacheBytes: 64_000, delayedBytes: 100_000 })
    const other = createOther(opened)
    const { tails } = opened.directory as unknown as { tails: { allocatedBytes: number } }
    for (let i = 0; i < 100; i++) {
      append(opened.log)
      for (let many = 0; many < 20; many++) append(other, 1, true)
      opened.world.run(2000)
      expect(tails.allocatedBytes).toBeLessThan(100_000)
    }
    expect(offsetsOf(readAll(opened.world, opened.log))).toHaveLength(100)
  })
})

describe('a segment that cannot be written', () => {
  it('because the disk is full is written later, and the journal keeps its records', () => {
    const opened = fresh({ reserveBytes: 0, journalFileBytes: 8192 })
    const other = createOther(opened)
    append(opened.log, 3)
    refuse(opened.world, 'ENOSPC', /topic-0/)
    // Append enough to reuse every journal file.
    for (let i = 0; i < 100; i++) {
      append(other)
      opened.world.run(1_000_000)
      // The failed write marked the disk as full, so report free space again.
      opened.world.disk.free = 2 ** 40
    }
    expect(opened.reports.error).toBeNull()
    expect(written(opened)).toBe(0)
    opened.world.disk.fault = () => undefined
    const next = restarted(opened, (world) => world.disk.loseUnsynced())
    expect(offsetsOf(readAll(next.world, next.log))).toEqual([0, 1, 2])
  })

  it('because the disk is full can be read as far as it was written', () => {
    const opened = fresh({ reserveBytes: 0, tailCacheBytes: 8000, delayedBytes: 6000 })
    append(opened.log, 3, true)
    append(opened.log, 3)
    refuse(opened.world, 'ENOSPC', /topic-0/)
    append(createOther(opened), 40)
    expect(written(opened)).toBeLessThan(opened.log.sizeBytes)
    expect(readLog(opened.world, opened.log, 1).nextOffset).toBe(3)
    expect(() => readLog(opened.world, opened.log, 4)).toThrow('ENOSPC')
    opened.world.disk.fault = () => undefined
    expect(offsetsOf(readAll(opened.world, opened.log))).toEqual([0, 1, 2, 3, 4, 5])
  })

  it('is written completely once space is free', () => {
    const opened = fresh({ reserveBytes: 0 })
    append(opened.log, 3)
    refuse(opened.world, 'ENOSPC')
    opened.world.run(5_000_000)
    expect(() => append(opened.log, 10)).toThrow('ENOSPC')
    opened.world.disk.fault = () => undefined
    opened.world.run(5_000_000)
    expect(written(opened)).toBe(opened.log.sizeBytes)
    const { endOffset } = opened.log
    append(opened.log)
    expect(readAll(opened.world, opened.log)).toHaveLength(endOffset + 1)
  })

  it('because the disk is full can be truncated below its missing records', () => {
    const opened = fresh({ reserveBytes: 0 })
    append(opened.log, 2, true)
    append(opened.log, 2)
    refuse(opened.world, 'ENOSPC')
    expect(() => opened.log.truncate(3)).toThrow('ENOSPC')
    opened.log.truncate(2)
    expect([opened.log.endOffset, opened.log.sizeBytes]).toEqual([2, written(opened)])
    opened.world.disk.fault = () => undefined
    append(opened.log)
    expect(offsetsOf(readAll(opened.world, opened.log))).toEqual([0, 1, 2])
  })

  it('takes its directory offline after a disk error', () => {
    const opened = fresh()
    append(opened.log)
    refuse(opened.world, 'EIO')
    opened.world.run(2_000_000)
    expect(opened.reports.error?.code).toBe('EIO')
    expect(() => append(opened.log)).toThrow('the log directory is offline')
  })

  it('prevents a clean shutdown, and the journal restores its records', () => {
    const opened = fresh({ reserveBytes: 0 })
    append(opened.log, 2)
    refuse(opened.world, 'ENOSPC')
    expect(() => opened.world.awaitCall<void>((done) => opened.directory.close(done))).toThrow('ENOSPC')
    opened.world.disk.fault = () => undefined
    const next = restarted(opened, () => undefined)
    expect(next.log.endOffset).toBe(2)
  })
})

function createOther({ world, directory }: Opened): PartitionLog {
  const events = new Reports()
  const request = { topic: 'other', topicId: 'AAAAAAAAAAAAAAAAAAAAAQ', partition: 0, startOffset: 0, events }
  return world.awaitCall<PartitionLog>((done) => directory.create({ ...request, config: DEFAULT_LOG_CONFIG }, done))
}
