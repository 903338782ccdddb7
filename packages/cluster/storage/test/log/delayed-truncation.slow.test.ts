import { baseOffset, leaderEpoch, nextOffset } from '@millrace/records'
import { describe, expect, inject, it } from 'vitest'
import type { LogDirectoryOptions, PartitionLog, TimestampHit } from '../../src/index.ts'
import type { Journal } from '../../src/journal/journal.ts'
import { DelayedTruncation } from '../../src/log/delayed-truncation.ts'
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

/** Number of steps between two crashes; `npm run hunt` tries every step. */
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
function promised(): Living {
  const life = begin()
  append(life, 60, 1)
  life.world.run(61_000_000)
  life.world.ask<void>((done) => life.directory.checkpoint(done))
  expect(life.world.disk.file('/data/recovery-point-offset-checkpoint').content.toString()).toContain('topic 0 60')
  // This append writes a group, after which the earlier groups of the journal are not needed.
  append(life, 1, 1)
  life.world.until(() => life.reports.durableEnd === 61)
  return life
}

/** The same log, truncated while the journal cannot be written. */
function refused(): Living {
  const life = promised()
  life.world.disk.fault = (operation) => (operation === 'write' ? 'ENOSPC' : undefined)
  life.log.truncate(17)
  life.world.run(3_000_000)
  expect(life.world.disk.paths().some((path) => path.endsWith('.new'))).toBe(true)
  return life
}

function reopen({ world }: Living, options: Partial<LogDirectoryOptions> = {}): Living {
  const opened = openDirectory(new SimWorld(2, world.disk), { tailCacheBytes: 0, ...options })
  const log = opened.found.logs[0] as PartitionLog
  const reports = new Reports()
  log.configure(SMALL)
  log.attach(reports)
  return { ...opened, log, reports }
}

const CRASHES: Readonly<Record<string, (life: Living, seed: number) => void>> = {
  'that loses all unsynced data': ({ world }) => world.disk.loseUnsynced(),
  'that loses a part of it': ({ world }, seed) => world.disk.crash(new TestRandom(seed)),
  'of only the process': ({ world }, seed) => world.disk.killProcess(new TestRandom(seed)),
}

const CUTS: Readonly<Record<string, (life: Living) => void>> = {
  'within a segment': ({ log }) => log.truncate(17),
  'at the start of a segment': ({ log }) => log.truncate(log.inspection.segments[2]!.baseOffset),
  'of all': ({ log }) => log.truncate(0),
  'followed by a lower one in the same turn': (life) => {
    life.log.truncate(41)
    append(life, 3, 2)
    life.log.truncate(17)
  },
  'followed by one of later records': (life) => {
    life.log.truncate(17)
    append(life, 20, 2)
    life.log.truncate(23)
  },
  'followed by a restart': ({ log }) => {
    log.truncate(17)
    log.restart(100)
  },
}

/** Checks that the log has either the old records or the new ones, and no old records after the truncation. */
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
      const life = promised()
      CUTS[cut]?.(life)
      const kept = life.log.endOffset
      life.log.checkpointHighWatermark(Math.min(kept, 10))
      append(life, 25, 3)
      // A checkpoint is under way that has read the old state of the log.
      if (step % 2 === 0) life.directory.checkpoint(() => undefined)
      for (let i = 0; i < step && !ended; i++) ended = !life.world.step() || life.world.nowUs > 61_500_000
      const reported = life.reports.generation === life.log.generation ? life.reports.durableEnd : 0
      life.world.kill()
      CRASHES[crash]?.(life, step)
      const after = reopen(life)
      checkContent(after, kept, reported)
      after.world.kill()
      after.world.disk.loseUnsynced()
      expect(reopen(after).log.endOffset).toBe(after.log.endOffset)
    }
  })
})

it('a checkpoint while a truncation waits for the journal leaves the epochs of the old records', () => {
  const life = begin()
  for (const epoch of [1, 2, 3]) append(life, 20, epoch)
  life.world.run(61_000_000)
  life.world.ask<void>((done) => life.directory.checkpoint(done))
  life.world.disk.fault = (operation, path) =>
    (operation === 'write' && path.includes('journal')) || (operation === 'open' && path.includes('recovery-point'))
      ? 'ENOSPC'
      : undefined
  life.log.truncate(17)
  life.directory.checkpoint(() => undefined)
  life.world.run(1_000_000)
  life.world.kill()
  life.world.disk.fault = () => undefined
  life.world.disk.loseUnsynced()
  const { log, world } = reopen(life)
  expect(readAll(world, log).length).toBe(60)
  expect(log.epochEnd(1)).toEqual({ epoch: 1, endOffset: 20 })
  expect(log.epochEnd(2)).toEqual({ epoch: 2, endOffset: 40 })
})

