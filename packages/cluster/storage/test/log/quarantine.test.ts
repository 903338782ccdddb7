import { describe, expect, it } from 'vitest'
import { type PartitionLog, repairLog, type RepairOutcome } from '../../src/index.ts'
import { batchAt, createLog, type Opened, openDirectory, readAll } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const DIR = '/data/topic-0'
const FIRST_SEGMENT = `${DIR}/00000000000000000000.log`

/** Appends batches in one journal write, and writes the checkpoints. */
function commit({ world, directory }: Opened, log: PartitionLog, count: number): void {
  for (let left = count; left > 0; left--) log.append([batchAt({ at: log.endOffset, bytes: 400 })], 0)
  world.run(100_000)
  log.checkpointHighWatermark(log.endOffset)
  world.awaitCall<void>((done) => directory.checkpoint(done))
}

describe('the damage that caused a quarantine', () => {
  it('is known after a crash, even if the marker file could not be written at once', () => {
    const opened = openDirectory(new SimWorld(1), { tailCacheBytes: 0 })
    const { world, directory } = opened
    const { log } = createLog(opened)
    commit(opened, log, 40)
    world.run(20_000_000)
    commit(opened, log, 1)
    world.disk.file(FIRST_SEGMENT).overwrite(600, new Uint8Array(50))
    world.disk.fault = (_, path) => (path.includes('quarantined') ? 'EMFILE' : undefined)
    expect(() => readAll(world, log)).toThrow(/CRC/)
    world.run(100_000)
    world.disk.fault = () => undefined
    world.awaitCall<void>((done) => directory.checkpoint(done))
    world.kill()
    const segments = (): string[] => world.disk.paths().filter((path) => path.endsWith('.log'))
    const before = segments()
    const { found } = openDirectory(new SimWorld(2, world.disk))
    expect(segments()).toEqual(before)
    expect(found.logs[0]?.quarantined).toMatch(/CRC/)
  })

  it('is known at the second startup, even if the first could not write the marker file at once', () => {
    const opened = openDirectory(new SimWorld(1))
    const { disk } = opened.world
    const { log } = createLog(opened)
    for (let at = 0; at < 4; at++) log.append([batchAt({ at })], 0)
    opened.world.awaitCall<void>((done) => opened.directory.close(done))
    disk.put(FIRST_SEGMENT, disk.file(FIRST_SEGMENT).content.subarray(0, 300))
    let refusals = 1
    disk.fault = (_, path) => (path.includes('quarantined') && refusals-- > 0 ? 'EMFILE' : undefined)
    for (const seed of [2, 3]) {
      const { world, found } = openDirectory(new SimWorld(seed, disk))
      expect([seed, found.logs[0]?.quarantined]).toEqual([seed, expect.stringMatching(/synced up to offset 4/)])
      world.kill()
    }
  })

  it('is known to a repair, if the journal has lost committed records', () => {
    const opened = openDirectory(new SimWorld(1))
    const { disk } = opened.world
    const { log } = createLog(opened)
    commit(opened, log, 1)
    opened.world.run(20_000_000)
    commit(opened, log, 1)
    commit(opened, log, 3)
    opened.world.kill()
    disk.loseUnsynced()
    const journal = disk.file('/data/journal-0')
    journal.overwrite(journal.content.lastIndexOf('MRJ1') + 300, new Uint8Array(50))
    const { world, directory, found } = openDirectory(new SimWorld(2, disk))
    expect(found.logs[0]?.quarantined).toMatch(/end at offset 2/)
    world.awaitCall<void>((done) => directory.close(done))
    const outcome = world.awaitCall<RepairOutcome>((done) => repairLog({ disk, dir: DIR, dryRun: false }, done))
    expect(outcome).toMatchObject({ endOffset: 5, lost: [{ from: 2, to: 5 }] })
  })
})
