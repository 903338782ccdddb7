import { overrideLimits } from '@millrace/base'
import { beforeEach, describe, expect, it, vi } from 'vitest'
import type { LogConfig, OpenedLogs, PartitionLog, TimestampHit } from '../../src/index.ts'
import { segmentFileName, snapshotFileName } from '../../src/disk/file-names.ts'
import { SegmentIndex } from '../../src/segment/segment-index.ts'
import { BatchList } from '../batch-list.ts'
import { batchAt, createLog, directoryOf, type Opened, openDirectory, Reports, SMALL } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const FIRST = 2 ** 33
const T0 = 1_700_000_000_000
const SEGMENTS = 200
const END = FIRST + SEGMENTS
const CONFIG: LogConfig = { ...SMALL, retentionMs: 1000 }

/** Opens the files of a stopped node whose log has one batch per segment. */
function aged(count = SEGMENTS): Opened & { log: PartitionLog } {
  const first = openDirectory(new SimWorld(1))
  const { disk } = first.world
  createLog(first, CONFIG, FIRST)
  first.world.awaitCall<void>((done) => first.directory.close(done))
  for (let at = 0; at < count; at++) {
    const time = Buffer.alloc(12)
    time.writeBigInt64BE(BigInt(T0 + at))
    disk.put(`/data/topic-0/${segmentFileName(FIRST + at, 'log')}`, batchAt({ at: FIRST + at, timestamp: T0 + at }))
    disk.put(`/data/topic-0/${segmentFileName(FIRST + at, 'index')}`, new Uint8Array(0))
    disk.put(`/data/topic-0/${segmentFileName(FIRST + at, 'timeindex')}`, time)
    disk.put(`/data/topic-0/${snapshotFileName({ endOffset: FIRST + at, since: null })}`, new BatchList().snapshot())
  }
  disk.put('/data/topic-0/leader-epoch-checkpoint', Buffer.from(`0\n1\n0 ${FIRST}\n`))
  disk.put('/data/log-size-checkpoint', Buffer.from('0\n0\n'))
  for (const name of ['recovery-point', 'replication'])
    disk.put(`/data/${name}-offset-checkpoint`, Buffer.from(`0\n1\ntopic 0 ${FIRST + count}\n`))
  const opened = openDirectory(new SimWorld(2, disk), { observe: () => new BatchList() })
  const log = opened.found.logs[0] as PartitionLog
  log.attach(new Reports())
  log.configure(CONFIG)
  return { ...opened, log }
}

/**
 * Runs `act`, then ten seconds of simulated time. Returns the highest number of disk calls made in a single callback.
 */
function maxCallsPerTurn(world: SimWorld, act: () => void): number {
  let calls = 0
  let max = 0
  const count = (): undefined => void (max = Math.max(max, ++calls))
  const remove = world.disk.remove.bind(world.disk)
  world.disk.fault = count
  world.disk.remove = (path, done) => count() ?? remove(path, done)
  act()
  for (const endUs = world.nowUs + 10_000_000; world.nowUs < endUs; world.step()) calls = 0
  return max
}

const filesOf = (world: SimWorld): string[] => world.disk.paths().filter((path) => /\d{20}\./.test(path))

it('a search by time passes thousands of segments, and reads their indexes only once', () => {
  const { world, log } = aged(4000)
  expect(world.awaitCall<TimestampHit | null>((done) => log.maxTimestamp(done))?.offset).toBe(FIRST + 3999)
  let calls = 0
  world.disk.fault = () => void calls++
  expect(world.awaitCall<TimestampHit | null>((done) => log.offsetForTimestamp(T0 + 3998, done))?.offset).toBe(
    FIRST + 3998,
  )
  expect(calls).toBeLessThan(100)
})

