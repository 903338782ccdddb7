import { IoError, type IoErrorCode, overrideLimits } from '@millrace/base'
import { describe, expect, it, vi } from 'vitest'
import type { LogDirectoryOptions } from '../../src/index.ts'
import type { SegmentedLog } from '../../src/log/partition-log.ts'
import { Segment } from '../../src/segment/segment.ts'
import { batchAt, createLog, openDirectory, SMALL } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const BATCH = batchAt({ at: 0, bytes: 300 }).length
const bases = (segments: Iterable<Segment>): number[] => Array.from(segments, ({ baseOffset }) => baseOffset)

/** A synced log with the segments 0, 3 and 6. The last one has one batch. */
function setUp(options: Partial<LogDirectoryOptions> = {}) {
  const world = new SimWorld(1)
  const { disk } = world
  const log = createLog(openDirectory(world, options), { ...SMALL, segmentBytes: 3 * BATCH }).log as SegmentedLog
  const append = (): void => log.append([batchAt({ at: log.endOffset, bytes: 300, timestamp: log.endOffset })], 0)
  const sync = (): void => world.awaitCall<void>((done) => log.deps.scheduler.drain(done))
  const fail = (suffix: string, code?: IoErrorCode): void => {
    disk.fault = (_, path) => (path.endsWith(suffix) ? code : undefined)
  }
  const files = (): string[] =>
    disk
      .paths()
      .flatMap((path) => /\/0+(\d+\.(?:log.*|.*new.*))$/.exec(path)?.[1] ?? [])
      .sort()
  while (log.endOffset < 7) append()
  sync()
  const [first, second, active] = log.segments as [Segment, Segment, Segment]
  return { world, disk, log, store: log.store, first, second, active, append, sync, fail, files }
}

describe('the active segment', () => {
  it('buffers appends up to the limit, and writes them before the next one', () => {
    const { disk, store, active, append } = setUp({ delayedBytes: BATCH })
    append()
    expect(store).toMatchObject({ sizeBytes: 8 * BATCH, buffered: { from: 7, bytes: BATCH } })
    expect(disk.file(active.path).size).toBe(BATCH)
    store.checkInvariants()
    append()
    expect([store.buffered.bytes, disk.file(active.path).size]).toEqual([0, 3 * BATCH])
    store.checkInvariants()
  })

  it('needs a sync only once buffered appends are written', () => {
    const { store, append } = setUp()
    store.writeBuffered()
    append()
    expect(bases(store.dirty)).toEqual([])
    store.writeBuffered()
    expect(bases(store.dirty)).toEqual([6])
  })

  it('is never dropped, nor rolled or detached with buffered appends', () => {
    const { store, append } = setUp()
    append()
    expect(() => store.dropOldest(3, () => undefined)).toThrow('active segment')
    expect(() => store.roll(store.create(8, 0))).toThrow('is rolled')
    expect(() => store.detachFrom(1)).toThrow('is detached')
  })

  it.each([
    [1, false],
    [0, false],
    [-1, true],
  ])('with a file whose size is off by %i is corrupt: %s', (excess, isCorrupt) => {
    const { world, disk, log, store, active } = setUp()
    disk.file(active.path).resize(BATCH + excess)
    expect(store.activeFile().size).toBe(BATCH + Math.min(excess, 0))
    world.run(1)
    expect(log.quarantined !== null).toBe(isCorrupt)
  })

  it('is sealed by a roll, after which it and the directory need a sync', () => {
    const { store, active, sync } = setUp()
    store.roll(store.create(7, 0))
    expect([active.writable, store.active.writable, active.index.isOutdated]).toEqual([false, true, false])
    expect([bases(store.segments), bases(store.dirty), store.isDirDirty]).toEqual([[0, 3, 6, 7], [6], true])
    sync()
    expect([bases(store.dirty), store.isDirDirty, active.unsynced]).toEqual([[], false, false])
  })

  it('counts its buffered bytes toward the limit of the directory', () => {
    using _ = overrideLimits({ delayedBytes: BATCH })
    const { store, append } = setUp()
    append()
    expect(store.buffered.bytes).toBe(BATCH)
    append()
    expect(store.buffered.bytes).toBe(0)
  })

  it('is writable, and needs no sync, after a clean restart', () => {
    const world = new SimWorld(1)
    const opened = openDirectory(world)
    createLog(opened)
    world.awaitCall<void>((done) => opened.directory.close(done))
    const { store } = openDirectory(world).found.logs[0] as SegmentedLog
    expect([store.active.writable, store.isDirDirty]).toEqual([true, false])
  })

  it('gets a jitter only if the topic has one', () => {
    const { log, store } = setUp()
    expect(store.create(7, 0)['jitter']).toBe(0)
    log.configure({ ...SMALL, segmentJitterMs: 1 })
    expect(Math.ceil(store.create(8, 0)['jitter'])).toBe(1)
  })

  it('continues without a file during a shortage, but not after a disk error', () => {
    const { store, fail, files } = setUp()
    fail('.log', 'EIO')
    expect(() => store.continueAt(7)).toThrow(IoError)
    fail('.log', 'ENOSPC')
    store.continueAt(7)
    expect([store.active.baseOffset, files()]).toEqual([7, ['0.log', '3.log', '6.log']])
  })
})

