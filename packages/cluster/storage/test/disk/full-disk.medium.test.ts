import { describe, expect, it } from 'vitest'
import type { LogConfig, LogDirectoryOptions, OpenedLogs, PartitionLog } from '../../src/index.ts'
import {
  batchAt,
  createLog,
  directoryOf,
  offsetsOf,
  type Opened,
  openDirectory,
  readAll,
  SMALL,
} from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const T0 = 1_700_000_000_000
const RESERVED = '/data/reserved-space'
const KEEPS_LITTLE: LogConfig = { ...SMALL, retentionBytes: 4096, fileDeleteDelayMs: 60_000 }

type Incarnation = Opened & { readonly log: PartitionLog }

/** A log of 100 records in several segments, and a directory that has reserved its space. */
function begin(options: Partial<LogDirectoryOptions> = {}): Incarnation {
  const opened = openDirectory(new SimWorld(1), options)
  const { log } = createLog(opened, KEEPS_LITTLE)
  for (let i = 0; i < 100; i++) log.append([batchAt({ at: i, bytes: 320 })], T0)
  opened.world.run(6_000_000)
  expect(opened.world.disk.file(RESERVED).size).toBe(1 << 18)
  return { ...opened, log }
}

/** Fills the disk completely. Writes succeed only after the reserved space is released. */
function fill({ disk }: SimWorld): void {
  disk.free = 0
  disk.fault = (operation) => (/append|write/.test(operation) && disk.has(RESERVED) ? 'ENOSPC' : undefined)
}

function freeSpace({ disk }: SimWorld): void {
  disk.free = 2 ** 40
  disk.fault = () => undefined
}

const files = ({ disk }: SimWorld, pattern: RegExp): string[] => disk.paths().filter((path) => pattern.test(path))
const events = ({ lines }: SimWorld, level: string): string[] =>
  lines.filter((line) => line.level === level).map(({ event }) => event)

describe.each([['fsync'], ['pagecache']] as const)('a disk that is full to the last byte (%s)', (flushMode) => {
  it('keeps the segments of a tiered log that are not uploaded, even if its limits are lowered', () => {
    const { world, log, directory } = begin({ flushMode })
    fill(world)
    world.run(6_000_000)
    expect(directory.full).toBe(true)
    log.configure({ ...KEEPS_LITTLE, local: { retentionMs: 0, retentionBytes: 0, rollMs: 0, minRollMs: 0 } })
    const uploaded = log.inspection.segments[2]?.baseOffset as number
    expect(log.applyRetention(100, T0 + 1)).toBe(0)
    expect(log.applyRetention(100, T0 + 1, { deletableEnd: uploaded + 1 })).toBe(uploaded)
  })

  it('deletes old segments by retention at once, and accepts records again', () => {
    const { world, log, directory } = begin({ flushMode })
    const before = files(world, /\.log$/).length
    fill(world)
    expect(() => log.append([batchAt({ at: 100, bytes: 5000 })], T0)).toThrow('ENOSPC')
    expect(directory.full).toBe(true)
    log.applyRetention(100, T0)
    world.run(5_000_000)
    expect(files(world, /\.log$/).length).toBeLessThan(before / 2)
    expect(files(world, /deleted$/)).toEqual([])
    expect(offsetsOf(readAll(world, log)).at(-1)).toBe(99)
    freeSpace(world)
    world.run(2_000_000)
    expect([directory.full, world.disk.has(RESERVED)]).toEqual([false, true])
    log.append([batchAt({ at: 100 })], T0)
  })

  it('is logged once when it begins and once when it ends', () => {
    const { world, log } = begin({ flushMode })
    fill(world)
    for (let i = 0; i < 5; i++) {
      expect(() => log.append([batchAt({ at: 100, bytes: 5000 })], T0)).toThrow('ENOSPC')
      world.run(1_000_000)
    }
    expect(events(world, 'error')).toEqual([
      'the disk is full in /data: new records are rejected until 2 MiB are free; free disk space or reduce retention',
    ])
    freeSpace(world)
    world.run(2_000_000)
    expect(events(world, 'info')).toContain('enough space is free again in /data: new records are accepted')
  })

  it('allows a clean shutdown and a start', () => {
    const { world, directory } = begin({ flushMode })
    fill(world)
    world.run(6_000_000)
    world.awaitCall<void>((done) => directory.close(done))
    const next = openDirectory(new SimWorld(2, world.disk), { flushMode })
    expect([next.found.clean, next.found.logs[0]?.endOffset]).toEqual([true, 100])
  })
})

