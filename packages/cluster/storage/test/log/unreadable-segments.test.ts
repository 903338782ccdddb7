import { describe, expect, it } from 'vitest'
import type { LogSlice, PartitionLog } from '../../src/index.ts'
import { batchAt, createLog, offsetsOf, openDirectory, readAll, readLog, Reports, SMALL } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const FILE = '/data/topic-0/00000000000000000000.log'
const T0 = 1_700_000_000_000

/** A log of several segments, none of them in memory. */
function reopened() {
  const before = openDirectory(new SimWorld(1))
  const written = createLog(before).log
  for (let at = 0; at < 100; at++) written.append([batchAt({ at, timestamp: T0 + at })], T0)
  written.checkpointHighWatermark(100)
  before.world.awaitCall<void>((done) => before.directory.close(done))
  const opened = openDirectory(new SimWorld(2, before.world.disk))
  const log = opened.found.logs[0] as PartitionLog
  const reports = new Reports()
  log.configure(SMALL)
  log.attach(reports)
  return { ...opened, log, reports }
}

type Reopened = ReturnType<typeof reopened>

const FAULTS: Record<string, (world: SimWorld) => void> = {
  'has a bad sector': ({ disk }) =>
    (disk.fault = (call, path) => (call === 'read' && path === FILE ? 'EIO' : undefined)),
  'was shortened': ({ disk }) => disk.file(FILE).resize(200),
  'was removed': ({ disk }) => disk.drop(FILE),
}

const READERS: Record<string, (one: Reopened) => unknown> = {
  'a fetch': ({ log }) => log.read(10, 1000, 100, () => {}),
  replication: ({ log }) => log.readForCopy(10, 1000, 100, () => {}),
  'a search by time': ({ log }) => log.offsetForTimestamp(T0 + 10, () => {}),
  retention: ({ log }) => log.applyRetention(100, 2 * T0),
  compaction: ({ log, directory }) => {
    log.configure({ ...SMALL, cleanupPolicy: ['compact'] })
    directory.compact({ bytesPerSecond: Number.POSITIVE_INFINITY, keyMapBytes: 1 << 16 })
  },
}

describe.each(Object.entries(FAULTS))('a segment that %s', (_, spoil) => {
  it.each(Object.entries(READERS))('is found by %s, and quarantines the log', (__, read) => {
    const one = reopened()
    spoil(one.world)
    read(one)
    one.world.run(1_000_000)
    expect(one.reports).toMatchObject({ rot: expect.stringContaining(FILE), error: null })
  })

  it('fails only its own reads if its owner repairs damage, and is reported', () => {
    const { world, log, reports } = reopened()
    let isReported = false
    log.attach(Object.assign(reports, { damaged: () => (isReported = true) }))
    spoil(world)
    for (const from of [10, 11])
      expect(() => world.awaitCall<LogSlice>((done) => log.read(from, 1000, 100, done))).toThrow('EIO')
    log.append([batchAt({ at: 100 })], T0)
    expect(offsetsOf(readAll(world, log, 1500, 50))).toHaveLength(51)
    expect([log.quarantined, reports.error]).toEqual([null, null])
    expect(isReported).toBe(true)
  })
})

it.each([
  ['at once', true],
  ['later', false],
])('an append that is written %s finds that the last segment was shortened', (_, writeThrough) => {
  const opened = openDirectory(new SimWorld(1))
  const { log, reports } = createLog(opened)
  log.append([batchAt({ at: 0 })], T0, true)
  opened.world.disk.file(FILE).resize(70)
  log.append([batchAt({ at: 1 })], T0, writeThrough)
  opened.world.run(60_000_000)
  expect(reports).toMatchObject({ rot: expect.stringContaining('shorter than expected, from byte 70'), error: null })
})

it('the last copy serves the batches before the part that cannot be read', () => {
  const { world, log, reports } = reopened()
  log.attach(Object.assign(reports, { damaged: () => {} }))
  world.disk.file(FILE).resize(5 * batchAt({ at: 0 }).length + 7)
  expect([0, 1, 2, 3, 4].map((from) => readLog(world, log, from).nextOffset)).toEqual([1, 2, 3, 4, 5])
  expect(() => readLog(world, log, 5)).toThrow('shorter than expected')
})

it('the last copy is quarantined if the first append after a start cannot read the last segment', () => {
  const { world, log, reports } = reopened()
  log.attach(Object.assign(reports, { damaged: () => {} }))
  world.disk.fault = (call, path) => (call === 'read' && path.endsWith('.log') ? 'EIO' : undefined)
  expect(() => log.append([batchAt({ at: 100 })], T0)).toThrow('EIO')
  expect(reports).toMatchObject({ rot: expect.stringContaining('cannot be read'), error: null })
})

describe('damage in an old segment does not end retention', () => {
  const garble = ({ disk }: SimWorld): void => void disk.file(FILE).content.fill(0, 200)

  it('because the log is quarantined if another replica is in sync', () => {
    const { world, log } = reopened()
    garble(world)
    log.applyRetention(100, 2 * T0)
    expect(log.quarantined).toContain(FILE)
  })

  it.each(Object.entries({ ...FAULTS, 'has invalid headers': garble }))(
    'because the last copy deletes a segment that %s once its last write has expired',
    (_, spoil) => {
      const { world, log, reports } = reopened()
      let isReported = false
      log.attach(Object.assign(reports, { damaged: () => (isReported = true) }))
      spoil(world)
      expect(log.applyRetention(100, world.clock.wallMs())).toBe(0)
      expect(log.applyRetention(100, 2 * T0)).toBe(100)
      world.run(1_000_000)
      expect([log.quarantined, reports.error]).toEqual([null, null])
      expect(isReported).toBe(true)
    },
  )
})