describe('an index', () => {
  it('is written after the appends that it refers to, and then needs a sync', () => {
    const { store, first, active, append } = setUp()
    append()
    store.flushIndex(first)
    store.completeIndex(active)
    expect([store.buffered.bytes, bases(store.dirty)]).toEqual([BATCH, []])
    store.flushIndex(active)
    expect([store.buffered.bytes, bases(store.dirty), store.isDirDirty]).toEqual([0, [6], false])
  })

  it('is synced by the next round, as is the name of a new one', () => {
    const { store, active, sync } = setUp()
    active.index.finish()
    store.flushIndex(active)
    sync()
    expect(active.index.dirtyFiles).toEqual([])
    store.create(7, 0)
    expect(store.isDirDirty).toBe(true)
    sync()
    expect(store.isDirDirty).toBe(false)
  })

  it('of the active segment is completed if its file has truncated entries', () => {
    const { disk, store, active, append } = setUp()
    append()
    store.flushIndex(active)
    active.index.offsets.truncateToEntries(0)
    store.completeIndex(active)
    expect(disk.file(active.index.offsets.path).size).toBe(0)
  })

  it('is not replaced by an empty one if its entries were never loaded', () => {
    const { disk, log, store } = setUp()
    const found = new Segment({
      dir: log.dir,
      baseOffset: 1,
      size: BATCH,
      indexBytes: null,
      timeIndexBytes: null,
      modifiedMs: 0,
    })
    store.completeIndex(found)
    expect(disk.has(found.index.offsets.path)).toBe(false)
  })

  it('tolerates only I/O errors', () => {
    const { disk, store } = setUp()
    disk.fault = () => {
      throw new RangeError('a bug')
    }
    expect(() => store.flushIndex(Segment.empty('/data', 9, 0))).toThrow(RangeError)
  })

  it('that could not be written at a roll is completed later', () => {
    const { world, store, active, fail } = setUp()
    fail('index', 'ENOSPC')
    store.roll(store.create(7, 0))
    expect(JSON.stringify(world.lines)).toContain('cannot write an index file')
    expect(JSON.stringify(world.lines)).toContain(active.path)
    expect([bases(store.dirty), store.isDirDirty]).toEqual([[6], true])
    expect(active.index.isOutdated).toBe(true)
    fail('index')
    store.completeIndex(active)
    expect(active.index.isOutdated).toBe(false)
  })
})

