// Each workload is repeated with a crash after each of its disk calls, and with a failure of each of its syncs.
import assert from 'node:assert/strict'
import { overrideLimits } from '@millrace/base'
import { beforeEach, describe, expect, inject, it } from 'vitest'
import type { PartitionLog } from '../src/index.ts'
import { BatchList, listOf } from './batch-list.ts'
import {
  commitAndCheckpoint,
  COMPACTED,
  keyedBatch,
  latestOf,
  recordsOf,
  UNLIMITED,
} from './compaction/compaction-fixture.ts'
import type { CrashDisk } from './crash-disk.ts'
import { batchAt, createLog, type Opened, openDirectory, readAll, Reports, SMALL, TOPIC_ID } from './log-fixture.ts'
import { SimWorld, TestRandom } from './sim-world.ts'

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const STRIDE = inject('depth') > 1 ? 1 : 5
const SECOND_US = 1_000_000
const OPTIONS = {
  observe: (): BatchList => new BatchList(),
  reserveBytes: 256,
  tailCacheBytes: 64 * 1024,
  journalFileBytes: 64 * 1024,
}

interface Workload {
  isDone(): boolean
  /** Asserts that the recovered directory has everything that was durable. */
  verify(after: Opened): void
}

interface Writer {
  readonly log: PartitionLog
  /** The appended batches, indexed by offset because each has one record. */
  readonly written: Uint8Array[]
}

beforeEach(() => {
  const limits = overrideLimits({
    ioWindowBytes: 16 * 1024,
    segmentChunkBytes: 8192,
    recordChunkBytes: 8192,
    compactionWriteBytes: 1024,
    largeAppendBytes: 1000,
    largeAppendCheckpointBytes: 5000,
    journalGrowthBytes: 64 * 1024,
    producerSnapshotIntervalBytes: 2000,
  })
  return () => limits[Symbol.dispose]()
})

/**
 * Two logs receive mostly large appends in the same turns while checkpoints run. Halfway through, `change` is applied
 * to the first log.
 */
function appends({ world, directory }: Opened, change: (log: PartitionLog) => void): Workload {
  const config = { ...SMALL, segmentBytes: 1 << 20 }
  const request = { topic: 'topic', topicId: TOPIC_ID, config, startOffset: 0, events: new Reports() }
  const writers = [0, 1].map((partition): Writer => {
    const log = world.awaitCall<PartitionLog>((done) => directory.create({ ...request, partition }, done))
    return { log, written: [] }
  })
  world.run(11 * SECOND_US)
  let turns = 0
  const turn = (): void => {
    if (request.events.error !== null) return
    for (const { log, written } of writers) {
      if (turns === 6 && log.partition === 0) change(log)
      written.length = log.endOffset
      const batch = batchAt({ at: log.endOffset, bytes: world.random.chance(75) ? 1200 : 50, epoch: turns < 6 ? 0 : 1 })
      log.append([batch], 0)
      written.push(batch)
    }
    if (++turns < 16) world.timers.after(world.random.below(turns * 200), turn)
  }
  turn()
  return {
    isDone: () => turns === 16 && writers.every(({ log }) => log.durableEnd === log.endOffset),
    verify: (after) => {
      for (const { log, written } of writers) {
        const found = after.found.logs.find(({ partition }) => partition === log.partition)!
        const batches = readAll(after.world, found, 1 << 20)
        assert.ok(
          Buffer.concat(batches.slice(0, log.durableEnd)).equals(Buffer.concat(written.slice(0, log.durableEnd))),
        )
        assert.deepEqual((found.observer as BatchList).entries, listOf(batches))
      }
    },
  }
}

/**
 * A workload that compacts two groups of segments with little free space. The segments of the first group must be
 * rewritten one at a time. Those of the second are merged, after a dry run has shown that the result fits.
 */
function compaction(opened: Opened): Workload {
  const { world, directory } = opened
  const { disk } = world
  const { log } = createLog(opened, COMPACTED)
  for (const [at, key] of 'abcdefghxxxaxxxez'.split('').entries())
    log.append([keyedBatch({ at, records: [{ key, value: String(at).padEnd(400) }] })], 0)
  commitAndCheckpoint(opened, log)
  log.configure({ ...COMPACTED, segmentBytes: 2 * COMPACTED.segmentBytes })
  const latest = latestOf(recordsOf(readAll(world, log)))
  const usedBytes = (): number =>
    disk.paths().reduce((sum, path) => sum + (/\d{20}\.log/.test(path) ? disk.file(path).size : 0), 0)
  const capacity = usedBytes() + 2200
  Object.defineProperty(disk, 'free', { get: () => capacity - usedBytes() })
  world.run(11 * SECOND_US)
  directory.compact(UNLIMITED)
  return {
    isDone: () => directory.compaction.passes > 0,
    verify: (after) => assert.deepEqual(latestOf(recordsOf(readAll(after.world, after.found.logs[0]!))), latest),
  }
}

/** Recovers twice with a power cut in between, because the first recovery must make what it finds durable. */
function verifyRecovery(disk: CrashDisk, workload: Workload): void {
  disk.fault = () => undefined
  const [first, second] = [1, 2].map((seed) => {
    const after = openDirectory(new SimWorld(seed, disk), OPTIONS)
    for (const log of after.found.logs) assert.equal(log.quarantined, null)
    workload.verify(after)
    after.world.kill()
    disk.loseUnsynced()
    return Object.fromEntries(after.found.logs.map((log) => [log.partition, log.durableEnd]))
  })
  assert.deepEqual(second, first)
}

describe.each<[string, (opened: Opened) => Workload]>([
  ['large appends with rolls', (opened) => appends(opened, (log) => log.configure(SMALL))],
  ['large appends with a truncation', (opened) => appends(opened, (log) => log.truncate(log.endOffset - 2))],
  ['compaction with little free space', compaction],
])('durable records survive %s', (_, begin) => {
  it.each(['loseUnsynced', 'crash', 'killProcess'] as const)('and %s after any disk call', (ending) => {
    let step = SEED % STRIDE
    for (let isDone = false; !isDone; step += STRIDE) {
      const world = new SimWorld(SEED)
      const opened = openDirectory(world, OPTIONS)
      const workload = begin(opened)
      let calls = 0
      world.disk.fault = (operation) => void (calls += operation === 'open' || operation === 'read' ? 0 : 1)
      world.until(() => calls >= step || workload.isDone())
      isDone = workload.isDone()
      world.kill()
      world.disk[ending](new TestRandom(SEED + step))
      expect(() => verifyRecovery(world.disk, workload), `after call ${step}`).not.toThrow()
    }
    expect(step).toBeGreaterThan(30)
  })

  it('and the failure of any sync', () => {
    let step = SEED % STRIDE
    for (let hasFailed = true; hasFailed; step += STRIDE) {
      const world = new SimWorld(SEED)
      const { disk } = world
      const workload = begin(openDirectory(world, OPTIONS))
      let syncs = 0
      disk.fault = (operation, path) => {
        if (!/^(sync|syncDir|write)$/.test(operation) || syncs++ !== step) return undefined
        if (path.includes('.log') && disk.has(path)) disk.file(path).dropDirtyPages()
        return 'EIO'
      }
      world.run(SECOND_US)
      hasFailed = syncs > step
      world.kill()
      disk.killProcess(new TestRandom(step))
      expect(() => verifyRecovery(disk, workload), `after sync ${step}`).not.toThrow()
    }
    expect(step).toBeGreaterThan(10)
  })
})
