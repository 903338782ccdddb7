import { describe, expect, it } from 'vitest'
import { IndexFile } from '../../src/segment/index-file.ts'
import { OFFSET_ENTRY_BYTES, pushOffsetEntry } from '../../src/segment/index-table.ts'
import type { PartitionLog, TimestampHit } from '../../src/index.ts'
import { complaintsAbout } from '../index-check.ts'
import { batchAt, createLog, type Opened, openDirectory, SMALL } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const T0 = 1_700_000_000_000
const DIR = '/data/topic-0'
const CONFIG = { ...SMALL, segmentBytes: 1 << 24 }

const indexes = ({ world }: Opened): string[] =>
  world.disk
    .paths()
    .filter((path) => path.endsWith('index'))
    .map((path) => path.slice(DIR.length + 1))

/** Creates three single-batch segments at offsets 0, 1 and 2, all with an empty offset index. */
function shortSegments(): { opened: Opened; log: PartitionLog } {
  const opened = openDirectory(new SimWorld(1))
  const { log } = createLog(opened, { ...SMALL, segmentBytes: 500 })
  for (let at = 0; at < 3; at++) log.append([batchAt({ at, bytes: 400, timestamp: T0 + at })], T0)
  return { opened, log }
}

/** Stops the directory, changes its files, and opens it again. */
function reopened({ world, directory }: Opened, change: (remove: (path: string) => void) => void): Opened {
  world.awaitCall<void>((done) => directory.close(done))
  const between = new SimWorld(2, world.disk)
  change((path) => between.awaitCall<void>((done) => between.disk.remove(path, done)))
  return openDirectory(new SimWorld(3, world.disk))
}

/** A log with one segment of `count` batches, whose files are complete but have no marker of a clean shutdown. */
function crashed(count: number, timestamp: (at: number) => number): Opened {
  const opened = openDirectory(new SimWorld(1))
  const { log } = createLog(opened, CONFIG)
  for (let at = 0; at < count; at++) log.append([batchAt({ at, bytes: 400, timestamp: timestamp(at) })], T0)
  opened.world.awaitCall<void>((done) => opened.directory.close(done))
  opened.world.disk.drop('/data/.kafka_cleanshutdown')
  return opened
}

