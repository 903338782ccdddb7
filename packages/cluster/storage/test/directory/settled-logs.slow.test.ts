import { IoError, overrideLimits } from '@millrace/base'
import { describe, expect, it, vi } from 'vitest'
import type { PartitionLog } from '../../src/index.ts'
import { BatchList } from '../batch-list.ts'
import {
  batchAt,
  createLog,
  directoryOf,
  type Opened,
  openDirectory,
  readAll,
  readLog,
  Reports,
  SMALL,
  TOPIC_ID,
} from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'
import {
  COMPACTED,
  compact,
  keyedBatch,
  recordsOf,
  reopen,
  commitAndCheckpoint,
} from '../compaction/compaction-fixture.ts'

const OTHER_ID = 'AAAAAAAAAAAAAAAAAAAAAA'
/** Long enough for a checkpoint of the journal. */
const CHECKPOINT_US = 61_000_000
const lists = { observe: (): BatchList => new BatchList() }

function create({ world, directory }: Opened, partition: number, topicId = TOPIC_ID): PartitionLog {
  const request = { topic: 'topic', topicId, partition, config: SMALL, startOffset: 0, events: new Reports() }
  return world.awaitCall<PartitionLog>((done) => directory.create(request, done))
}

/** Creates logs of six batches in two segments, plus an empty log. All are fully synced at the last checkpoint. */
function withLogs(count: number): Opened & { logs: PartitionLog[] } {
  const opened = openDirectory(new SimWorld(1), lists)
  const logs = Array.from({ length: count }, (_, partition) => create(opened, partition))
  for (const log of logs.slice(1))
    for (let at = 0; at < 6; at++) log.append([batchAt({ at, bytes: 900, epoch: at < 3 ? 1 : 2 })], 0)
  opened.world.run(CHECKPOINT_US)
  return { ...opened, logs }
}

interface Restarted extends Opened {
  readonly logs: readonly PartitionLog[]
  readonly syncs: number
  readonly reads: number
}

/** Kills the process and starts it again. */
function restart({ world }: Opened): Restarted {
  world.kill()
  const { disk } = world
  const [syncs, reads] = [disk.syncs, disk.reads]
  const opened = openDirectory(new SimWorld(9, disk), lists)
  for (const log of opened.found.logs) log.configure(SMALL)
  const logs = opened.found.logs.toSorted((a, b) => a.partition - b.partition)
  return { ...opened, logs, syncs: disk.syncs - syncs, reads: disk.reads - reads }
}

const fileOf = (partition: number, name: string): string => `/data/topic-${partition}/${name}`