describe('a full disk whose logs have all records in their last segment', () => {
  const LARGE: LogConfig = { ...SMALL, segmentBytes: 1 << 20, fileDeleteDelayMs: 60_000 }
  const sizes = ({ disk }: SimWorld): number[] =>
    files({ disk } as SimWorld, /\.log/).map((path) => disk.file(path).size)

  function fullWithOneSegment(config: Partial<LogConfig> = {}): Incarnation {
    const opened = openDirectory(new SimWorld(1))
    const { log } = createLog(opened, { ...LARGE, ...config })
    for (let i = 0; i < 100; i++) log.append([batchAt({ at: i, bytes: 320 })], T0)
    opened.world.run(6_000_000)
    opened.world.disk.free = 2 ** 19
    opened.world.run(6_000_000)
    expect(opened.directory.full).toBe(true)
    return { ...opened, log }
  }

  it('gains free space when retention.bytes is lowered, and only then', () => {
    const { world, log } = fullWithOneSegment({ retentionBytes: 8_000 })
    expect(log.applyRetention(100, T0)).toBe(0)
    log.configure({ ...LARGE, retentionBytes: 4_000 })
    // A follower deletes nothing on its own, because it keeps whatever its leader keeps.
    expect(log.applyRetention(100, T0, { isLeader: false })).toBe(0)
    expect(log.applyRetention(99, T0)).toBe(0)
    expect(log.applyRetention(100, T0)).toBe(100)
    expect(events(world, 'info').at(-1)).toContain(
      'by retention.bytes, which was lowered to free space on the full disk',
    )
    world.run(5_000_000)
    expect(sizes(world)).toEqual([0])
    freeSpace(world)
    world.run(2_000_000)
    log.append([batchAt({ at: 100 })], T0)
    expect(offsetsOf(readAll(world, log))).toEqual([100])
  })

  it('keeps its records when it is opened again, because nothing was lowered', () => {
    const { world } = fullWithOneSegment({ retentionBytes: 4_000 })
    world.kill()
    const next = new SimWorld(2, world.disk)
    const { directory, found } = openDirectory(next)
    next.run(6_000_000)
    const log = found.logs[0] as PartitionLog
    expect([directory.full, log.endOffset]).toEqual([true, 100])
    log.configure({ ...LARGE, retentionBytes: 4_000 })
    expect(log.applyRetention(100, T0)).toBe(0)
    log.configure({ ...LARGE, retentionBytes: 3_000 })
    expect(log.applyRetention(100, T0)).toBe(100)
  })

  it('keeps a log that is only slightly above its limit', () => {
    const { log } = fullWithOneSegment()
    log.configure({ ...LARGE, retentionBytes: Math.ceil(log.sizeBytes / 2) })
    expect(log.applyRetention(100, T0)).toBe(0)
  })

  it('gains free space when all records are deleted', () => {
    const { world, log } = fullWithOneSegment()
    log.advanceLogStart(100)
    log.applyRetention(100, T0)
    world.run(5_000_000)
    expect(sizes(world)).toEqual([0])
  })
})

describe('startup on a full disk', () => {
  const full = (): SimWorld => {
    const { world } = begin()
    world.kill()
    const next = new SimWorld(2, world.disk)
    next.disk.free = 0
    next.disk.fault = (operation) => (/append|write/.test(operation) ? 'ENOSPC' : undefined)
    return next
  }

  it('waits for free space, and loses nothing', () => {
    const world = full()
    let found: OpenedLogs | null = null
    directoryOf(world).open((error, opened) => {
      expect(error).toBeNull()
      found = opened
    })
    world.run(10_000_000)
    expect(found).toBeNull()
    freeSpace(world)
    world.run(3_000_000)
    expect(found).toMatchObject({ damaged: [], logs: [{ endOffset: 100, quarantined: null }] })
  })

  it('fails when it is stopped', () => {
    const world = full()
    const directory = directoryOf(world)
    world.timers.after(5_000_000, () => directory.stopWaiting())
    expect(() => world.awaitCall<OpenedLogs>((done) => directory.open(done))).toThrow('ENOSPC')
  })
})

it('a log that cannot be created leaves no folder behind, and can be created later', () => {
  const opened = openDirectory(new SimWorld(1))
  const { world } = opened
  world.disk.fault = (_operation, path) => (path.includes('partition.metadata') ? 'ENOSPC' : undefined)
  expect(() => createLog(opened, SMALL)).toThrow('ENOSPC')
  expect(files(world, /topic/)).toEqual([])
  freeSpace(world)
  const { log } = createLog(opened, SMALL)
  expect([log.endOffset, files(world, /partition\.metadata$/)]).toEqual([0, [expect.any(String)]])
})

it('a directory stays full while writes fail, even if the disk reports free space', () => {
  const { world, log, directory } = begin()
  world.disk.fault = (operation) => (/append|write/.test(operation) ? 'ENOSPC' : undefined)
  expect(() => log.append([batchAt({ at: 100, bytes: 5000 })], T0)).toThrow('ENOSPC')
  world.run(20_000_000)
  expect(directory.full).toBe(true)
  freeSpace(world)
  world.run(2_000_000)
  expect(directory.full).toBe(false)
})

it('retention keeps records above the high watermark while the disk refuses writes', () => {
  const { world, log } = begin()
  for (let i = 100; i < 110; i++) log.append([batchAt({ at: i, bytes: 320 })], T0)
  world.disk.fault = (operation) => (/append|write/.test(operation) ? 'ENOSPC' : undefined)
  expect(log.applyRetention(10, T0)).toBeLessThanOrEqual(10)
})

it('a truncation is applied to the files once the disk has space for the renames', () => {
  const { world, log } = begin()
  world.run(60_000_000)
  world.disk.fault = (operation, path) => (operation === 'rename' && path.endsWith('.log') ? 'ENOSPC' : undefined)
  log.truncate(17)
  world.run(3_000_000)
  expect(files(world, /\.new$/)).toHaveLength(1)
  freeSpace(world)
  world.run(3_000_000)
  expect(files(world, /\.new$/)).toEqual([])
  expect(log.endOffset).toBe(17)
})
