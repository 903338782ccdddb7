import type { IoError } from '@millrace/base'
import { leaderEpoch } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import type { PartitionLog } from '../../src/index.ts'
import type { Journal } from '../../src/journal/journal.ts'
import { batchAt, type Opened, openDirectory, readAll, Reports, SMALL, TOPIC_ID } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const SECOND_US = 1_000_000

function append(log: PartitionLog, count: number, epoch: number): void {
  for (let left = count; left > 0; left--) log.append([batchAt({ at: log.endOffset, epoch })], 0)
}

/** Creates a log with ten records of epoch 1. */
function create({ world, directory }: Opened, partition: number, events = new Reports()): PartitionLog {
  const request = { topic: 'topic', topicId: TOPIC_ID, partition, config: SMALL, startOffset: 0, events }
  const log = world.awaitCall<PartitionLog>((done) => directory.create(request, done))
  append(log, 10, 1)
  return log
}

function afterPowerCut({ world }: Opened): Opened & { log: PartitionLog } {
  world.kill()
  world.disk.loseUnsynced()
  const opened = openDirectory(new SimWorld(2, world.disk))
  return { ...opened, log: opened.found.logs.find(({ partition }) => partition === 0)! }
}

describe('a checkpoint', () => {
  it('syncs a truncation that reaches the files while other logs are being synced', () => {
    const opened = openDirectory(new SimWorld(1))
    const { world, directory } = opened
    const { journal } = directory as unknown as { journal: Journal }
    const [log, other] = [create(opened, 0), create(opened, 1)]
    world.awaitCall<void>((done) => journal.checkpoint(done))
    world.disk.fault = (operation) => (operation === 'truncate' ? 'EMFILE' : undefined)
    log.truncate(5)
    append(log, 3, 2)
    append(other, 1, 1)
    world.until(() => log.durableEnd === 8)
    world.disk.hangs = (operation, path) => operation === 'sync' && path.includes('topic-1')
    world.timers.after(SECOND_US / 10, () => (world.disk.fault = () => undefined))
    world.timers.after(2 * SECOND_US, () => world.disk.resume())
    world.awaitCall<void>((done) => journal.checkpoint(done))
    append(other, 1, 1)
    world.until(() => other.durableEnd === other.endOffset)
    const after = afterPowerCut(opened)
    expect(after.log.quarantined).toBeNull()
    expect(readAll(after.world, after.log).map((batch) => leaderEpoch(batch, 0))).toEqual([1, 1, 1, 1, 1, 2, 2, 2])
  })

  it('syncs a truncation that waited for the journal entry of a later one', () => {
    const opened = openDirectory(new SimWorld(1))
    const { world, directory } = opened
    const { journal } = directory as unknown as { journal: Journal }
    const [log, other] = [create(opened, 0), create(opened, 1)]
    world.awaitCall<void>((done) => journal.checkpoint(done))
    const hang = (calls: RegExp): void => {
      world.disk.resume()
      world.disk.hangs = (operation, path) => calls.test(`${operation} ${path}`)
      world.run(SECOND_US / 10)
    }
    log.truncate(5)
    append(log, 3, 2)
    append(other, 1, 1)
    hang(/^write .*journal/)
    log.truncate(7)
    world.disk.resume()
    world.until(() => other.durableEnd === other.endOffset)
    hang(/^write .*journal|^sync .*topic-1/)
    journal.checkpoints.due()
    world.run(SECOND_US / 10)
    hang(/^sync .*topic-1/)
    expect(log.durableEnd).toBe(7)
    world.disk.resume()
    world.run(SECOND_US / 10)
    append(other, 1, 1)
    world.until(() => other.durableEnd === other.endOffset)
    const after = afterPowerCut(opened)
    expect(after.log.quarantined).toBeNull()
    expect(readAll(after.world, after.log).map((batch) => leaderEpoch(batch, 0))).toEqual([1, 1, 1, 1, 1, 2, 2])
  })

  it('keeps the offsets of a log that was closed but not deleted', () => {
    const opened = openDirectory(new SimWorld(1))
    const { world, directory } = opened
    const log = create(opened, 0)
    log.checkpointHighWatermark(8)
    log.advanceLogStart(4)
    world.awaitCall<void>((done) => log.close(done))
    world.awaitCall<void>((done) => directory.close(done))
    const { logStart, highWatermark, endOffset } = afterPowerCut(opened).log
    expect([logStart, highWatermark, endOffset]).toEqual([4, 8, 10])
  })

  it('does not report a disk failure if its directory is closed', () => {
    const opened = openDirectory(new SimWorld(1))
    const { world, directory } = opened
    const events = new Reports()
    create(opened, 0, events)
    world.awaitCall<void>((done) => directory.close(done))
    expect(() => world.awaitCall<void>((done) => directory.checkpoint(done))).toThrow('closed')
    expect(events.error).toBeNull()
  })

  it('writes no more files once its directory has failed and was closed', () => {
    const opened = openDirectory(new SimWorld(1))
    const { world, directory } = opened
    create(opened, 0).checkpointHighWatermark(8)
    world.disk.hangs = (operation, path) => operation === 'syncDir' && path.endsWith('topic-0')
    let result: IoError | null | undefined
    directory.checkpoint((error) => (result = error))
    world.run(SECOND_US / 10)
    world.disk.fault = (operation) => (operation === 'write' ? 'EIO' : undefined)
    directory.probe()
    world.run(SECOND_US / 10)
    expect(() => world.awaitCall<void>((done) => directory.close(done))).toThrow('EIO')
    const opens: string[] = []
    world.disk.fault = (operation, path) => void (operation === 'open' && opens.push(path))
    world.disk.resume()
    world.until(() => result !== undefined)
    expect(opens).toEqual([])
  })
})
