import { baseOffset, leaderEpoch } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import type { FlushMode, PartitionLog } from '../../src/index.ts'
import { batchAt, createLog, offsetsOf, openDirectory, readAll } from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'

describe('a power cut in page-cache mode', () => {
  it.each<FlushMode>(['pagecache', 'fsync'])(
    'loses the unsynced records, and the log continues in %s mode',
    (flushMode) => {
      const { world, directory, ...opened } = openDirectory(new SimWorld(1), { flushMode: 'pagecache' })
      const { log } = createLog({ world, directory, ...opened })
      for (let at = 0; at < 10; at++) log.append([batchAt({ at })], 0)
      // Commit the records without syncing them, as happens when other replicas have them.
      log.checkpointHighWatermark(10)
      world.awaitCall<void>((done) => directory.checkpoint(done))
      world.kill()
      world.disk.loseUnsynced()
      const { found } = openDirectory(new SimWorld(2, world.disk), { flushMode })
      expect(found.damaged).toEqual([
        expect.objectContaining({ reason: expect.stringContaining('below the high watermark 10') }),
      ])
      expect([found.logs[0]?.quarantined, found.logs[0]?.endOffset]).toEqual([null, 0])
    },
  )
})

describe('a power cut right after a truncation in page-cache mode', () => {
  // Use batches of equal size, so that old and new segments begin at the same offsets.
  const append = (log: PartitionLog, count: number, epoch: number): void => {
    for (let i = 0; i < count; i++) log.append([batchAt({ at: log.endOffset, bytes: 300, epoch })], 0)
  }

  it.each([40, 22, 17, 0])('leaves either the old or the new records from offset %i on, but never both', (end) => {
    for (let seed = 1; seed <= 60; seed++) {
      const { world, ...opened } = openDirectory(new SimWorld(seed), { flushMode: 'pagecache' })
      const { log } = createLog({ world, ...opened })
      append(log, 60, 1)
      world.run(1_000_000)
      log.truncate(end)
      append(log, 50, 2)
      world.run(seed * 20)
      world.kill()
      world.disk.crash(new TestRandom(seed))
      const next = openDirectory(new SimWorld(2, world.disk), { flushMode: 'pagecache' })
      const found = readAll(next.world, next.found.logs[0] as PartitionLog)
      const epochs = new Set(found.filter((batch) => baseOffset(batch, 0) >= end).map((batch) => leaderEpoch(batch, 0)))
      expect(epochs.size, `seed ${seed}`).toBeLessThan(2)
    }
  })

  it('loses no durable records, even if retention has deleted the truncated segment', () => {
    const { world, ...opened } = openDirectory(new SimWorld(1), { flushMode: 'pagecache' })
    const { log, reports } = createLog({ world, ...opened })
    append(log, 60, 1)
    world.run(1_000_000)
    // Make segment renames fail at first, so that the truncation is delayed. Writes of the new log start fail too.
    let lacking = true
    world.disk.fault = (operation, path) =>
      (lacking && operation === 'rename' && path.endsWith('.log')) || path.includes('log-start') ? 'ENOMEM' : undefined
    log.truncate(17)
    append(log, 20, 2)
    log.advanceLogStart(17)
    lacking = false
    world.until(() => reports.generation === log.generation && reports.durableEnd === 37)
    world.kill()
    world.disk.fault = () => undefined
    world.disk.loseUnsynced()
    const next = openDirectory(new SimWorld(2, world.disk), { flushMode: 'pagecache' })
    expect(next.found.logs[0]?.endOffset).toBe(37)
  })
})