describe('after a crash, logs that had not changed since a checkpoint of the journal', () => {
  it('are neither read nor synced, however many there are', () => {
    // Use a large I/O window, so that the scheduler does not split the reads that this test counts.
    using _ = overrideLimits({ ioWindowBytes: 8 << 20 })
    const few = restart(withLogs(3))
    const many = restart(withLogs(40))
    expect(many.found).toMatchObject({ clean: false, damaged: [], torn: [] })
    expect([many.logs.length, many.syncs, many.reads]).toEqual([40, few.syncs, few.reads])
  })

  it('have their records, epochs, bounds and producers', () => {
    const stopped = withLogs(2)
    stopped.logs[1]!.checkpointHighWatermark(5)
    stopped.world.awaitCall<void>((done) => stopped.directory.checkpoint(done))
    const { logs, world } = restart(stopped)
    const [empty, log] = logs as [PartitionLog, PartitionLog]
    expect([empty.endOffset, empty.lastEpoch, log.endOffset, log.durableEnd, log.highWatermark]).toEqual([
      0, -1, 6, 6, 5,
    ])
    expect([log.epochEnd(1), log.epochEnd(2)]).toEqual([
      { epoch: 1, endOffset: 3 },
      { epoch: 2, endOffset: 6 },
    ])
    expect((log.observer as BatchList).offsets).toEqual([0, 1, 2, 3, 4, 5])
    log.append([batchAt({ at: 6, bytes: 900, epoch: 3 })], 0)
    expect(readAll(world, log).length).toBe(7)
    const again = restart({ world, directory: stopped.directory, found: stopped.found })
    expect(readAll(again.world, again.logs[1]!).length).toBe(7)
  })

  it('are still skipped by immediate further restarts', () => {
    const first = restart(withLogs(20))
    const second = restart(first)
    expect([second.syncs, second.logs.length]).toEqual([first.syncs, 20])
  })

  it.each<[string, (opened: Opened) => void]>([
    ['was cut', ({ world }) => cut(world, fileOf(1, '00000000000000000004.log'))],
    ['was removed', ({ world }) => world.disk.drop(fileOf(1, '00000000000000000004.log'))],
  ])('are quarantined if the last file %s', (_, damage) => {
    const stopped = withLogs(3)
    stopped.world.kill()
    damage(stopped)
    const { logs } = restart(stopped)
    expect(logs.map(({ quarantined }) => quarantined !== null)).toEqual([false, true, false])
  })

  it('are quarantined before the first read if a byte at the end has changed', () => {
    const stopped = withLogs(3)
    stopped.world.kill()
    const { content, size } = stopped.world.disk.file(fileOf(1, '00000000000000000004.log'))
    content[size - 1]! ^= 1
    const { logs, world } = restart(stopped)
    expect(logs.map(({ quarantined }) => quarantined)).toEqual([null, null, null])
    expect(() => readLog(world, logs[1]!, 0)).toThrow('does not match its CRC')
    expect(readAll(world, logs[2]!).length).toBe(6)
  })

  it('are checked at a later read if no file descriptor was free at the first', () => {
    const stopped = withLogs(3)
    stopped.world.kill()
    const { content, size } = stopped.world.disk.file(fileOf(1, '00000000000000000004.log'))
    content[size - 1]! ^= 1
    const { logs, world } = restart(stopped)
    world.disk.fault = (operation) => (operation === 'open' ? 'EMFILE' : undefined)
    expect(() => readLog(world, logs[1]!, 0)).toThrow('EMFILE')
    world.disk.fault = () => undefined
    expect(() => readLog(world, logs[1]!, 0, 1)).toThrow('does not match its CRC')
  })

  it('are checked if the list of them is missing or damaged', () => {
    for (const content of [null, '', '{"version":0}', '{"version":0,"logs":[]}\n00000000\n']) {
      const stopped = withLogs(3)
      stopped.world.kill()
      if (content === null) stopped.world.disk.drop('/data/settled-logs')
      else stopped.world.disk.put('/data/settled-logs', Buffer.from(content))
      const { logs, reads } = restart(stopped)
      expect(logs.map(({ endOffset }) => endOffset)).toEqual([0, 6, 6])
      expect(reads).toBeGreaterThan(restart(withLogs(3)).reads)
    }
  })
})

it('a log whose interrupted recovery restored the sizes in the list is recovered again', () => {
  const index = fileOf(1, '00000000000000000004.index')
  const stopped = withLogs(2)
  stopped.world.kill()
  const { disk } = stopped.world
  // Add an index entry as if written after the checkpoint. Recovery removes it, but is interrupted before the sync.
  const listed = Buffer.from(disk.file(index).content)
  disk.put(index, Buffer.concat([listed, Buffer.from([0, 0, 0, 9, 0, 0, 7, 0])]))
  disk.hangs = (operation, path) => operation === 'sync' && path === index
  const world = new SimWorld(2, disk)
  directoryOf(world, lists).open(() => undefined)
  world.run(1_000_000)
  expect(disk.file(index).content).toEqual(listed)
  disk.hangs = () => false
  expect(restart({ ...stopped, world }).logs.map(({ endOffset }) => endOffset)).toEqual([0, 6])
  expect(disk.file(index).durable).toEqual(listed)
})

describe('after a crash', () => {
  it('a log keeps the records that were appended after the checkpoint', () => {
    const stopped = withLogs(3)
    stopped.logs[1]!.append([batchAt({ at: 6, epoch: 2 })], 0)
    stopped.world.run(1_000_000)
    expect(restart(stopped).logs.map(({ endOffset }) => endOffset)).toEqual([0, 7, 6])
  })

  it('a log that was created in the place of a deleted one of the same size has its own topic id', () => {
    const stopped = withLogs(2)
    stopped.directory.delete(stopped.logs[0]!)
    create(stopped, 0, OTHER_ID)
    const { logs } = restart(stopped)
    expect(logs.map(({ topicId }) => topicId)).toEqual([OTHER_ID, TOPIC_ID])
  })

  it('a log with many producers restores them from a snapshot', () => {
    const opened = openDirectory(new SimWorld(1), lists)
    const log = create(opened, 0)
    for (let at = 0; at < 60; at++) log.append([batchAt({ at, bytes: 20 })], 0)
    opened.world.run(CHECKPOINT_US)
    const found = restart(opened).logs[0]!.observer as BatchList
    expect([found.offsets.length, found.loaded, found.replayed]).toEqual([60, 1, 0])
  })
})

