import { encodeMarker, hasDeleteHorizon, isControl } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import type { PartitionLog } from '../../src/index.ts'
import { createLog, type Opened, openDirectory, readAll, Reports } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'
import { COMPACTED, compact, keyedBatch, reopen, commitAndCheckpoint } from './compaction-fixture.ts'

const MARK = '/data/topic-0/purge-checkpoint'

/** A test log whose owner limits how far compaction may purge it. */
class Purged extends Reports {
  readonly opened: Opened = openDirectory(new SimWorld(1), { tailCacheBytes: 0 })
  readonly log: PartitionLog = createLog(this.opened, { ...COMPACTED, deleteRetentionMs: 0 }).log
  readonly purges: number[] = []
  limit = Infinity

  constructor() {
    super()
    this.log.attach(this)
  }

  purgeLimit(): number {
    return this.limit
  }

  purged(end: number): void {
    this.purges.push(end)
  }

  write(key: string, value: string | null): void {
    this.log.append([keyedBatch({ at: this.log.endOffset, records: [{ key, value }] })], 0)
  }

  commit(): void {
    const marker = { producerId: 7, producerEpoch: 0, coordinatorEpoch: 0, leaderEpoch: 0, timestamp: 0 }
    this.log.append([encodeMarker({ ...marker, type: 'commit', offset: this.log.endOffset })], 0)
  }

  /** Compacts twice: the first pass sets the tombstones' delete horizon, and the second removes them. */
  compactTwice(): void {
    this.compactOnce()
    this.compactOnce()
  }

  compactOnce(): void {
    for (let i = 0; i < 20; i++) this.write('other', 'x'.repeat(60))
    commitAndCheckpoint(this.opened, this.log)
    compact(this.opened)
  }

  /** Simulates a power loss and reopens the log. */
  reopened(change: () => void = () => {}): PartitionLog {
    const { world } = this.opened
    world.kill()
    world.disk.loseUnsynced()
    change()
    return reopen(this.opened, 2).log
  }
}

describe('the purge mark of a log', () => {
  it('follows the last removed tombstone, and is not raised by removing values', () => {
    const of = new Purged()
    of.write('user', 'v')
    of.write('user', null)
    of.compactTwice()
    expect([of.purges, of.log.purgedEnd, of.reopened().purgedEnd]).toEqual([[2], 2, 2])
  })

  it('is not raised for a copied delete horizon by the pass that removes the deleted value', () => {
    const [donor, copy] = [new Purged(), new Purged()]
    for (const each of [donor, copy]) each.write('user', 'v')
    donor.write('user', null)
    donor.compactOnce()
    copy.log.append(
      readAll(donor.opened.world, donor.log).filter((batch) => hasDeleteHorizon(batch, 0)),
      0,
    )
    copy.compactOnce()
    expect(copy.purges).toEqual([])
    copy.compactOnce()
    expect(copy.purges).toEqual([2])
  })

  it("stays below the owner's limit, which also protects transaction markers", () => {
    const of = new Purged()
    of.limit = 1
    for (let i = 0; i < 3; i++) of.commit()
    of.write('user', null)
    of.compactTwice()
    const markers = readAll(of.opened.world, of.log).filter((batch) => isControl(batch, 0))
    expect([of.log.purgedEnd, markers.length]).toEqual([1, 2])
    of.limit = Infinity
    of.compactTwice()
    expect(of.purges).toEqual([1, 4])
  })

  it("is adopted from the source log, but does not cover the log's own later epochs", () => {
    const of = new Purged()
    const { log, opened } = of
    opened.world.awaitCall<void>((done) => log.adoptPurge({ epoch: 0, endOffset: 5 }, done))
    for (let i = 0; i < 3; i++) of.write('k', 'v')
    log.beginEpoch(1)
    log.append([keyedBatch({ at: 3, epoch: 1, records: [{ key: 'k', value: 'v' }] })], 0)
    commitAndCheckpoint(opened, log)
    expect([log.purgedEnd, of.reopened().purgedEnd]).toEqual([3, 3])
  })

  it('covers the compacted part if an older release left no mark', () => {
    const of = new Purged()
    of.compactTwice()
    commitAndCheckpoint(of.opened, of.log)
    const log = of.reopened(() => of.opened.world.disk.drop(MARK))
    expect([of.log.purgedEnd, log.purgedEnd > 20]).toEqual([0, true])
    expect(log.purgedEnd).toBe(log.inspection.cleanedEnd)
  })

  it('covers all committed records if its file is damaged', () => {
    const of = new Purged()
    of.compactTwice()
    expect(of.reopened(() => of.opened.world.disk.file(MARK).content.fill(120)).purgedEnd).toBe(40)
  })
})