describe('a power cut after the deletion of unsynced records', () => {
  const fill = (log: PartitionLog): void => {
    for (let at = 0; at < 60; at++) log.append([batchAt({ at, bytes: 300 })], 0)
  }

  it('loses none of the durable records that follow them', () => {
    const { world, ...opened } = openDirectory(new SimWorld(1), { flushMode: 'pagecache' })
    const { log, reports } = createLog({ world, ...opened })
    fill(log)
    world.disk.fault = (_, path) => (path.includes('log-start') ? 'ENOMEM' : undefined)
    log.advanceLogStart(40)
    opened.directory.checkpoint(() => undefined)
    log.append([batchAt({ at: 60, bytes: 4000 })], 0)
    world.until(() => reports.durableEnd > 40)
    world.kill()
    world.disk.fault = () => undefined
    world.disk.loseUnsynced()
    const { found } = openDirectory(new SimWorld(2, world.disk), { flushMode: 'pagecache' })
    expect(found.logs[0]?.endOffset).toBe(reports.durableEnd)
  })

  it.each<FlushMode>(['pagecache', 'fsync'])(
    'does not look like a loss of committed records in %s mode',
    (flushMode) => {
      for (let delayUs = 0; delayUs < 4000; delayUs += 200) {
        const { world, ...opened } = openDirectory(new SimWorld(1), { flushMode })
        const { log } = createLog({ world, ...opened })
        fill(log)
        // Delete records that are not synced yet, as a follower does when its leader has deleted them.
        log.advanceLogStart(58)
        world.run(delayUs)
        world.kill()
        world.disk.loseUnsynced()
        expect(openDirectory(new SimWorld(2, world.disk), { flushMode }).found.damaged).toEqual([])
      }
    },
  )
})

describe('a process crash', () => {
  it('loses no write-through record, even after a truncation that removed nothing', () => {
    const { world, ...opened } = openDirectory(new SimWorld(1))
    const { log } = createLog({ world, ...opened })
    for (let at = 0; at < 3; at++) log.append([batchAt({ at })], 0)
    // Truncate at the log end, as a follower does before its first fetch.
    log.truncate(3)
    log.append([batchAt({ at: 3 })], 0)
    world.run(10_000)
    expect(log.durableEnd).toBe(4)
    log.append([batchAt({ at: 4 })], 0, true)
    world.kill()
    world.disk.killProcess(new TestRandom(1))
    const next = openDirectory(new SimWorld(2, world.disk))
    expect(offsetsOf(readAll(next.world, next.found.logs[0] as PartitionLog))).toEqual([0, 1, 2, 3, 4])
  })

  it.each([4, 3, 1, 0])('loses no write-through record, even after a truncation to offset %i', (end) => {
    const { world, ...opened } = openDirectory(new SimWorld(1))
    const { log } = createLog({ world, ...opened })
    for (let at = 0; at < 5; at++) log.append([batchAt({ at })], 0)
    world.run(10_000)
    log.truncate(end)
    world.run(10_000)
    log.append([batchAt({ at: end, epoch: 1 })], 0)
    world.run(1_000_000)
    for (const at of [end + 1, end + 2]) log.append([batchAt({ at, epoch: 1 })], 0, true)
    world.kill()
    world.disk.killProcess(new TestRandom(1))
    const next = openDirectory(new SimWorld(2, world.disk))
    const offsets = Array.from({ length: end + 3 }, (_, at) => at)
    expect(offsetsOf(readAll(next.world, next.found.logs[0] as PartitionLog))).toEqual(offsets)
  })

  it.each([5, 3, 0])('does not lose the first write-through record after a truncation to offset %i', (end) => {
    const { world, ...opened } = openDirectory(new SimWorld(1))
    const { log } = createLog({ world, ...opened })
    for (let at = 0; at < 6; at++) log.append([batchAt({ at })], 0)
    world.run(10_000)
    log.truncate(end)
    world.run(10_000)
    log.append([batchAt({ at: end, epoch: 1 })], 0, true)
    world.kill()
    world.disk.killProcess(new TestRandom(1))
    const next = openDirectory(new SimWorld(2, world.disk))
    const [found] = next.found.logs
    expect([found?.quarantined, found?.endOffset]).toEqual([null, end + 1])
  })

  it('loses no write-through record after the log restarted at another offset', () => {
    const { world, ...opened } = openDirectory(new SimWorld(1))
    const { log } = createLog({ world, ...opened })
    for (let at = 0; at < 5; at++) log.append([batchAt({ at })], 0)
    log.truncateFullyAt(100)
    world.run(10_000)
    log.append([batchAt({ at: 100 })], 0)
    world.run(1_000_000)
    log.append([batchAt({ at: 101, epoch: 1 })], 0, true)
    world.kill()
    world.disk.killProcess(new TestRandom(1))
    const next = openDirectory(new SimWorld(2, world.disk))
    expect(offsetsOf(readAll(next.world, next.found.logs[0] as PartitionLog))).toEqual([100, 101])
  })
})