it('a log that is created above offset 0 during a checkpoint of the journal still begins there after a crash', () => {
  for (let beforeUs = 0; beforeUs < 4_000; beforeUs += 100) {
    const opened = openDirectory(new SimWorld(1), lists)
    const { world, directory } = opened
    // Keep the journal busy by creating and deleting logs, so that its checkpoint starts at a known time: one minute
    // after the first change. All these logs are deleted by then, so the checkpoint finishes instantly.
    const checkpointUs = world.clock.monotonicUs() + 60_000_000
    for (let partition = 0; partition < 15; partition++) {
      directory.delete(create(opened, partition))
      world.run(3_900_000)
    }
    world.run(checkpointUs - beforeUs - world.clock.monotonicUs())
    const request = { topic: 'topic', topicId: TOPIC_ID, partition: 15, config: SMALL, startOffset: 50 }
    const log = world.awaitCall<PartitionLog>((done) => directory.create({ ...request, events: new Reports() }, done))
    log.append([batchAt({ at: 50, epoch: 1 })], 0)
    world.run(100_000)
    const { found, logs } = restart(opened)
    expect([found.damaged, logs.map(({ logStart }) => logStart)]).toEqual([[], [50]])
  }
})

function cut({ disk }: SimWorld, path: string): void {
  const { content, size } = disk.file(path)
  disk.put(path, Uint8Array.from(content.subarray(0, size - 1)))
}

it('a log that was idle before a crash can be read after a compaction that came before the first read', () => {
  const of = openDirectory(new SimWorld(1), { tailCacheBytes: 0 })
  const fill = ({ world }: Opened, log: PartitionLog, count: number): void => {
    for (let i = 0; i < count; i++) {
      const records = [{ key: `k${i % 5}`, value: 'x'.repeat(60) }]
      log.append([keyedBatch({ at: log.endOffset, records })], world.clock.wallMs())
    }
  }
  fill(of, createLog(of, COMPACTED).log, 5)
  of.world.run(CHECKPOINT_US)
  of.world.kill()
  const again = reopen(of, 2)
  const { log } = again
  fill(again, log, 100)
  commitAndCheckpoint(again, log)
  compact(again)
  expect(recordsOf(readAll(again.world, log)).at(-1)?.offset).toBe(104)
  expect(log.quarantined).toBe(null)
})

describe('a list of unchanged logs', () => {
  it('that cannot be read only costs time', () => {
    const { world, logs } = withLogs(3)
    world.kill()
    world.disk.fault = (operation, path) => (operation === 'read' && path.endsWith('settled-logs') ? 'EIO' : undefined)
    const { found } = openDirectory(new SimWorld(9, world.disk), lists)
    expect([found.damaged, found.logs.length]).toEqual([[], logs.length])
  })
})

it('a directory that fails while the list of settled logs is being prepared does not write it', () => {
  using _ = overrideLimits({ settledLogsPerTurn: 1 })
  const opened = withLogs(5)
  const { world, directory, logs } = opened
  directory.delete(logs[1]!)
  world.run(1_000_000)
  const opens = vi.spyOn(world.disk, 'open')
  const failure = new IoError('EIO', '/data', 'the disk is broken')
  const errors: unknown[] = []
  const request = { topic: 'topic', topicId: OTHER_ID, partition: 1, config: SMALL, startOffset: 0 }
  directory.create({ ...request, events: new Reports() }, (error) => errors.push(error))
  ;(directory as unknown as { fail(error: IoError): void }).fail(failure)
  world.run(1_000_000)
  expect([errors, opens.mock.calls.map(([path]) => path)]).toEqual([[failure], []])
})