it('new settings look for missing indexes in steps, and create them', () => {
  const { world, directory } = aged(600)
  world.awaitCall<void>((done) => directory.close(done))
  const path = `/data/topic-0/${segmentFileName(FIRST + 598, 'index')}`
  world.disk.drop(path)
  const opened = openDirectory(new SimWorld(3, world.disk))
  using _ = overrideLimits({ backgroundSteps: 8 })
  opened.world.run(1_000_000)
  using looks = vi.spyOn(SegmentIndex.prototype, 'needsRebuild', 'get')
  opened.found.logs[0]?.configure(CONFIG)
  expect(looks.mock.calls.length).toBeLessThan(20)
  opened.world.run(1_000_000)
  expect(filesOf(opened.world)).toContain(path)
})

describe('a log with many segments', () => {
  beforeEach(() => {
    const limits = overrideLimits({
      backgroundSteps: 8,
      removedSegments: 4,
      mergedSegments: 4,
      removedDirectoryFiles: 8,
      producerSnapshotRemovals: 4,
    })
    return () => limits[Symbol.dispose]()
  })

  function retain({ log }: { log: PartitionLog }): void {
    log.applyRetention(END, T0 + 60_000, { again: () => retain({ log }) })
  }

  it.each<[string, (one: ReturnType<typeof aged>) => void, number]>([
    ['a search', ({ log }) => log.maxTimestamp(() => undefined), SEGMENTS],
    ['retention', retain, 1],
    ['DeleteRecords', ({ log }) => log.advanceLogStart(END - 2), 2],
    ['a truncation', ({ log }) => log.truncate(FIRST + 1), 2],
    ['a restart', ({ log }) => log.truncateFullyAt(END + 5), 1],
    ['its deletion', ({ directory, log }) => directory.delete(log), 0],
  ])('touches few files in each callback of %s', (_, act, left) => {
    const one = aged()
    expect(maxCallsPerTurn(one.world, () => act(one))).toBeLessThan(SEGMENTS / 2)
    expect(filesOf(one.world).filter((path) => path.endsWith('.log'))).toHaveLength(left)
    expect(filesOf(one.world).length).toBeLessThanOrEqual(4 * left)
  })

  it('without a journal persists a lowered log start before it reports records as durable after a restart', () => {
    using _ = overrideLimits({ removedSegments: 1 })
    const opened = openDirectory(new SimWorld(1), { flushMode: 'pagecache', backgroundFlushMs: 100 })
    const { world, directory } = opened
    const { log, reports } = createLog(opened, { ...SMALL, segmentBytes: 1 }, 1000)
    for (let at = 1000; at < 1040; at++) log.append([batchAt({ at })], T0)
    world.run(2_000_000)
    world.awaitCall<void>((done) => directory.checkpoint(done))
    // Slow down renames, so that a sync finishes before all files are renamed.
    world.disk.fault = (operation) => void (operation === 'rename' && (world.nowUs += 10_000))
    log.truncateFullyAt(5)
    world.until(() => !log.truncating)
    log.append([batchAt({ at: 5, epoch: 1 })], T0)
    world.until(() => reports.durableEnd === 6)
    world.kill()
    const [found] = openDirectory(new SimWorld(2, world.disk), { flushMode: 'pagecache' }).found.logs
    expect([found?.logStart, found?.endOffset, found?.highWatermark]).toEqual([5, 6, 5])
  })

  it('is not read again after a clean stop in the middle of a long deletion', () => {
    const { world, directory, log } = aged()
    log.advanceLogStart(END - 2)
    world.awaitCall<void>((done) => directory.close(done))
    world.kill()
    const later = new SimWorld(3, world.disk)
    const read: string[] = []
    later.disk.fault = (operation, path) => void (operation === 'read' && path.endsWith('.log') && read.push(path))
    const [found] = later.awaitCall<OpenedLogs>((done) => directoryOf(later).open(done)).logs
    later.run(1_000_000)
    expect([found?.logStart, found?.endOffset, read]).toEqual([END - 2, END, []])
    expect(filesOf(later).filter((path) => path.includes('.log'))).toHaveLength(2)
  })
})
