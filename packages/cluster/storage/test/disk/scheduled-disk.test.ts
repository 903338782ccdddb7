import { overrideLimits } from '@millrace/base'
import { beforeEach, describe, expect, it, vi } from 'vitest'
import { DEFAULT_LOG_CONFIG, type LogDirectoryOptions, type PartitionLog } from '../../src/index.ts'
import type { LogDeps } from '../../src/log/log-deps.ts'
import type { SegmentedLog } from '../../src/log/partition-log.ts'
import { batchAt, openDirectory, Reports, TOPIC_ID } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const SECOND = 1_000_000
const WINDOW = 16_384

beforeEach(() => {
  const limits = overrideLimits({ ioWindowBytes: WINDOW, largeAppendBytes: 2000, delayedBytesPerLog: 1 })
  return () => limits[Symbol.dispose]()
})

/**
 * Opens a directory and waits until the journal has dropped its logs' creation entries. Reads of `/cold` take 50 ms.
 */
function settled(options: Partial<LogDirectoryOptions> = {}, logCount = 2) {
  const world = new SimWorld(1)
  const content = Uint8Array.from({ length: 3 * WINDOW }, (_, at) => at % 251)
  for (const path of ['/cold', '/cached']) world.disk.put(path, content)
  const open = world.disk.openBlocking.bind(world.disk)
  world.disk.openBlocking = (path, how) => {
    const file = open(path, how)
    const read = file.read.bind(file)
    if (path === '/cold') file.read = (...args) => void world.timers.after(50_000, () => read(...args))
    return file
  }
  const { directory } = openDirectory(world, { stallTimeoutMs: 2000, ...options })
  const events = new Reports()
  const request = { topic: 't', topicId: TOPIC_ID, config: DEFAULT_LOG_CONFIG, startOffset: 0, events }
  const logs = Array.from({ length: logCount }, (_, partition) =>
    world.awaitCall<PartitionLog>((done) => directory.create({ ...request, partition }, done)),
  )
  world.run(20 * SECOND)
  /** Returns how long the append took to become durable. */
  const commitUs = (log: PartitionLog, bytes = 100): number => {
    const { nowUs } = world
    append(log, bytes)
    world.until(() => log.durableEnd === log.endOffset)
    return world.nowUs - nowUs
  }
  const { disks } = directory as unknown as LogDeps
  return { world, directory, disks, content, events, logs, bulk: logs[0]!, small: logs[1]!, commitUs }
}

function append(log: PartitionLog, bytes: number): void {
  log.append([batchAt({ at: log.endOffset, bytes })], 0)
}

describe('reads', () => {
  it('are split into pieces, and stop at the end of the file', () => {
    const { world, directory, content } = settled()
    const { reads } = world.disk
    const into = new Uint8Array(4 * WINDOW)
    const count = world.awaitCall<number>((done) => directory.disk.openBlocking('/cold', 'read').read(7, into, done))
    expect([Buffer.compare(into.subarray(0, count), content.subarray(7)), world.disk.reads - reads]).toEqual([0, 6])
  })

  it('delay neither new journal files nor cached reads, and do not stall the disk by waiting', () => {
    const availabilityChanged = vi.fn()
    const { world, directory, small, commitUs } = settled({ journalFileBytes: 32_768, availabilityChanged })
    const [cold, cached] = ['/cold', '/cached'].map((path) => directory.disk.openBlocking(path, 'read'))
    const readCached = (at: number): number => world.awaitCall((done) => cached!.read(at, new Uint8Array(1), done))
    readCached(0)
    const consume = (): void => cold!.read(0, new Uint8Array(WINDOW), consume)
    for (let consumers = 0; consumers < 100; consumers++) consume()
    for (let at = 1; at < 100; at++, world.run(50_000)) {
      const { nowUs } = world
      commitUs(small)
      readCached(at)
      expect(world.nowUs - nowUs).toBeLessThan(5000)
    }
    expect(world.disk.paths().filter((path) => /journal-\d/.test(path))).toHaveLength(2)
    expect(availabilityChanged).not.toHaveBeenCalled()
  })

  it('of a compaction wait until its output is being synced', () => {
    const { world, disks } = settled()
    const [input, output] = [
      disks.compaction.openBlocking('/cached', 'read'),
      disks.compaction.openBlocking('/out', 'create'),
    ]
    const copy = (): void =>
      input.read(0, new Uint8Array(1024), () => {
        output.appendBlocking([new Uint8Array(1024)])
        if (output.size < 10 * WINDOW) copy()
      })
    world.disk.hangs = (operation) => operation === 'sync'
    copy()
    world.run(SECOND)
    expect(output.size).toBeLessThan(2 * WINDOW)
    world.disk.resume()
    world.run(SECOND)
    expect(output.size).toBe(10 * WINDOW)
  })
})

