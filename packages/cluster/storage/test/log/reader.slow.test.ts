import { Draw, overrideLimits } from '@millrace/base'
import { describe, expect, inject, it } from 'vitest'
import type { LogSlice, PartitionLog } from '../../src/index.ts'
import { batchAt, createLog, offsetsOf, openDirectory, readLog, SMALL } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const MAX_BYTES = 1024 * 1024
const CONFIG = { ...SMALL, segmentBytes: 16 * MAX_BYTES, indexIntervalBytes: 4096 }

/** Writes 80 batches, tiny and large ones. Returns the log as it is after a restart, with no index in memory. */
function backlog(seed: number): { world: SimWorld; log: PartitionLog; sizes: number[] } {
  const first = openDirectory(new SimWorld(seed), { tailCacheBytes: 0 })
  const draw = new Draw(first.world.random)
  const batches = Array.from({ length: 80 }, (_, at) =>
    batchAt({ at, bytes: draw.chance(40) ? draw.between(1, 3000) : draw.between(100_000, 850_000) }),
  )
  const { log: written } = createLog(first, CONFIG)
  for (const batch of batches) written.append([batch], 0)
  first.world.awaitCall<void>((done) => first.directory.close(done))
  const { world, found } = openDirectory(new SimWorld(seed, first.world.disk), { tailCacheBytes: 0 })
  const log = found.logs[0] as PartitionLog
  log.configure(CONFIG)
  return { world, log, sizes: batches.map(({ length }) => length) }
}

describe.each([1, 2].slice(0, inject('depth')))('a reader of a backlog with large batches, seed %i', (seed) => {
  it('gets as many batches as fit, and little is read twice', () => {
    const { world, log, sizes } = backlog(seed)
    let [readBytes, shortReads] = [0, 0]
    const take = (bytes: number): Uint8Array => {
      readBytes += bytes
      return new Uint8Array(bytes)
    }
    for (let from = 0; from < sizes.length;) {
      const slice = world.awaitCall<LogSlice>((done) => void log.read(from, MAX_BYTES, sizes.length, done, { take }))
      const offsets = Array.from({ length: slice.nextOffset - from }, (_, at) => from + at)
      expect(offsets).not.toEqual([])
      expect(slice.bytes).toBe(offsets.reduce((sum, offset) => sum + (sizes[offset] as number), 0))
      expect(offsetsOf(slice.parts)[0]).toBe(from)
      from = slice.nextOffset
      if (slice.bytes + (sizes[from] ?? Infinity) <= MAX_BYTES) shortReads++
    }
    // Allow for some short reads, because a read stops at the end of its segment. Allow for some extra bytes too,
    // because until the index is loaded, a read may include the start of a batch that does not fit.
    const segments = world.disk.paths().filter((path) => path.endsWith('.log')).length
    expect(shortReads).toBeLessThan(2 * segments)
    expect(readBytes / sizes.reduce((sum, size) => sum + size)).toBeLessThan(1.15)
  })

  it('continues in its segment while no file descriptor is free for the index', () => {
    const { world, log, sizes } = backlog(seed)
    const logs = world.disk.paths().filter((path) => path.endsWith('.log'))
    const [, second = 0, third = sizes.length] = logs
      .map((path) => Number(path.slice(-24, -4)))
      .toSorted((a, b) => a - b)
    let from = 0
    while (from < second) from = readLog(world, log, from, MAX_BYTES).nextOffset
    world.disk.fault = (operation, path) => (operation === 'open' && path.endsWith('index') ? 'EMFILE' : undefined)
    from = readLog(world, log, from, MAX_BYTES).nextOffset
    world.disk.fault = (operation) => (operation === 'open' ? 'EMFILE' : undefined)
    while (from < third) from = readLog(world, log, from, MAX_BYTES).nextOffset
    expect(from).toBe(third)
  })

  it('does not treat an index as damaged when no file descriptor is free for it', () => {
    const { world, log } = backlog(seed)
    world.disk.fault = (operation, path) => (operation === 'open' && path.endsWith('index') ? 'EMFILE' : undefined)
    expect(() => readLog(world, log, 20, 1)).toThrow('EMFILE')
    world.disk.fault = () => undefined
    expect(offsetsOf(readLog(world, log, 20, 1).parts)).toEqual([20])
  })
})

describe('a reader of new records in a segment whose older index entries are not in memory', () => {
  it('continues where it stopped, however far back the last entry is', () => {
    const config = { ...CONFIG, segmentBytes: 64 * MAX_BYTES, indexIntervalBytes: 4 * MAX_BYTES }
    const fill = (log: PartitionLog, end: number): void => {
      while (log.endOffset < end) log.append([batchAt({ at: log.endOffset, bytes: 100_000 })], 0)
    }
    // Use a large I/O window, so that the scheduler does not split the reads that this test counts.
    using _ = overrideLimits({ ioWindowBytes: 8 << 20 })
    const first = openDirectory(new SimWorld(1), { tailCacheBytes: 0 })
    fill(createLog(first, config).log, 50)
    first.world.awaitCall<void>((done) => first.directory.close(done))
    const { world, found } = openDirectory(new SimWorld(2, first.world.disk), { tailCacheBytes: 0 })
    const log = found.logs[0] as PartitionLog
    log.configure(config)
    // The index has entries at offsets 42 and 84, and only the second is in memory.
    fill(log, 125)
    readLog(world, log, 100, 1)
    let reads = 0
    world.disk.fault = (operation, path) => void (operation === 'read' && path.endsWith('.log') && reads++)
    for (let from = 101; from < 121; from++) expect(offsetsOf(readLog(world, log, from, 1).parts)).toEqual([from])
    expect(reads).toBe(20)
  })
})
