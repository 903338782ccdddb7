import { overrideLimits } from '@millrace/base'
import { expect, it } from 'vitest'
import type { PartitionLog, TimestampHit } from '../../src/index.ts'
import { batchAt, createLog, type Opened, openDirectory, SMALL } from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'

const BATCHES = 500
const TIME_INDEX = '/data/topic-0/00000000000000000000.timeindex'
const CONFIG = { ...SMALL, segmentBytes: 128 * 1024, indexIntervalBytes: 1024 }

/** Returns timestamps in stretches of random length, each either missing, constant or rising. */
function randomTimestamps(seed: number): number[] {
  const random = new TestRandom(seed)
  const timestamps: number[] = []
  while (timestamps.length < BATCHES) {
    const [first, step] = random.chance(30) ? [-1, 0] : [random.below(1000), random.below(2)]
    timestamps.push(...Array.from({ length: 1 + random.below(200) }, (_, at) => first + at * step))
  }
  return timestamps.slice(0, BATCHES)
}

function restarted(timestamps: readonly number[], damage?: (world: SimWorld) => void): Opened & { log: PartitionLog } {
  const before = openDirectory(new SimWorld(1))
  const { log: written } = createLog(before, CONFIG)
  timestamps.forEach((timestamp, at) => written.append([batchAt({ at, bytes: 400, timestamp })], 0))
  before.world.awaitCall<void>((done) => before.directory.close(done))
  damage?.(before.world)
  const opened = openDirectory(new SimWorld(2, before.world.disk))
  const log = opened.found.logs[0] as PartitionLog
  log.configure(CONFIG)
  return { ...opened, log }
}

/** Returns a counter function, which reports the bytes read from segments since its previous call. */
function countReads({ disk }: SimWorld): () => number {
  const sizes: number[] = []
  const open = disk.openBlocking.bind(disk)
  disk.openBlocking = (path, how) => {
    const file = open(path, how)
    if (!path.endsWith('.log')) return file
    const [read, readBlocking] = [file.read.bind(file), file.readBlocking.bind(file)]
    file.read = (at, into, done) => (sizes.push(into.length), read(at, into, done))
    file.readBlocking = (at, into) => (sizes.push(into.length), readBlocking(at, into))
    return file
  }
  return () => sizes.splice(0).reduce((sum, size) => sum + size, 0)
}

it.each<[string, number[]]>([
  ['missing', Array.from({ length: BATCHES }, () => -1)],
  ['rising', Array.from({ length: BATCHES }, (_, at) => at)],
  ['constant until the last record', Array.from({ length: BATCHES }, (_, at) => (at === BATCHES - 1 ? 900 : 5))],
  ...[1, 2, 3, 4, 5, 6].map((seed): [string, number[]] => [`random with seed ${seed}`, randomTimestamps(seed)]),
])('searches and the first append read a small part of a segment if timestamps are %s', (_, timestamps) => {
  using _limits = overrideLimits({ segmentChunkBytes: 2048, unindexedBytes: 2048 })
  const { world, log } = restarted(timestamps)
  const readBytes = countReads(world)
  for (let round = 0; round < 2; round++) {
    for (let time = 0; time < 1300; time += 59) {
      const hit = world.awaitCall<TimestampHit | null>((done) => log.offsetForTimestamp(time, done))
      expect(hit?.offset ?? -1).toBe(timestamps.findIndex((timestamp) => timestamp >= time))
      expect(readBytes()).toBeLessThan(CONFIG.segmentBytes / 6)
    }
    log.append([batchAt({ at: log.endOffset, bytes: 400, timestamp: -1 })], 0)
    expect(readBytes()).toBeLessThan(CONFIG.segmentBytes / 6)
  }
})

it('a lost time index is not mistaken for the empty index of records without timestamps', () => {
  const timestamps = Array.from({ length: 50 }, (_, at) => (at === 20 ? 7 : -1))
  const { world, log } = restarted(timestamps, ({ disk }) => disk.drop(TIME_INDEX))
  log.append([batchAt({ at: log.endOffset, timestamp: 3 })], 0)
  expect(world.awaitCall<TimestampHit | null>((done) => log.maxTimestamp(done))?.offset).toBe(20)
})

it.each([0, 1])('a search skips no record if the time index has lost its last entries, after %i appends', (appends) => {
  using _limits = overrideLimits({ segmentChunkBytes: 2048, unindexedBytes: 2048 })
  const timestamps = Array.from({ length: 200 }, (_, at) => at)
  const { world, log } = restarted(timestamps, ({ disk }) =>
    disk.openBlocking(TIME_INDEX, 'append').truncateBlocking(36),
  )
  if (appends > 0) log.append([batchAt({ at: 200, timestamp: 200 })], 0)
  expect(world.awaitCall<TimestampHit | null>((done) => log.offsetForTimestamp(100, done))?.offset).toBe(100)
})
