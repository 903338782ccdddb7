import { baseOffset, leaderEpoch, nextOffset } from '@millrace/records'
import { describe, expect, inject, it } from 'vitest'
import type { LogDirectoryOptions, PartitionLog, TimestampHit } from '../../src/index.ts'
import type { Journal } from '../../src/journal/journal.ts'
import { LogTruncator } from '../../src/log/truncator.ts'
import { plant, restore } from '../planting.ts'
import {
  batchAt,
  createLog,
  type Opened,
  offsetsOf,
  openDirectory,
  readAll,
  Reports,
  SMALL,
  TOPIC_ID,
} from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'

/** The number of steps between the crash points that are tested. `npm run hunt` tests every step. */
const STRIDE = inject('depth') > 1 ? 1 : 5
const FIRST = '/data/topic-0/00000000000000000000.log'

type Living = Opened & { log: PartitionLog; reports: Reports }

function begin(options: Partial<LogDirectoryOptions> = {}): Living {
  const opened = openDirectory(new SimWorld(1), { tailCacheBytes: 0, ...options })
  return { ...opened, ...createLog(opened) }
}

function append({ log, world }: Living, count: number, epoch: number): void {
  for (let i = 0; i < count; i++) log.append([batchAt({ at: log.endOffset, bytes: 300, epoch })], world.clock.wallMs())
}

/** A log of 60 records of epoch 1 in several segments, with a recovery point of 60 on disk. */
function durableOffset(): Living {
  const run = begin()
  append(run, 60, 1)
  run.world.run(61_000_000)
  run.world.awaitCall<void>((done) => run.directory.checkpoint(done))
  expect(run.world.disk.file('/data/recovery-point-offset-checkpoint').content.toString()).toContain('topic 0 60')
  // One more append forces a journal write, which marks the earlier journal groups as obsolete.
  append(run, 1, 1)
  run.world.until(() => run.reports.durableEnd === 61)
  return run
}

/**
 * Creates a log with `durableOffset()`, then truncates it while journal writes fail, so that the truncation stays
 * delayed.
 */
function refused(): Living {
  const run = durableOffset()
  run.world.disk.fault = (operation) => (operation === 'write' ? 'ENOSPC' : undefined)
  run.log.truncate(17)
  run.world.run(3_000_000)
  expect(run.world.disk.paths().some((path) => path.endsWith('.new'))).toBe(true)
  return run
}

function reopen({ world }: Living, options: Partial<LogDirectoryOptions> = {}): Living {
  const opened = openDirectory(new SimWorld(2, world.disk), { tailCacheBytes: 0, ...options })
  const log = opened.found.logs[0] as PartitionLog
  const reports = new Reports()
  log.configure(SMALL)
  log.attach(reports)
  return { ...opened, log, reports }
}

const CRASHES: Readonly<Record<string, (run: Living, seed: number) => void>> = {
  'that loses all unsynced data': ({ world }) => world.disk.loseUnsynced(),
  'that loses a part of it': ({ world }, seed) => world.disk.crash(new TestRandom(seed)),
  'of only the process': ({ world }, seed) => world.disk.killProcess(new TestRandom(seed)),
}

const CUTS: Readonly<Record<string, (run: Living) => void>> = {
  'within a segment': ({ log }) => log.truncate(17),
  'at the start of a segment': ({ log }) => log.truncate(log.inspection.segments[2]!.baseOffset),
  'of all': ({ log }) => log.truncate(0),
  'followed by a lower one in the same turn': (run) => {
    run.log.truncate(41)
    append(run, 3, 2)
    run.log.truncate(17)
  },
  'followed by one of later records': (run) => {
    run.log.truncate(17)
    append(run, 20, 2)
    run.log.truncate(23)
  },
  'followed by a restart': ({ log }) => {
    log.truncate(17)
    log.truncateFullyAt(100)
  },
}

/**
 * Checks the log after a crash. If any record appended after the truncation has survived, all truncated records must be
 * gone.
 */
