import { overrideLimits } from '@millrace/base'
import { beforeEach, describe, expect, it } from 'vitest'
import { DEFAULT_LOG_CONFIG, type LogConfig, type LogDirectoryOptions, type PartitionLog } from '../../src/index.ts'
import { BatchList } from '../batch-list.ts'
import { batchAt, createLog, offsetsOf, openDirectory, readAll, Reports, TOPIC_ID } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const FILE = '/data/topic-0/00000000000000000000.log'
const [SMALL, LARGE] = [100, 3000]
const SECOND = 1_000_000
/** A wait long enough for syncs and a journal write, but too short for buffered writes and checkpoints. */
const A_MOMENT_US = 100_000

beforeEach(() => {
  const limits = overrideLimits({ largeAppendBytes: 2000, largeAppendCheckpointBytes: 30_000 })
  return () => limits[Symbol.dispose]()
})

/** Creates a log and waits until the journal has dropped its creation entry. */
function settled(options: Partial<LogDirectoryOptions> = {}, config: LogConfig = DEFAULT_LOG_CONFIG) {
  const opened = openDirectory(new SimWorld(1), options)
  const { log, reports } = createLog(opened, config)
  const { world, directory } = opened
  const { journal } = directory as unknown as { journal: { skippedBytes: number } }
  world.run(20 * SECOND)
  /** Appends batches in one turn, waits briefly, and returns whether they bypassed the journal. */
  const append = (...sizes: number[]): boolean => {
    const before = journal.skippedBytes
    for (const bytes of sizes) log.append([batchAt({ at: log.endOffset, bytes })], 0)
    world.run(A_MOMENT_US)
    return journal.skippedBytes > before
  }
  return { ...opened, log, reports, append, journal }
}

function afterPowerCut(before: SimWorld, damage?: () => void): { world: SimWorld; log: PartitionLog } {
  before.kill()
  before.disk.loseUnsynced()
  before.disk.hangs = () => false
  damage?.()
  const world = new SimWorld(2, before.disk)
  return { world, log: openDirectory(world).found.logs[0] as PartitionLog }
}

describe('large appends', () => {
  it('skip the journal, and survive a power cut between small ones', () => {
    const { world, log, append } = settled()
    expect([SMALL, LARGE, SMALL, LARGE, SMALL].map((bytes) => append(bytes))).toEqual([false, true, false, true, false])
    expect(log.durableEnd).toBe(5)
    const after = afterPowerCut(world)
    expect(offsetsOf(readAll(after.world, after.log))).toEqual([0, 1, 2, 3, 4])
  })

  it('may be made up of small appends from the same turn', () => {
    expect(settled().append(...Array.from({ length: 20 }, () => SMALL))).toBe(true)
  })

  it('go to the journal while a sync would have to write mostly small ones', () => {
    const { append } = settled()
    for (let i = 0; i < 5; i++) append(1000)
    expect([append(LARGE), append(LARGE), append(LARGE)]).toEqual([false, true, true])
  })

  it('go to the journal after a truncation, until a checkpoint', () => {
    const { world, log, append } = settled()
    append(LARGE, LARGE)
    log.truncate(1)
    expect([append(LARGE), append(LARGE)]).toEqual([false, false])
    world.run(20 * SECOND)
    expect(append(LARGE)).toBe(true)
  })

  it('trigger an early checkpoint if they come in bulk', () => {
    const { log, append } = settled()
    append(LARGE, LARGE)
    log.truncate(1)
    expect([append(LARGE), append(2 << 20), append(LARGE)]).toEqual([false, false, true])
  })

  it('go to the journal until a new segment has its name on disk', () => {
    const { append } = settled({}, { ...DEFAULT_LOG_CONFIG, segmentBytes: 7000 })
    expect([append(LARGE), append(LARGE), append(LARGE), append(LARGE)]).toEqual([true, true, false, true])
  })

  it('go to the journal while startup would find a dropped segment that is not synced', () => {
    using _ = overrideLimits({ journalGroupEntries: 1 })
    const { world, log, append } = settled({}, { ...DEFAULT_LOG_CONFIG, segmentBytes: 3100 })
    const isCheckpoint = (path: string): boolean => path.includes('log-start')
    world.disk.hangs = (operation, path) => operation === 'write' || (operation === 'sync' && isCheckpoint(path))
    append(SMALL)
    log.append([batchAt({ at: 1, bytes: LARGE })], 0)
    log.advanceLogStart(1)
    world.run(A_MOMENT_US)
    world.disk.resume()
    world.disk.hangs = (operation, path) => operation === 'sync' && isCheckpoint(path)
    world.until(() => log.durableEnd === 2)
    const after = afterPowerCut(world).log
    expect([after.quarantined, after.endOffset]).toEqual([null, 2])
  })

  it('go to the journal while their segment has no room', () => {
    const { world, log, append } = settled()
    world.disk.fault = (operation, path) => (operation === 'append' && path === FILE ? 'ENOSPC' : undefined)
    expect([append(LARGE), log.durableEnd]).toEqual([false, 1])
  })

  it('cause checkpoints, so that startup has little to read', () => {
    const { log, append } = settled()
    for (let i = 0; i < 12; i++) append(LARGE)
    expect(Reflect.get(log, 'recoveryPoint')).toBe(10)
  })

  it('keep the snapshot that startup needs for the producers of deleted records', () => {
    using _ = overrideLimits({ producerSnapshotIntervalBytes: LARGE, largeAppendCheckpointBytes: 1 << 20 })
    const observe = (): BatchList => new BatchList()
    const { world, log, append } = settled({ observe }, { ...DEFAULT_LOG_CONFIG, segmentBytes: 100_000 })
    for (let i = 0; i < 34; i++) append(LARGE)
    log.advanceLogStart(33)
    world.run(20 * SECOND)
    for (let i = 0; i < 20; i++) {
      expect(append(LARGE)).toBe(true)
      log.checkpointHighWatermark(log.endOffset)
    }
    world.kill()
    const [after] = openDirectory(new SimWorld(2, world.disk), { observe }).found.logs
    expect((after!.observer as BatchList).offsets).toEqual([...Array.from({ length: 54 }).keys()])
  })

  it.each<[string, (world: SimWorld) => void]>([
    ['a wrong byte', ({ disk }) => void (disk.file(FILE).content[4000]! ^= 1)],
    ['a shorter file', ({ disk }) => disk.file(FILE).resize(4000)],
    ['a missing file', ({ disk }) => disk.drop(FILE)],
  ])('that were durable are not taken for a torn tail after %s', (_, damage) => {
    const { world, append } = settled()
    append(LARGE, LARGE)
    expect(afterPowerCut(world, () => damage(world)).log.quarantined).toMatch(/synced up to offset 2/)
  })
})