describe('the index files of a segment', () => {
  it('exist from the beginning, even without entries', () => {
    const { opened, log } = shortSegments()
    expect(indexes(opened)).toHaveLength(6)
    expect(complaintsAbout(opened.world.disk, DIR)).toEqual([])
    log.truncateFullyAt(50)
    opened.world.run(2_000_000)
    expect(indexes(opened)).toEqual(['00000000000000000050.index', '00000000000000000050.timeindex'])
  })

  it('are created when a log without them is opened', () => {
    const opened = reopened(shortSegments().opened, (remove) => {
      for (const base of [0, 1, 2]) remove(`${DIR}/${String(base).padStart(20, '0')}.index`)
    })
    opened.found.logs[0]?.configure(SMALL)
    expect(indexes(opened)).toHaveLength(6)
    expect(complaintsAbout(opened.world.disk, DIR)).toEqual([])
  })

  it('are rebuilt for a large segment', () => {
    const first = openDirectory(new SimWorld(1), { tailCacheBytes: 0 })
    const { log } = createLog(first, { ...CONFIG, segmentBytes: 3_000_000 })
    for (let at = 0; at < 70; at++) log.append([batchAt({ at, bytes: 50_000, timestamp: T0 + at })], T0)
    const names = ['00000000000000000000.index', '00000000000000000000.timeindex']
    const before = names.map((name) => Buffer.from(first.world.disk.file(`${DIR}/${name}`).content))
    const opened = reopened(first, (remove) => names.forEach((name) => remove(`${DIR}/${name}`)))
    opened.found.logs[0]?.configure(CONFIG)
    opened.world.run(10_000_000)
    const after = names.map((name) => opened.world.disk.file(`${DIR}/${name}`).content)
    expect(after.map((bytes) => Buffer.from(bytes))).toEqual(before)
    expect(before[0]?.length).toBeGreaterThan(100)
  })

  it('are removed at startup if their log file is missing after a power cut', () => {
    const opened = reopened(shortSegments().opened, () => undefined)
    opened.world.kill()
    opened.world.disk.put(`${DIR}/00000000000000000777.index`, new Uint8Array(16))
    const again = openDirectory(new SimWorld(4, opened.world.disk))
    again.world.run(1_000_000)
    expect(indexes(again)).toHaveLength(6)
  })

  it('are synced at startup after a crash, because the previous process may not have synced them', () => {
    const before = crashed(20, (at) => T0 + at)
    const files = indexes(before).map((name) => before.world.disk.file(`${DIR}/${name}`))
    for (const file of files) file.durable = Buffer.alloc(0)
    openDirectory(new SimWorld(2, before.world.disk))
    expect(files.map(({ durable }) => durable)).toEqual(files.map(({ content }) => Buffer.from(content)))
    expect(files[0]?.content.length).toBeGreaterThan(0)
  })

  it('are rebuilt if a power cut left zeros in them', () => {
    const before = crashed(3, (at) => (at === 0 ? T0 + 100 : T0))
    before.world.disk.put(`${DIR}/00000000000000000000.index`, new Uint8Array(8))
    before.world.disk.put(`${DIR}/00000000000000000000.timeindex`, new Uint8Array(12))
    const { world, found } = openDirectory(new SimWorld(2, before.world.disk))
    const hit = world.awaitCall<TimestampHit | null>((done) => found.logs[0]?.offsetForTimestamp(T0 + 100, done))
    expect(hit?.offset).toBe(0)
  })

  it('give the largest timestamp after a stop that could open only one of them at first', () => {
    let opened = openDirectory(new SimWorld(1))
    createLog(opened, CONFIG)
    for (let incarnation = 0; incarnation < 3; incarnation++) {
      let refusals = incarnation === 2 ? 1 : 0
      opened.world.disk.fault = (_, path) => (path.endsWith('.timeindex') && refusals-- > 0 ? 'EMFILE' : undefined)
      opened = reopened(opened, () => undefined)
      const log = opened.found.logs[0] as PartitionLog
      log.configure(CONFIG)
      for (let at = incarnation * 10; at < incarnation * 10 + 10; at++)
        log.append([batchAt({ at, bytes: 400, timestamp: at === 13 ? T0 + 100 : T0 + at })], T0)
    }
    const hit = opened.world.awaitCall<TimestampHit | null>((done) => opened.found.logs[0]?.maxTimestamp(done))
    expect(hit?.offset).toBe(13)
  })

  it('are not created again by a sync if their segment was removed', () => {
    for (let delay = 0; delay < 9000; delay += 150) {
      const opened = openDirectory(new SimWorld(1), { flushMode: 'pagecache' })
      const { log } = createLog(opened)
      for (let at = 0; at < 40; at++) log.append([batchAt({ at, bytes: 400, timestamp: T0 + at })], T0)
      opened.directory.checkpoint(() => undefined)
      opened.world.run(delay)
      log.truncate(1)
      opened.world.run(2_000_000)
      expect(complaintsAbout(opened.world.disk, DIR)).toEqual([])
    }
  })
})

it('an index file gets a valid size again if the entries of a failed write are truncated', () => {
  const { disk } = new SimWorld(1)
  const index = new IndexFile('/0.index', OFFSET_ENTRY_BYTES, null)
  index.flush(disk)
  pushOffsetEntry(index.tail, 4, 600)
  disk.fault = (operation) => (operation === 'append' ? 'ENOSPC' : undefined)
  expect(() => index.flush(disk)).toThrow('ENOSPC')
  disk.fault = () => undefined
  index.truncateToEntries(0)
  index.flush(disk)
  expect([disk.file('/0.index').size, index.dirty]).toEqual([0, true])
})