function checkContent({ world, log, found }: Living, kept: number, reported: number): void {
  expect([log.quarantined, found.damaged]).toEqual([null, []])
  expect(log.endOffset).toBeGreaterThanOrEqual(reported)
  const batches = readAll(world, log)
  expect(batches.length).toBe(log.endOffset - log.logStart)
  const fresh = batches.filter((batch) => leaderEpoch(batch, 0) > 1)
  const old = batches.filter((batch) => leaderEpoch(batch, 0) === 1)
  expect(fresh.length === 0 || old.every((batch) => nextOffset(batch, 0) <= kept)).toBe(true)
  expect(fresh.length > 0 || reported <= kept).toBe(true)
}

describe.each(Object.keys(CUTS))('a truncation below the recovery point, %s,', (cut) => {
  it.each(Object.keys(CRASHES))('does not look like damage after a crash %s, at any step', (crash) => {
    let ended = false
    for (let step = 0; !ended; step += STRIDE) {
      const run = durableOffset()
      CUTS[cut]?.(run)
      const kept = run.log.endOffset
      run.log.checkpointHighWatermark(Math.min(kept, 10))
      append(run, 25, 3)
      // In every other run, start a checkpoint that has captured the log's old state.
      if (step % 2 === 0) run.directory.checkpoint(() => undefined)
      for (let i = 0; i < step && !ended; i++) ended = !run.world.step() || run.world.nowUs > 61_500_000
      const reported = run.reports.generation === run.log.generation ? run.reports.durableEnd : 0
      run.world.kill()
      CRASHES[crash]?.(run, step)
      const after = reopen(run)
      checkContent(after, kept, reported)
      after.world.kill()
      after.world.disk.loseUnsynced()
      expect(reopen(after).log.endOffset).toBe(after.log.endOffset)
    }
  })
})

it('a checkpoint while a truncation waits for the journal leaves the epochs of the old records', () => {
  const run = begin()
  for (const epoch of [1, 2, 3]) append(run, 20, epoch)
  run.world.run(61_000_000)
  run.world.awaitCall<void>((done) => run.directory.checkpoint(done))
  run.world.disk.fault = (operation, path) =>
    (operation === 'write' && path.includes('journal')) || (operation === 'open' && path.includes('recovery-point'))
      ? 'ENOSPC'
      : undefined
  run.log.truncate(17)
  run.directory.checkpoint(() => undefined)
  run.world.run(1_000_000)
  run.world.kill()
  run.world.disk.fault = () => undefined
  run.world.disk.loseUnsynced()
  const { log, world } = reopen(run)
  expect(readAll(world, log).length).toBe(60)
  expect(log.epochEnd(1)).toEqual({ epoch: 1, endOffset: 20 })
  expect(log.epochEnd(2)).toEqual({ epoch: 2, endOffset: 40 })
})

it('a truncation during a checkpoint of the journal brings no records back that an earlier one has removed', () => {
  for (let seed = 1; seed <= 30; seed++) {
    const run = durableOffset()
    run.log.truncate(50)
    append(run, 5, 2)
    run.world.until(() => run.reports.generation === run.log.generation && run.reports.durableEnd === 55)
    const { journal } = run.directory as unknown as { readonly journal: Journal }
    // Hold up the checkpoint by starting to create another log. This lets the truncation happen before the checkpoint
    // syncs the segments.
    const other = {
      topic: 'topic',
      topicId: TOPIC_ID,
      partition: 1,
      config: SMALL,
      startOffset: 0,
      events: new Reports(),
    }
    run.directory.create(other, () => undefined)
    run.world.until(() => run.world.disk.has('/data/topic-1'))
    Reflect.get(journal, 'checkpoints').due()
    run.world.disk.fault = (operation, path) =>
      operation === 'write' && path.includes('journal') ? 'ENOSPC' : undefined
    run.log.truncate(17)
    run.world.run(3_000_000)
    run.world.kill()
    run.world.disk.fault = () => undefined
    run.world.disk.crash(new TestRandom(seed))
    const next = reopen(run)
    const log = next.found.logs.find(({ partition }) => partition === 0) as PartitionLog
    const old = readAll(next.world, log).filter((batch) => baseOffset(batch, 0) >= 50 && leaderEpoch(batch, 0) === 1)
    expect(offsetsOf(old), `seed ${seed}`).toEqual([])
  }
})