describe('a failed writeback', () => {
  it('of a segment takes the directory offline at once', () => {
    const { world, small, events, commitUs } = settled()
    world.disk.fault = (operation) => (operation === 'sync' ? 'ENOSPC' : undefined)
    while (small.sizeBytes <= WINDOW / 2) commitUs(small, 1500)
    world.run(10_000)
    expect(events.error?.code).toBe('ENOSPC')
  })

  it('of a compacted file fails its last sync, although the disk works again', () => {
    const { world, disks } = settled()
    const file = disks.compaction.openBlocking('/out', 'create')
    world.disk.fault = (operation) => (operation === 'sync' ? 'EIO' : undefined)
    file.appendBlocking([new Uint8Array(WINDOW)])
    world.run(10_000)
    world.disk.fault = () => undefined
    expect(() => world.awaitCall<void>((done) => file.sync(done))).toThrow(/EIO/)
  })
})

describe('a small append', () => {
  it('does not wait for the sync of another log, whose writer gets the backpressure', () => {
    const caughtUp = vi.fn()
    const { world, bulk, small, commitUs } = settled({ caughtUp })
    world.disk.hangs = (operation) => operation === 'sync'
    for (let at = 0; at < 100 && bulk.admit(4000, 4000) > 0; at++, world.run(1000)) append(bulk, 4000)
    expect(bulk.sizeBytes).toBeLessThan(2 * WINDOW)
    expect([small.admit(100, 100), commitUs(small) < 1000, bulk.durableEnd]).toEqual([100, true, 0])
    expect(caughtUp).not.toHaveBeenCalled()
    world.disk.resume()
    world.run(10_000)
    expect(caughtUp).toHaveBeenCalled()
    expect([bulk.admit(4000, 4000), bulk.durableEnd]).toEqual([4000, bulk.endOffset])
  })

  it('is admitted to the next group although another log has filled the backlog', () => {
    using _ = overrideLimits({ largeAppendBytes: Infinity, journalBacklogBytes: 100_000 })
    const { directory, bulk, small, commitUs } = settled()
    while (!directory.overloaded) append(bulk, 1000)
    expect([bulk.admit(1000, 1000), small.admit(100, 100)]).toEqual([0, 100])
    const writes = directory.journalWrites!
    commitUs(small)
    expect([directory.journalWrites! - writes, directory.overloaded]).toEqual([1, true])
  })
})

it('a checkpoint spreads its syncs until the next journal file is half full', () => {
  const { world, logs, small, commitUs } = settled({ journalFileBytes: 40 * 4096 }, 20)
  for (const log of logs) append(log, 10)
  const syncedAt: number[] = []
  world.disk.fault = (operation, path) => {
    if (operation === 'sync' && path.endsWith('.log')) syncedAt.push(small.endOffset)
    return undefined
  }
  for (let groups = 0; groups < 50; groups++, world.run(10_000)) commitUs(small, 10)
  expect(new Set(syncedAt.slice(0, 20)).size).toBeGreaterThan(15)
  expect(syncedAt[19]! - syncedAt[0]!).toBeLessThanOrEqual(20)
})

it('large appends and checkpoints do not wait for the slow removal of deleted partitions', () => {
  const { world, directory, logs, bulk, commitUs } = settled({ stallTimeoutMs: 9000 }, 12)
  const remove = world.disk.remove.bind(world.disk)
  let removals = 0
  world.disk.remove = (path, done) => {
    if (!path.endsWith('-delete')) return remove(path, done)
    removals++
    world.timers.after(30 * SECOND, () => remove(path, done))
  }
  for (const log of logs.slice(1)) directory.delete(log)
  world.until(() => removals > 3)
  for (let round = 0; round < 10; round++) {
    ;(directory as unknown as LogDeps).journal?.checkpoint(() => undefined)
    expect(commitUs(bulk, 4000)).toBeLessThan(SECOND / 2)
    world.run(SECOND / 2)
  }
  expect((bulk as SegmentedLog).recoveryPoint).toBeGreaterThan(0)
})