it('a truncation during a checkpoint of the journal brings no records back that an earlier one has removed', () => {
  for (let seed = 1; seed <= 30; seed++) {
    const life = promised()
    life.log.truncate(50)
    append(life, 5, 2)
    life.world.until(() => life.reports.generation === life.log.generation && life.reports.durableEnd === 55)
    const { journal } = life.directory as unknown as { readonly journal: Journal }
    // The checkpoint waits for this creation, so that the truncation comes before its sync.
    const other = {
      topic: 'topic',
      topicId: TOPIC_ID,
      partition: 1,
      config: SMALL,
      startOffset: 0,
      events: new Reports(),
    }
    life.directory.create(other, () => undefined)
    life.world.until(() => life.world.disk.has('/data/topic-1'))
    Reflect.get(journal, 'checkpoints').due()
    life.world.disk.fault = (operation, path) =>
      operation === 'write' && path.includes('journal') ? 'ENOSPC' : undefined
    life.log.truncate(17)
    life.world.run(3_000_000)
    life.world.kill()
    life.world.disk.fault = () => undefined
    life.world.disk.crash(new TestRandom(seed))
    const next = reopen(life)
    const log = next.found.logs.find(({ partition }) => partition === 0) as PartitionLog
    const old = readAll(next.world, log).filter((batch) => baseOffset(batch, 0) >= 50 && leaderEpoch(batch, 0) === 1)
    expect(offsetsOf(old), `seed ${seed}`).toEqual([])
  }
})