describe('a truncation below the recovery point', () => {
  it('is applied to the files once it is in the journal', () => {
    const run = durableOffset()
    const files = run.world.disk.paths().filter((path) => path.startsWith('/data/topic-0/0'))
    const before = new Map(files.map((path) => [path, Buffer.from(run.world.disk.file(path).content)]))
    run.log.truncate(17)
    append(run, 30, 2)
    expect(offsetsOf(readAll(run.world, run.log)).length).toBe(47)
    const again = durableOffset()
    again.log.truncate(17)
    append(again, 30, 2)
    for (const [path, content] of before) expect(again.world.disk.file(path).content.equals(content)).toBe(true)
    again.world.until(() => again.reports.durableEnd === 47)
    expect(again.world.disk.paths().filter((path) => path.endsWith('.new'))).toEqual([])
    expect(again.world.disk.file(again.log.inspection.segments[1]!.logPath).size).toBe(
      again.log.inspection.segments[1]!.size,
    )
    expect(offsetsOf(readAll(again.world, again.log))).toEqual(Array.from({ length: 47 }, (_, at) => at))
  })

  it('waits while the disk is full', () => {
    const run = refused()
    const { world, directory } = run
    world.disk.fault = () => undefined
    world.run(3_000_000)
    expect(world.disk.paths().some((path) => path.endsWith('.new'))).toBe(false)
    world.awaitCall<void>((done) => directory.close(done))
    expect(reopen(run).log.endOffset).toBe(17)
  })

  it('stays in the journal while a later one waits for the disk', () => {
    const run = durableOffset()
    const { world, log, reports } = run
    log.truncate(17)
    append(run, 20, 2)
    world.step()
    // Truncate again while the first truncation is being journaled, and make the second journal write fail. The files
    // must not change until both truncations are journaled.
    log.truncate(30)
    append(run, 1, 3)
    const { writes } = world.disk
    world.until(() => world.disk.writes > writes)
    world.disk.fault = (operation) => (operation === 'write' ? 'ENOSPC' : undefined)
    // Wait long enough for a journal checkpoint.
    world.run(70_000_000)
    world.disk.fault = () => undefined
    world.until(() => reports.durableEnd === 31)
    world.run(2_000_000)
    append(run, 1, 3)
    world.until(() => reports.durableEnd === 32)
    world.kill()
    world.disk.loseUnsynced()
    const after = reopen(run)
    const epochs = readAll(after.world, after.log).map((batch) => leaderEpoch(batch, 0))
    expect(epochs.join('')).toBe('1'.repeat(17) + '2'.repeat(13) + '33')
  })

  it('is applied to all files even if the disk fills up halfway', () => {
    const run = durableOffset()
    const { world, log } = run
    log.truncateFullyAt(0)
    append(run, 60, 2)
    let renamed = 0
    // Make the rename of the second new segment fail for a while.
    world.disk.fault = (operation, path) =>
      operation === 'rename' && path.endsWith('.new') && world.nowUs < 70_000_000 && ++renamed > 1
        ? 'ENOSPC'
        : undefined
    world.run(140_000_000)
    expect(renamed).toBeGreaterThan(2)
    world.kill()
    const after = reopen(run)
    expect(after.log.quarantined).toBeNull()
    expect(
      readAll(after.world, after.log)
        .map((batch) => leaderEpoch(batch, 0))
        .join(''),
    ).toBe('2'.repeat(60))
  })

  it('is finished at the next startup, even if the log start is inside a later batch by then', () => {
    const run = durableOffset()
    const { world, log, reports, directory } = run
    world.disk.fault = (operation, path) => (operation === 'rename' && path.endsWith('.log') ? 'ENOMEM' : undefined)
    log.truncate(17)
    log.append([batchAt({ at: 17, records: 30, epoch: 2 })], 0)
    world.until(() => reports.generation === log.generation && reports.durableEnd === 47)
    log.checkpointHighWatermark(47)
    log.advanceLogStart(40)
    world.awaitCall<void>((done) => directory.checkpoint(done))
    world.kill()
    world.disk.fault = () => undefined
    world.disk.loseUnsynced()
    const after = reopen(run)
    expect([after.log.quarantined, after.log.logStart, after.log.endOffset]).toEqual([null, 40, 47])
    expect(readAll(after.world, after.log).map((batch) => leaderEpoch(batch, 0))).toEqual([2])
  })

  it('is lost if the node crashes while the disk is full', () => {
    const run = refused()
    run.world.kill()
    run.world.disk.loseUnsynced()
    run.world.disk.fault = () => undefined
    expect(reopen(run).log.endOffset).toBe(61)
  })

  it('takes the directory offline if the files cannot be changed, and is finished at the next startup', () => {
    for (const operation of ['rename', 'truncate']) {
      const run = durableOffset()
      run.log.truncate(17)
      append(run, 3, 2)
      run.world.disk.fault = (called, path) => (called === operation && path.endsWith('.log') ? 'EIO' : undefined)
      run.world.run(100_000)
      expect(run.reports.error?.code).toBe('EIO')
      run.world.disk.fault = () => undefined
      run.world.kill()
      const after = reopen(run)
      expect([after.log.endOffset, after.log.quarantined]).toEqual([20, null])
      expect(readAll(after.world, after.log).map((batch) => leaderEpoch(batch, 0))[17]).toBe(2)
    }
  })

  it('allows searches by timestamp while it waits, and is complete after a clean shutdown', () => {
    const run = durableOffset()
    run.log.truncate(17)
    const timestamp = 1_800_000_000_000
    run.log.append([batchAt({ at: 17, epoch: 2, timestamp })], 0)
    append(run, 29, 2)
    const hit = run.world.awaitCall<TimestampHit | null>((done) => run.log.offsetForTimestamp(timestamp, done))
    expect(hit).toEqual({ offset: 17, timestamp, leaderEpoch: 2 })
    run.world.awaitCall<void>((done) => run.directory.close(done))
    const after = reopen(run)
    expect([after.found.clean, after.log.endOffset]).toEqual([true, 47])
    append(after, 1, 3)
    expect(after.log.quarantined).toBeNull()
  })

  it('allows searches by timestamp while its files are renamed', () => {
    const timestamp = 1_800_000_000_000
    for (let delay = 0; delay < 1500; delay += 50) {
      const run = durableOffset()
      run.log.truncate(17)
      run.log.append([batchAt({ at: 17, epoch: 2, timestamp })], 0)
      run.world.run(delay)
      const hit = run.world.awaitCall<TimestampHit | null>((done) => run.log.offsetForTimestamp(timestamp, done))
      expect(hit?.offset).toBe(17)
    }
  })

  it('leaves no file that a later start could use by mistake', () => {
    const run = durableOffset()
    run.log.truncate(17)
    append(run, 1, 2)
    run.world.kill()
    const after = reopen(run)
    after.log.truncate(17)
    append(after, 2, 3)
    after.world.run(1_000_000)
    expect(after.reports.durableEnd).toBe(19)
    expect(after.world.disk.paths().filter((path) => path.includes('.new'))).toEqual([])
  })

  it('looks like damage after the same crashes if the files are changed first', () => {
    plant(
      LogTruncator,
      'afterJournal',
      (right) =>
        function (this: never) {
          const onJournaled = right.call(this) as (error: null) => void
          onJournaled(null)
          return () => undefined
        },
    )
    try {
      const run = durableOffset()
      run.log.truncate(17)
      run.world.kill()
      expect(reopen(run).log.quarantined).toContain('had been synced up to')
    } finally {
      restore()
    }
  })
})

describe('records recovered at startup', () => {
  it.each(['zeros', 'the first sector of another segment'])(
    'are durable whatever the high watermark is, so %s in their place is damage',
    (what) => {
      const run = begin()
      append(run, 5, 1)
      run.world.run(1_000_000)
      run.world.kill()
      const young = reopen(run)
      expect(young.log.endOffset).toBe(5)
      young.world.kill()
      const { content } = young.world.disk.file(FIRST)
      if (what === 'zeros') content.fill(0, 0, 512)
      else content.writeBigInt64BE(46n)
      const after = reopen(young)
      // The file sizes are unchanged, so startup skips the log and the damage is found only at the first read.
      expect([after.found.torn, after.log.endOffset]).toEqual([[], 5])
      expect(() => readAll(after.world, after.log)).toThrow('quarantined')
      expect(after.log.quarantined).not.toBeNull()
    },
  )
})