describe('segments', () => {
  it('are truncated from the last one on, so that a failure leaves no hole', () => {
    const { disk, store, first, fail, files } = setUp()
    first.activate()
    fail('3.log', 'EIO')
    expect(() => store.truncateFiles(first, BATCH)).toThrow(IoError)
    expect([bases(store.segments), files()]).toEqual([
      [0, 3],
      ['0.log', '3.log', '6.log.deleted'],
    ])
    fail('3.log')
    store.truncateFiles(first, BATCH)
    expect([store.sizeBytes, disk.file(first.path).size, store.isDirDirty]).toEqual([BATCH, BATCH, true])
  })

  it('keep their files during a delayed truncation, unless they are provisional', () => {
    const { world, disk, log, store, first, files } = setUp()
    log.truncation.delayTruncation(1, [])
    store.continueAt(7)
    expect(bases(store.detachFrom(1))).toEqual([6, 3])
    store.truncateInMemory(first, BATCH)
    store.continueAt(1)
    store.checkInvariants()
    expect([store.sizeBytes, disk.file(first.path).size]).toEqual([BATCH, 3 * BATCH])
    expect(disk.has(store.active.index.offsets.path)).toBe(false)
    store.continueAt(2)
    store.dropOldest(2, () => undefined)
    world.run(100_000)
    expect(bases(store.dropped)).toEqual([0])
    expect(files()).toEqual(['0.log', expect.stringMatching(/^2\.[a-z.]*3\..*new/), '3.log', '6.log'])
  })

  it('keep their names when they are dropped, and are discarded only once', () => {
    const { world, disk, store, first, files } = setUp()
    const onUnlisted = vi.fn(() => [bases(store.segments), first.removed])
    const dropped = store.dropOldest(2, onUnlisted)
    expect(onUnlisted).toHaveReturnedWith([[6], false])
    expect([store.sizeBytes, bases(store.dropped), first.removed]).toEqual([BATCH, [0, 3], true])
    store.discardDropped([first])
    expect(store.isDirDirty).toBe(true)
    expect(files()).toEqual(['0.log.deleted', '3.log', '6.log'])
    disk.put(first.path, new Uint8Array(1))
    store.discardDropped(dropped)
    world.run(2_000_000)
    expect([bases(store.dropped), files()]).toEqual([[], ['0.log', '6.log']])
  })

  it.each(['fsync', 'pagecache'] as const)(
    'leave a hole only if they are unsynced and have no journal: %s',
    (flushMode) => {
      const { store, second } = setUp({ flushMode })
      store.markDirty(second)
      store.dropOldest(1, () => undefined)
      expect(store.hasHole).toBe(false)
      store.dropOldest(1, () => undefined)
      expect([store.hasHole, bases(store.dirty)]).toEqual([flushMode === 'pagecache', []])
      store.discardDropped([second])
      expect(store.hasHole).toBe(false)
    },
  )

  it('give up their names before a compacted one replaces them', () => {
    const { log, store, first, second, files } = setUp()
    const fresh = Segment.empty(log.dir, 0, 0)
    fresh.trackBatch(batchAt({ at: 0, bytes: 300 }), 0, BATCH, 4096)
    let atRename: string[] = []
    store.replace([first, second], fresh, () => (atRename = files()))
    expect(atRename).toEqual(['0.log.deleted', '3.log.deleted', '6.log'])
    expect([bases(store.segments), store.sizeBytes]).toEqual([[0, 6], 2 * BATCH])
  })

  it('are closed when they are discarded or detached, and with their log', () => {
    const { world, log, store, first } = setUp()
    world.awaitCall<void>((done) => log.deps.indexes.load(first, SMALL.indexIntervalBytes, done))
    store.discard(store.create(7, 0))
    store.detachFrom(2)
    store.close()
    expect([log.deps.files.count, first.removed, first.index.offsets.loaded]).toEqual([0, true, null])
  })

  it.each<[Partial<Segment>, string]>([
    [{ size: 1 }, 'size of the log'],
    [{ baseOffset: 3 }, 'out of order'],
    [{ removed: true }, 'removed segment'],
    [{ dirty: true }, 'would not be synced'],
    [{ bufferedBytes: 1 }, 'miscounted'],
    [{ hasDelayedTruncation: true }, 'skipped a segment'],
  ])('fail the check if one has %o', (change, message) => {
    const { store, first } = setUp()
    Object.assign(first, change)
    expect(() => store.checkInvariants()).toThrow(message)
  })
})
