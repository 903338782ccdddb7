import { overrideLimits } from '@millrace/base'
import { isGap } from '@millrace/records'
import { describe, expect, inject, it } from 'vitest'
import { type PartitionLog, repairLog, type RepairOutcome } from '../../src/index.ts'
import type { SegmentedLog } from '../../src/log/partition-log.ts'
import { batchAt, createLog, directoryOf, offsetsOf, openDirectory, readAll } from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'

const DIR = '/data/topic-0'
const FIRST_SEGMENT = `${DIR}/00000000000000000000.log`
const FIRST = Number(process.env['MILLRACE_SEED'] ?? 0)

/** A test log whose first batches are no longer in the journal, together with its expected batches. */
class Written {
  readonly world = new SimWorld(1)
  readonly disk = this.world.disk
  readonly log: PartitionLog = createLog(openDirectory(this.world)).log
  readonly batches = new Map<number, Uint8Array>()
  epoch = 0

  constructor(count: number) {
    this.append(count)
    this.log.checkpointHighWatermark(count)
    this.world.run(20_000_000)
  }

  append(count: number, writeThrough = false): void {
    for (let left = count; left > 0; left--) {
      const at = this.log.endOffset
      const batch = batchAt({ at, bytes: 400, epoch: this.epoch })
      this.batches.set(at, batch)
      this.log.append([batch], 0, writeThrough)
    }
  }

  /** Removes the batches from `offset` on, or all of them. */
  cut(offset: number, how: 'truncate' | 'truncateFullyAt'): void {
    this.log[how](offset)
    for (const at of this.batches.keys()) if (how === 'truncateFullyAt' || at >= offset) this.batches.delete(at)
    this.epoch++
  }

  quarantine(): void {
    ;(this.log as SegmentedLog).quarantine('a batch does not match its CRC')
    this.world.run(100_000)
  }

  /** Starts the node, and stops it cleanly. Returns the reason of the quarantine. */
  startAndStop(): string | null | undefined {
    const { world, directory, found } = openDirectory(new SimWorld(2, this.disk))
    world.awaitCall<void>((done) => directory.close(done))
    return found.logs[0]?.quarantined
  }

  repair(): RepairOutcome {
    const { disk } = this
    return new SimWorld(3, disk).awaitCall((done) => repairLog({ disk, dir: DIR, dryRun: false }, done))
  }
}

/** Checks that the repaired log has every batch. */
function expectWhole({ disk, batches }: Written, seed = 0): void {
  const { world, found } = openDirectory(new SimWorld(4, disk))
  const log = found.logs[0] as PartitionLog
  expect([seed, log.quarantined, log.repaired]).toEqual([seed, null, true])
  const read = readAll(world, log).filter((batch) => !isGap(batch, 0))
  expect([seed, offsetsOf(read)]).toEqual([seed, [...batches.keys()]])
  expect([seed, Buffer.concat(read).equals(Buffer.concat([...batches.values()]))]).toEqual([seed, true])
}

/** Builds a log in which offset 1 is damaged and offsets 3 to 5 exist only in the journal. */
function damagedAfterPowerCut(): Written {
  const written = new Written(3)
  written.append(3)
  written.world.run(100_000)
  written.world.kill()
  written.disk.loseUnsynced()
  written.disk.file(FIRST_SEGMENT).overwrite(600, new Uint8Array(50))
  written.batches.delete(1)
  return written
}

describe('the records of a quarantined log that are only in the journal', () => {
  it('are restored by a repair if startup finds damage in an older batch', () => {
    const written = damagedAfterPowerCut()
    expect(written.startAndStop()).toMatch(/intact only up to offset 1/)
    expect(written.repair()).toMatchObject({ endOffset: 6, lost: [{ from: 1, to: 2 }] })
    expectWhole(written)
  })

  it('keep the log quarantined even without its marker file', () => {
    const written = damagedAfterPowerCut()
    written.startAndStop()
    written.disk.drop(`${DIR}/quarantined`)
    expect(written.startAndStop()).toBe('quarantined by an earlier process')
  })

  it('come back if all segments are missing', () => {
    const written = damagedAfterPowerCut()
    written.disk.drop(FIRST_SEGMENT)
    for (const at of [0, 2]) written.batches.delete(at)
    written.startAndStop()
    expect(written.repair()).toMatchObject({ logStart: 0, endOffset: 6, lost: [{ from: 0, to: 3 }] })
    expectWhole(written)
  })

  it('are followed by those that only the segments have', () => {
    const written = new Written(3)
    written.append(3)
    written.world.run(100_000)
    written.append(9, true)
    written.world.kill()
    written.disk.put(`${DIR}/quarantined`, new TextEncoder().encode('a batch does not match its CRC'))
    written.startAndStop()
    expect(written.repair()).toMatchObject({ endOffset: 15, lost: [] })
    expectWhole(written)
  })

  it('are in the segments after a checkpoint, even the only batch of a leader epoch', () => {
    const written = new Written(3)
    written.epoch++
    written.append(1)
    written.quarantine()
    written.world.run(20_000_000)
    written.world.kill()
    written.startAndStop()
    expect(written.repair()).toMatchObject({ endOffset: 4, lost: [] })
    expectWhole(written)
  })

  it.each([0, 2])('follow a large append that is the only batch of a leader epoch, with %d batches', (count) => {
    using _ = overrideLimits({ largeAppendBytes: 450 })
    const written = new Written(3)
    written.epoch++
    written.append(1)
    written.world.run(100_000)
    using __ = overrideLimits({ largeAppendBytes: 2000 })
    written.append(count)
    written.world.run(100_000)
    written.world.kill()
    written.disk.loseUnsynced()
    written.disk.file(FIRST_SEGMENT).overwrite(600, new Uint8Array(50))
    written.batches.delete(1)
    written.startAndStop()
    expect(written.repair()).toMatchObject({ endOffset: 4 + count, lost: [{ from: 1, to: 2 }] })
    expectWhole(written)
  })

  it('are restored after random log changes and crashes during startup and repair', () => {
    for (let seed = FIRST; seed < FIRST + 40 * inject('depth'); seed++) {
      const random = new TestRandom(seed)
      const written = new Written(1 + random.below(20))
      const { disk, log } = written
      for (let changes = 1 + random.below(4); changes > 0; changes--) {
        written.world.run(random.below(2) * 100_000)
        if (random.chance(15)) written.cut(random.below(40), 'truncateFullyAt')
        else if (random.chance(40)) written.cut(log.logStart + random.below(written.batches.size + 1), 'truncate')
        written.append(random.below(12))
      }
      written.quarantine()
      const crash = (world: SimWorld): void => {
        world.kill()
        if (random.chance(70)) disk.crash(random)
      }
      const interrupt = (begin: (world: SimWorld) => void): void => {
        const world = new SimWorld(seed, disk)
        begin(world)
        for (let steps = random.below(120); steps > 0; steps--) world.step()
        crash(world)
      }
      crash(written.world)
      interrupt((world) => directoryOf(world).open(() => undefined))
      written.startAndStop()
      interrupt(() => repairLog({ disk, dir: DIR, dryRun: false }, () => undefined))
      expect([seed, written.repair()]).toMatchObject([seed, { endOffset: log.endOffset, lost: [] }])
      expectWhole(written, seed)
    }
  })
})