describe('a truncation below the recovery point', () => {
  it('is done to the files once it is in the journal', () => {
    const life = promised()
    const files = life.world.disk.paths().filter((path) => path.startsWith('/data/topic-0/0'))
    const before = new Map(files.map((path) => [path, Buffer.from(life.world.disk.file(path).content)]))
    life.log.truncate(17)
    append(life, 30, 2)
    expect(offsetsOf(readAll(life.world, life.log)).length).toBe(47)
    const again = promised()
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
    const life = refused()
    const { world, directory } = life
    world.disk.fault = () => undefined
    world.run(3_000_000)
    expect(world.disk.paths().some((path) => path.endsWith('.new'))).toBe(false)
    world.ask<void>((done) => directory.close(done))
    expect(reopen(life).log.endOffset).toBe(17)
  })

  it('stays in the journal while a later one waits for the disk', () => {
    const life = promised()
    const { world, log, reports } = life
    log.truncate(17)
    append(life, 20, 2)
    world.step()
    // The first truncation is being written. Its files have to wait for the second one, which the disk refuses.
    log.truncate(30)
    append(life, 1, 3)
    const { writes } = world.disk
    world.until(() => world.disk.writes > writes)
    world.disk.fault = (operation) => (operation === 'write' ? 'ENOSPC' : undefined)
    // Long enough for a checkpoint of the journal.
    world.run(70_000_000)
    world.disk.fault = () => undefined
    world.until(() => reports.durableEnd === 31)
    world.run(2_000_000)
    append(life, 1, 3)
    world.until(() => reports.durableEnd === 32)
    world.kill()
    world.disk.loseUnsynced()
    const after = reopen(life)
    const epochs = readAll(after.world, after.log).map((batch) => leaderEpoch(batch, 0))
    expect(epochs.join('')).toBe('1'.repeat(17) + '2'.repeat(13) + '33')
  })

  it('is done to all files although the disk becomes full in the middle', () => {
    const life = promised()
    const { world, log } = life
    log.restart(0)
    append(life, 60, 2)
    let renamed = 0
    // The second new segment cannot get its name at first.
    world.disk.fault = (operation, path) =>
      operation === 'rename' && path.endsWith('.new') && world.nowUs < 70_000_000 && ++renamed > 1
        ? 'ENOSPC'
        : undefined
    world.run(140_000_000)
    expect(renamed).toBeGreaterThan(2)
    world.kill()
    const after = reopen(life)
    expect(after.log.quarantined).toBeNull()
    expect(
      readAll(after.world, after.log)
        .map((batch) => leaderEpoch(batch, 0))
        .join(''),
    ).toBe('2'.repeat(60))
  })

  it('is done by the next start, also if the log begins inside a later batch by then', () => {
    const life = promised()
    const { world, log, reports, directory } = life
    world.disk.fault = (operation, path) => (operation === 'rename' && path.endsWith('.log') ? 'ENOMEM' : undefined)
    log.truncate(17)
    log.append([batchAt({ at: 17, records: 30, epoch: 2 })], 0)
    world.until(() => reports.generation === log.generation && reports.durableEnd === 47)
    log.checkpointHighWatermark(47)
    log.advanceLogStart(40)
    world.ask<void>((done) => directory.checkpoint(done))
    world.kill()
    world.disk.fault = () => undefined
    world.disk.loseUnsynced()
    const after = reopen(life)
    expect([after.log.quarantined, after.log.logStart, after.log.endOffset]).toEqual([null, 40, 47])
    expect(readAll(after.world, after.log).map((batch) => leaderEpoch(batch, 0))).toEqual([2])
  })

  it('is lost if the node crashes while the disk is full', () => {
    const life = refused()
    life.world.kill()
    life.world.disk.loseUnsynced()
    life.world.disk.fault = () => undefined
    expect(reopen(life).log.endOffset).toBe(61)
  })

  it('takes the directory offline if the files cannot be changed, and is done by the next start', () => {
    for (const operation of ['rename', 'truncate']) {
      const life = promised()
      life.log.truncate(17)
      append(life, 3, 2)
      life.world.disk.fault = (called, path) => (called === operation && path.endsWith('.log') ? 'EIO' : undefined)
      life.world.run(100_000)
      expect(life.reports.error?.code).toBe('EIO')
      life.world.disk.fault = () => undefined
      life.world.kill()
      const after = reopen(life)
      expect([after.log.endOffset, after.log.quarantined]).toEqual([20, null])
      expect(readAll(after.world, after.log).map((batch) => leaderEpoch(batch, 0))[17]).toBe(2)
    }
  })

  it('allows searches by timestamp while it waits, and is complete after a clean shutdown', () => {
    const life = promised()
    life.log.truncate(17)
    const timestamp = 1_800_000_000_000
    life.log.append([batchAt({ at: 17, epoch: 2, timestamp })], 0)
    append(life, 29, 2)
    const hit = life.world.ask<TimestampHit | null>((done) => life.log.offsetForTimestamp(timestamp, done))
    expect(hit).toEqual({ offset: 17, timestamp, leaderEpoch: 2 })
    life.world.ask<void>((done) => life.directory.close(done))
    const after = reopen(life)
    expect([after.found.clean, after.log.endOffset]).toEqual([true, 47])
    append(after, 1, 3)
    expect(after.log.quarantined).toBeNull()
  })

  it('allows searches by timestamp while its files are renamed', () => {
    const timestamp = 1_800_000_000_000
    for (let delay = 0; delay < 1500; delay += 50) {
      const life = promised()
      life.log.truncate(17)
      life.log.append([batchAt({ at: 17, epoch: 2, timestamp })], 0)
      life.world.run(delay)
      const hit = life.world.ask<TimestampHit | null>((done) => life.log.offsetForTimestamp(timestamp, done))
      expect(hit?.offset).toBe(17)
    }
  })

  it('leaves no file that a later start could use by mistake', () => {
    const life = promised()
    life.log.truncate(17)
    append(life, 1, 2)
    life.world.kill()
    const after = reopen(life)
    after.log.truncate(17)
    append(after, 2, 3)
    after.world.run(1_000_000)
    expect(after.reports.durableEnd).toBe(19)
    expect(after.world.disk.paths().filter((path) => path.includes('.new'))).toEqual([])
  })

  it('looks like damage after the same crashes if the files are changed first', () => {
    const right = Reflect.get(DelayedTruncation.prototype, 'afterJournal') as (
      this: DelayedTruncation,
    ) => (error: null) => void
    DelayedTruncation.prototype.afterJournal = function (this: DelayedTruncation) {
      const told = right.call(this)
      told(null)
      return () => undefined
    }
    try {
      const life = promised()
      life.log.truncate(17)
      life.world.kill()
      expect(reopen(life).log.quarantined).toContain('had been synced up to')
    } finally {
      DelayedTruncation.prototype.afterJournal = right as typeof DelayedTruncation.prototype.afterJournal
    }
  })
})

describe('records that a start recovered', () => {
  it.each(['zeros', 'the first sector of another segment'])(
    'are durable after the start, whatever the high watermark is: %s in their place is damage',
    (what) => {
      const life = begin()
      append(life, 5, 1)
      life.world.run(1_000_000)
      life.world.kill()
      const young = reopen(life)
      expect(young.log.endOffset).toBe(5)
      young.world.kill()
      const { content } = young.world.disk.file(FIRST)
      if (what === 'zeros') content.fill(0, 0, 512)
      else content.writeBigInt64BE(46n)
      const after = reopen(young)
      // The files have the right sizes, so the damage is found before the first read.
      expect([after.found.torn, after.log.endOffset]).toEqual([[], 5])
      expect(() => readAll(after.world, after.log)).toThrow('quarantined')
      expect(after.log.quarantined).not.toBeNull()
    },
  )
})
