import type { Uuid } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import type { CreateLog, PartitionLog } from '../../src/index.ts'
import { batchAt, createLog, openDirectory, readAll, Reports, SMALL, TOPIC_ID } from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'

/** Removes files without a delay, so that tests can check that a deleted log leaves none. */
const NO_DELETE_DELAY = { ...SMALL, fileDeleteDelayMs: 0 }

const request = (partition: number, more: Partial<CreateLog> = {}): CreateLog => ({
  topic: 'topic',
  topicId: TOPIC_ID,
  partition,
  config: SMALL,
  startOffset: 0,
  events: new Reports(),
  ...more,
})

function withLogs(count: number, seed = 1) {
  const opened = openDirectory(new SimWorld(seed))
  const logs = Array.from({ length: count }, (_, i) =>
    opened.world.awaitCall<PartitionLog>((done) => opened.directory.create(request(i), done)),
  )
  return { ...opened, logs }
}

describe('a log directory', () => {
  it('creates logs that survive a power cut', () => {
    const { world, logs } = withLogs(3)
    expect(
      logs.map(({ logStart, endOffset, durableEnd, lastEpoch }) => [logStart, endOffset, durableEnd, lastEpoch]),
    ).toEqual(Array.from({ length: 3 }, () => [0, 0, 0, -1]))
    world.kill()
    world.disk.crash(new TestRandom(5))
    const { found } = openDirectory(new SimWorld(2, world.disk))
    expect(
      found.logs.map(({ partition, topicId }) => [partition, topicId]).sort(([a], [b]) => Number(a) - Number(b)),
    ).toEqual([
      [0, TOPIC_ID],
      [1, TOPIC_ID],
      [2, TOPIC_ID],
    ])
    expect(found.damaged).toEqual([])
  })

  it('creates many logs in parallel, and refuses one that exists', () => {
    const { world, directory } = withLogs(0)
    const made: (number | string)[] = []
    for (let i = 0; i < 100; i++)
      directory.create(request(i % 90), (error, log) => void made.push(error === null ? log.partition : error.code))
    world.until(() => made.length === 100)
    expect(made.filter((result) => result === 'EEXIST').length).toBe(10)
    expect(new Set(made.filter((result) => typeof result === 'number')).size).toBe(90)
  })

  it('can create a log again after a creation failed', () => {
    const { world, directory } = withLogs(0)
    for (const operation of ['mkdir', 'open', 'append', 'sync', 'rename', 'syncDir']) {
      world.disk.fault = (called, path) => (called === operation && path.startsWith('/data') ? 'ENOSPC' : undefined)
      expect(() => world.awaitCall<PartitionLog>((done) => directory.create(request(0), done))).toThrow('ENOSPC')
    }
    world.disk.fault = () => undefined
    const log = world.awaitCall<PartitionLog>((done) => directory.create(request(0), done))
    log.append([batchAt({ at: 0 })], 0)
    expect(readAll(world, log).length).toBe(1)
  })

  it('creates a log with a given start offset', () => {
    const { world, directory } = withLogs(0)
    const log = world.awaitCall<PartitionLog>((done) => directory.create(request(0, { startOffset: 5000 }), done))
    expect([log.logStart, log.endOffset, log.highWatermark]).toEqual([5000, 5000, 5000])
    log.append([batchAt({ at: 5000, epoch: 3 })], 0)
    world.awaitCall<void>((done) => directory.close(done))
    const [found] = openDirectory(new SimWorld(2, world.disk)).found.logs
    expect([found?.logStart, found?.endOffset, found?.lastEpoch]).toEqual([5000, 5001, 3])
  })

  it("frees a deleted log's name at once, and removes its files after the delay, even across a restart", () => {
    const { world, directory, logs } = withLogs(1)
    const config = { ...SMALL, fileDeleteDelayMs: 60_000 }
    logs[0]!.configure(config)
    logs[0]!.append([batchAt({ at: 0 })], 0)
    directory.delete(logs[0]!)
    expect(() => logs[0]!.append([batchAt({ at: 1 })], 0)).toThrow('closed')
    const again = world.awaitCall<PartitionLog>((done) =>
      directory.create(request(0, { topicId: 'MkU3OEVBNTcwNTJENDM2Qg', config }), done),
    )
    expect(again.endOffset).toBe(0)
    const deleted = (): string[] =>
      world.disk.paths().filter((path) => /^\/data\/topic-0\.[0-9a-f]{32}-delete$/.test(path))
    expect(deleted().length).toBe(1)
    world.run(59_000_000)
    expect(deleted().length).toBe(1)
    world.run(2_000_000)
    expect(deleted().length).toBe(0)
    directory.delete(again)
    world.run(1_000_000)
    world.kill()
    const reopened = openDirectory(new SimWorld(2, world.disk))
    expect(reopened.found.logs).toEqual([])
    reopened.world.run(1_000_000)
    expect(world.disk.paths().filter((path) => path.includes('topic'))).toEqual([])
  })

  it('deletes a log during its sync without going offline', () => {
    for (let seed = 1; seed < 20; seed++) {
      const { world, directory, logs } = withLogs(2, seed)
      const events = new Reports()
      logs[1]!.attach(events)
      for (const log of logs) for (let i = 0; i < 20; i++) log.append([batchAt({ at: i, bytes: 500 })], 0)
      world.run(seed * 40)
      logs[0]!.configure({ ...SMALL, fileDeleteDelayMs: 1 })
      directory.delete(logs[0]!)
      world.run(1_000_000)
      expect([events.error, events.durableEnd]).toEqual([null, 20])
    }
  })

  it.each(['fsync', 'pagecache'] as const)(
    'does not compare a new log with the checkpoints of a deleted one (%s)',
    (flushMode) => {
      let opened = openDirectory(new SimWorld(1), { flushMode })
      const make = (topicId: Uuid): PartitionLog =>
        opened.world.awaitCall<PartitionLog>((done) =>
          opened.directory.create(request(0, { topicId, config: NO_DELETE_DELAY }), done),
        )
      const dieAndOpen = (seed: number): PartitionLog | undefined => {
        opened.world.kill()
        opened = openDirectory(new SimWorld(seed, opened.world.disk), { flushMode })
        return opened.found.logs[0]
      }
      const old = make(TOPIC_ID)
      for (let at = 0; at < 60; at++) old.append([batchAt({ at })], 0)
      opened.world.run(200_000_000)
      old.checkpointHighWatermark(60)
      old.advanceLogStart(50)
      opened.world.awaitCall<void>((done) => opened.directory.checkpoint(done))
      opened.directory.delete(old)
      make('AAAAAAAAAAAAAAAAAAAAAQ').append([batchAt({ at: 0, records: 3 })], 0, true)
      let log = dieAndOpen(2)
      expect([log?.quarantined, log?.logStart, log?.endOffset]).toEqual([null, 0, 3])
      // The new log must also be intact if the earlier log was deleted by a previous process.
      opened.world.awaitCall<void>((done) => opened.directory.checkpoint(done))
      log?.configure(NO_DELETE_DELAY)
      opened.directory.delete(log!)
      expect(dieAndOpen(3)).toBeUndefined()
      make('AAAAAAAAAAAAAAAAAAAAAg').append([batchAt({ at: 0 })], 0, true)
      log = dieAndOpen(4)
      expect([log?.quarantined, log?.endOffset]).toEqual([null, 1])
    },
  )

  it('moves a log to stray', () => {
    const { world, directory, logs } = withLogs(1)
    logs[0]!.append([batchAt({ at: 0 })], 0)
    world.run(100_000)
    world.awaitCall<void>((done) => directory.moveAside(logs[0]!, done))
    expect(world.disk.paths().filter((path) => path.endsWith('.log'))).toEqual([
      expect.stringMatching(/^\/data\/stray\/topic-0\./),
    ])
    world.run(100_000)
    expect(openDirectory(new SimWorld(2, world.disk)).found.logs).toEqual([])
  })

  it('replaces a log by an empty one with the same topic id and events', () => {
    const { world, directory, logs } = withLogs(1)
    const reports = new Reports()
    logs[0]!.attach(reports)
    logs[0]!.append([batchAt({ at: 0 })], 0)
    const fresh = world.awaitCall<PartitionLog>((done) => directory.replace(logs[0]!, 77, done))
    expect([fresh.logStart, fresh.endOffset, fresh.topicId]).toEqual([77, 77, TOPIC_ID])
    fresh.append([batchAt({ at: 77 })], 0)
    world.until(() => reports.durableEnd === 78)
  })

  it('restarts a log at another offset; after a power cut either the old or the new log is there', () => {
    const outcomes = Array.from({ length: 60 }, (_, i) => restartAndCrash(i + 1))
    // All durable records must survive. Recovery must find either the new log at offset 1,000 or a part of the old log.
    expect(outcomes.filter(({ promised, ends }) => promised && ends !== '1000..1001')).toEqual([])
    expect(outcomes.filter(({ ends }) => !/^(1000\.\.100[01]|[1-5]?[0-9]\.\.([1-5]?[0-9]|60))$/.test(ends))).toEqual([])
    expect(outcomes.filter(({ promised, damaged }) => promised && damaged)).toEqual([])
    expect(new Set(outcomes.map(({ ends }) => ends.startsWith('1000'))).size).toBe(2)
  })

  it('removes the clean shutdown marker at startup', () => {
    const { world, directory, logs } = withLogs(2)
    for (let i = 0; i < 30; i++) logs[0]!.append([batchAt({ at: i, bytes: 500 })], 0)
    world.awaitCall<void>((done) => directory.close(done))
    expect(world.disk.has('/data/.kafka_cleanshutdown')).toBe(true)
    world.disk.crash(new TestRandom(1))
    const first = openDirectory(new SimWorld(2, world.disk))
    expect([first.found.clean, first.found.logs.length]).toEqual([true, 2])
    expect(world.disk.has('/data/.kafka_cleanshutdown')).toBe(false)
    first.world.kill()
    world.disk.crash(new TestRandom(2))
    const second = openDirectory(new SimWorld(3, world.disk))
    expect([
      second.found.clean,
      second.found.damaged,
      second.found.logs.map(({ endOffset }) => endOffset).sort((a, b) => a - b),
    ]).toEqual([false, [], [0, 30]])
  })

  it('refuses appends while it is closed', () => {
    const { world, directory, logs } = withLogs(1)
    let closed = false
    directory.close(() => (closed = true))
    world.until(() => closed)
    expect(() => logs[0]!.append([batchAt({ at: 0 })], 0)).toThrow('closed')
    expect(() => logs[0]!.truncate(0)).toThrow('closed')
  })

  it('reports the free space and the size of the disk', () => {
    const { world, directory, logs } = withLogs(1)
    world.run(1000)
    logs[0]!.append([batchAt({ at: 0 })], 0)
    expect(directory.totalBytes).toBe(2 ** 40)
    expect(directory.usableBytes).toBe(2 ** 40 - logs[0]!.sizeBytes)
  })

  it('closes a single log after a sync', () => {
    const { world, logs } = withLogs(2)
    const reports = new Reports()
    logs[0]!.attach(reports)
    logs[0]!.append([batchAt({ at: 0 })], 0)
    world.awaitCall<void>((done) => logs[0]!.close(done))
    world.awaitCall<void>((done) => logs[0]!.close(done))
    expect(logs[0]!.durableEnd).toBe(1)
    expect(() => logs[0]!.append([batchAt({ at: 1 })], 0)).toThrow('closed')
    logs[1]!.append([batchAt({ at: 0 })], 0)
    world.run(100_000)
    expect(logs[1]!.durableEnd).toBe(1)
  })
})

/** Empties a log of 60 records, continues it at offset 1,000, and then simulates a power loss. */
function restartAndCrash(seed: number): { seed: number; promised: boolean; ends: string; damaged: boolean } {
  const opened = openDirectory(new SimWorld(seed))
  const { world, directory } = opened
  const { log, reports } = createLog(opened)
  for (let i = 0; i < 60; i++) log.append([batchAt({ at: i, bytes: 400 })], 0)
  world.run(200_000)
  log.checkpointHighWatermark(40)
  world.awaitCall<void>((done) => directory.checkpoint(done))
  log.truncateFullyAt(1000)
  log.append([batchAt({ at: 1000, epoch: 8 })], 0)
  directory.checkpoint(() => undefined)
  world.run(seed * 60)
  const durableOffset = reports.generation === 1 && reports.durableEnd === 1001
  world.kill()
  world.disk.crash(new TestRandom(seed))
  const { found } = openDirectory(new SimWorld(seed + 1000, world.disk))
  const [after] = found.logs
  return {
    seed,
    promised: durableOffset,
    ends: `${after?.logStart}..${after?.endOffset}`,
    damaged: found.damaged.length > 0,
  }
}
