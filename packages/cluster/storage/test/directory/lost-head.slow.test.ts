import { describe, expect, it } from 'vitest'
import type { FlushMode, PartitionLog } from '../../src/index.ts'
import { batchAt, createLog, type Opened, openDirectory, readAll, SMALL } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const DIR = '/data/topic-0'
const STARTS = '/data/log-start-offset-checkpoint'
const MODES: readonly FlushMode[] = ['fsync', 'pagecache']

function opened(world: SimWorld, flushMode: FlushMode): Opened {
  return openDirectory(world, { flushMode, backgroundFlushMs: 1, tailCacheBytes: 0 })
}

function fill(world: SimWorld, log: PartitionLog): void {
  for (let i = 0; i < 60; i++) log.append([batchAt({ at: log.endOffset, records: 2, bytes: 300 })], 0)
  log.checkpointHighWatermark(log.endOffset)
  world.run(100_000)
}

/** A log of several segments, whose directory was checkpointed. */
function filled(flushMode: FlushMode): Opened & { log: PartitionLog } {
  const directory = opened(new SimWorld(1), flushMode)
  const { log } = createLog(directory)
  fill(directory.world, log)
  directory.world.awaitCall<void>((done) => directory.directory.checkpoint(done))
  return { ...directory, log }
}

function segmentsOf({ world }: Opened): string[] {
  return world.disk
    .paths()
    .filter((path) => path.startsWith(DIR) && path.endsWith('.log'))
    .toSorted()
}

function next({ world }: Opened, flushMode: FlushMode): PartitionLog {
  const log = opened(new SimWorld(2, world.disk), flushMode).found.logs[0] as PartitionLog
  log.configure(SMALL)
  return log
}

describe.each(MODES)('a log without its first segment, in %s mode,', (mode) => {
  it.each(['stopped cleanly', 'killed'])('is quarantined if its last process was %s', (how) => {
    const was = filled(mode)
    was.world.awaitCall<void>((done) => was.directory.close(done))
    if (how === 'killed') {
      const world = new SimWorld(3, was.world.disk)
      fill(world, opened(world, mode).found.logs[0] as PartitionLog)
      world.kill()
    }
    was.world.disk.drop(segmentsOf(was)[0] as string)
    const log = next(was, mode)
    expect(log.quarantined).toMatch(/^the first segment begins at offset \d+, but the log starts at offset 0$/)
  })

  it('is quarantined if its log start was raised before', () => {
    const was = filled(mode)
    was.log.advanceLogStart(50)
    was.world.run(10_000_000)
    was.world.awaitCall<void>((done) => was.directory.close(done))
    was.world.disk.drop(segmentsOf(was)[0] as string)
    expect(next(was, mode).quarantined).toMatch(/but the log starts at offset 50$/)
  })

  it('is accepted if its log start is not known', () => {
    const was = filled(mode)
    was.world.awaitCall<void>((done) => was.directory.close(done))
    was.world.disk.drop(segmentsOf(was)[0] as string)
    was.world.disk.drop(STARTS)
    const log = next(was, mode)
    expect(log.quarantined).toBeNull()
    expect(log.logStart).toBeGreaterThan(0)
  })
})

describe('a new log that is completely in the journal', () => {
  const young = (): Opened & { log: PartitionLog } => {
    const directory = opened(new SimWorld(1), 'fsync')
    const { log } = createLog(directory)
    fill(directory.world, log)
    return { ...directory, log }
  }

  /** Opens the log after the process was killed and some of its files were lost. */
  function after(was: Opened, lost: (files: string[]) => string[]): { log: PartitionLog; batches: number } {
    was.world.kill()
    for (const path of lost(segmentsOf(was))) was.world.disk.drop(path)
    const world = new SimWorld(2, was.world.disk)
    const log = opened(world, 'fsync').found.logs[0] as PartitionLog
    log.configure(SMALL)
    return { log, batches: log.quarantined === null ? readAll(world, log).length : 0 }
  }

  const LOSSES = { 'its first file': (files: string[]) => files.slice(0, 1), 'every file': (files: string[]) => files }

  describe.each(Object.entries(LOSSES))('and has lost %s', (_, lost) => {
    it('has all records', () => {
      const { log, batches } = after(young(), lost)
      expect([log.quarantined, log.logStart, log.endOffset, batches]).toEqual([null, 0, 120, 60])
    })

    it.each([50, 51])('has all records from its log start %d on, after the files below were deleted', (start) => {
      const was = young()
      was.log.advanceLogStart(start)
      // Wait a little, but not long enough for a journal checkpoint.
      was.world.run(4_000_000)
      const { log, batches } = after(was, lost)
      expect([log.quarantined, log.logStart, log.endOffset, batches]).toEqual([null, start, 120, 35])
    })
  })
})

describe.each(MODES)('a log with a higher log start, in %s mode,', (mode) => {
  it('is complete after a crash while old segments are removed', () => {
    for (let runUs = 0; runUs <= 40_000; runUs += 2_000) {
      const was = filled(mode)
      was.log.advanceLogStart(50)
      was.world.run(runUs)
      was.world.kill()
      const log = next(was, mode)
      expect([log.quarantined, log.endOffset]).toEqual([null, 120])
    }
  })

  it('is complete after a crash if it was restarted above its end', () => {
    for (let runUs = 0; runUs <= 40_000; runUs += 2_000) {
      const was = filled(mode)
      was.log.truncateFullyAt(500)
      was.log.append([batchAt({ at: 500 })], 0)
      was.world.run(runUs)
      was.world.kill()
      const log = next(was, mode)
      expect([log.quarantined, log.endOffset >= 120]).toEqual([null, true])
    }
  })
})

it.each([0, 1, 2])(
  'a new log is complete if a power cut left a wrong batch at the beginning of segment %d, which was never synced',
  (at) => {
    const was = opened(new SimWorld(1), 'fsync')
    fill(was.world, createLog(was).log)
    was.world.kill()
    const path = segmentsOf(was)[at] as string
    const content = Uint8Array.from(was.world.disk.file(path).content)
    content.set(batchAt({ at: 7_000, records: 2, bytes: 300 }).subarray(0, 100))
    was.world.disk.put(path, content)
    const world = new SimWorld(2, was.world.disk)
    const log = opened(world, 'fsync').found.logs[0] as PartitionLog
    log.configure(SMALL)
    expect([log.quarantined, log.logStart, log.endOffset]).toEqual([null, 0, 120])
    expect(readAll(world, log)).toHaveLength(60)
  },
)