describe('the sync of a large append', () => {
  it('blocks later appends while it hangs, and stalls the directory as quickly as a journal write would', () => {
    const { world, directory, log, append } = settled({ stallTimeoutMs: 9_000 })
    world.disk.hangs = (operation) => operation === 'sync'
    append(LARGE)
    append(SMALL)
    world.run(10 * SECOND)
    expect([log.durableEnd, directory.stalled]).toEqual([0, true])
    world.disk.resume()
    world.run(A_MOMENT_US)
    expect([log.durableEnd, directory.stalled]).toEqual([2, false])
  })

  it('overlaps the previous journal write, but makes nothing durable before its own journal write', () => {
    const { world, log, journal, append } = settled()
    world.disk.hangs = (operation) => operation === 'sync'
    append(LARGE)
    append(LARGE)
    world.disk.resume()
    world.disk.hangs = (operation) => operation === 'write'
    world.run(A_MOMENT_US)
    append(SMALL)
    expect(journal.skippedBytes).toBe(2 * batchAt({ at: 0, bytes: LARGE }).length)
    expect([world.disk.hanging.length, log.durableEnd]).toEqual([1, 0])
    world.disk.resume()
    world.until(() => log.durableEnd === 3)
    const after = afterPowerCut(world)
    expect(offsetsOf(readAll(after.world, after.log))).toEqual([0, 1, 2])
  })

  it('does not wait for reads', () => {
    const { world, directory, log, append } = settled({ stallTimeoutMs: 9_000 })
    world.disk.hangs = (operation) => operation === 'read'
    const file = directory.disk.openBlocking(FILE, 'read')
    for (let i = 0; i < 50; i++) file.read(0, new Uint8Array(1), () => {})
    expect([append(LARGE), append(SMALL), log.durableEnd]).toEqual([true, false, 2])
  })

  it('gets no longer timeout for data that its segment already had at startup', () => {
    const before = settled()
    before.log.append([batchAt({ at: 0, bytes: 8 << 20 })], 0)
    before.world.awaitCall<void>((done) => before.directory.close(done))
    const { world, directory, found } = openDirectory(new SimWorld(2, before.world.disk), { stallTimeoutMs: 9_000 })
    world.disk.hangs = (operation) => operation === 'sync'
    found.logs[0]?.append([batchAt({ at: 1, bytes: LARGE })], 0)
    world.run(10 * SECOND)
    expect(directory.stalled).toBe(true)
  })

  it('never runs together with another sync of its file', () => {
    const { world, log, append, journal } = settled()
    world.disk.hangs = (operation, path) => operation === 'sync' && path === FILE
    append(LARGE)
    world.run(70 * SECOND)
    expect(world.disk.hanging).toHaveLength(1)
    world.disk.resume()
    append(SMALL)
    world.disk.hangs = (operation, path) => operation === 'sync' && path === FILE
    world.run(70 * SECOND)
    expect([append(LARGE), log.durableEnd, world.disk.hanging.length]).toEqual([false, 2, 1])
    // Let the checkpoint's sync finish. The waiting append must then sync its segment, and not fall back to the
    // journal.
    const { skippedBytes } = journal
    world.disk.hangs = () => false
    world.disk.resume()
    world.run(A_MOMENT_US)
    expect([log.durableEnd, journal.skippedBytes > skippedBytes]).toEqual([3, true])
  })

  it('takes the directory offline if it fails', () => {
    const { world, log, reports, append } = settled()
    world.disk.fault = (operation, path) => (operation === 'sync' && path === FILE ? 'EIO' : undefined)
    append(LARGE)
    expect([log.durableEnd, reports.error?.code]).toEqual([0, 'EIO'])
  })

  it('fails concurrent log creations and their waiters if it fails', () => {
    using _ = overrideLimits({ parallelCreations: 1 })
    const { world, directory, append } = settled()
    const errors: (string | undefined)[] = []
    const request = { topic: 'new', topicId: TOPIC_ID, config: DEFAULT_LOG_CONFIG, startOffset: 0 }
    for (const partition of [1, 2])
      directory.create({ ...request, partition, events: new Reports() }, (error) => errors.push(error?.code))
    world.disk.hangs = (operation) => operation === 'sync'
    append(LARGE)
    append(LARGE)
    let syncs = 0
    world.disk.fault = (operation) => (operation === 'sync' && ++syncs === 2 ? 'EIO' : undefined)
    world.disk.resume()
    world.disk.hangs = (operation) => operation === 'write'
    world.run(A_MOMENT_US)
    world.disk.resume()
    world.run(SECOND)
    expect(errors).toEqual(['EIO', 'EIO'])
  })
})
