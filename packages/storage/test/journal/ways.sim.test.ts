// The journal is written on the event loop or on the thread pool. Neither way, and no change between them, may lose a durable record.
import { describe, expect, inject, it } from 'vitest'
import type { JournalWrites, PartitionLog } from '../../src/index.ts'
import { RUN_WRITES } from '../../src/journal/loop-policy.ts'
import { batchAt, createLog, offsetsOf, openDirectory, readAll, SMALL } from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'

const OPTIONS = { tailCacheBytes: 0, journalLoopLimitUs: 2_000, journalFileBytes: 64 * 1024 }
const [FAST_US, SLOW_US] = [200, 100_000]

/** A log whose records each go into a group of their own. */
class Written {
  readonly world: SimWorld
  readonly writes: JournalWrites
  readonly log: PartitionLog
  readonly reports: ReturnType<typeof createLog>['reports']

  constructor(seed: number) {
    this.world = new SimWorld(seed)
    const opened = openDirectory(this.world, OPTIONS)
    ;({ log: this.log, reports: this.reports } = createLog(opened))
    this.writes = opened.directory.journalWrites as JournalWrites
  }

  append(): void {
    const bytes = 100 + this.world.random.below(6_000)
    this.log.append([batchAt({ at: this.log.endOffset, bytes, epoch: 0 })], this.world.clock.wallMs())
  }

  write(count = 1): void {
    for (let i = 0; i < count; i++) {
      this.append()
      this.world.until(() => this.reports.durableEnd === this.log.endOffset)
    }
  }

  /** Writes until the journal takes this way. */
  goTo(way: 'loop' | 'pool'): void {
    this.world.disk.blockedUs = way === 'loop' ? FAST_US : SLOW_US
    for (let count = 0; this.writes.onLoop !== (way === 'loop'); count++) {
      if (count === 1_000) throw new Error(`the journal never went to the ${way}`)
      this.write()
      this.world.run(10_000)
    }
  }

  /** Writes until the next group overwrites a part of its file, as all do once the files are used again. */
  writeUntilBlocking(): void {
    for (const { loopWrites } = this.writes; this.writes.loopWrites === loopWrites;) this.write()
  }
}

describe('a power cut loses no durable record', () => {
  const first = Number(process.env['MILLRACE_SEED'] ?? 1)
  const seeds = Array.from({ length: inject('depth') }, (_, at) => first + at)

  describe.each([
    ['on the thread pool', []],
    ['on the event loop', ['loop']],
    ['after a change to the thread pool', ['loop', 'pool']],
    ['after a change back to the event loop', ['loop', 'pool', 'loop']],
  ] as const)('%s', (_, ways) => {
    it.each(seeds)('seed %i', (seed) => {
      const random = new TestRandom(seed)
      const written = new Written(seed)
      const { world, writes, reports } = written
      for (const way of ways) written.goTo(way)
      // Often the very first write of the new way is the one that is cut.
      written.write(random.chance(50) ? 0 : random.below(30))
      expect(writes.onLoop).toBe(ways.at(-1) === 'loop')
      written.append()
      world.until(() => world.disk.underWay.size > 0)
      world.run(random.below(300))
      world.kill()
      world.disk.crash(random)

      const after = openDirectory(new SimWorld(seed + 1, world.disk), OPTIONS)
      const log = after.found.logs[0] as PartitionLog
      log.configure(SMALL)
      expect(after.found.damaged).toEqual([])
      expect(log.endOffset).toBeGreaterThanOrEqual(reports.durableEnd)
      expect(offsetsOf(readAll(after.world, log))).toEqual(Array.from({ length: log.endOffset }, (__, at) => at))
    })
  })
})

describe('a journal on the event loop', () => {
  function onLoop(): Written {
    const written = new Written(1)
    written.goTo('loop')
    written.writeUntilBlocking()
    return written
  }

  it('counts the writes of each way, and the time for which they have blocked', () => {
    const written = onLoop()
    const { writes, log } = written
    written.write(100)
    expect(writes.poolWrites).toBeGreaterThanOrEqual(RUN_WRITES)
    expect(writes.loopWrites).toBeGreaterThan(50)
    // One more group says that the log was created.
    expect(writes.loopWrites + writes.poolWrites).toBe(log.endOffset + 1)
    expect(writes.blockedUs).toBe(writes.loopWrites * FAST_US)
  })

  it('leaves it on a system that has no blocking writes', () => {
    const written = onLoop()
    const { loopWrites } = written.writes
    written.world.disk.blockedUs = null
    written.write(10)
    expect(written.writes).toMatchObject({ onLoop: false, loopWrites })
  })

  it('writes a group again that found the disk full', () => {
    const written = onLoop()
    const codes = ['ENOSPC' as const]
    written.world.disk.fault = (operation) => (operation === 'write' ? codes.pop() : undefined)
    written.write()
    expect([codes, written.reports.error, written.writes.onLoop]).toEqual([[], null, false])
  })

  it('takes the directory offline when a write fails, and does not report its records as durable', () => {
    const written = onLoop()
    const { world, reports, log } = written
    world.disk.fault = (operation) => (operation === 'write' ? 'EIO' : undefined)
    written.append()
    world.until(() => reports.error !== null)
    expect([reports.error?.code, reports.durableEnd]).toEqual(['EIO', log.endOffset - 1])
  })
})
