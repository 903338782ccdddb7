import { describe, expect, it } from 'vitest'
import type { PartitionLog } from '../../src/index.ts'
import { createLog, type Opened, openDirectory, Reports, TOPIC_ID } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'
import { commitAndCheckpoint, COMPACTED, keyedBatch, latestOf, readAll, recordsOf } from './compaction-fixture.ts'

const SECOND = 1_000_000
const SEGMENT = 32 * 1024
const RESERVE = SEGMENT / 16

function write(opened: Opened, log: PartitionLog, count: number, keyOf = (_at: number): string => 'key'): void {
  for (let at = log.endOffset, end = at + count; at < end; at++)
    log.append([keyedBatch({ at, records: [{ key: keyOf(at), value: String(at).padEnd(900) }] })], 0)
  commitAndCheckpoint(opened, log)
}

describe('on a disk with little free space', () => {
  const fewKeys = (at: number): string => `${at % 5}`
  const manyKeys = (at: number): string => (at % 10 === 0 ? 'hot' : `${at}`)
  const uniqueAtFirst = (at: number): string => (at < 66 ? `${at}` : 'hot')

  it.each([
    { what: 'needs space only for what it keeps', keyOf: fewKeys, free: 0.3, merged: 1, passes: 1 },
    { what: 'reuses the space of replaced segments', keyOf: manyKeys, free: 1.1, merged: 1, passes: 1 },
    { what: 'needs no space for unchanged segments', keyOf: uniqueAtFirst, free: 0.3, merged: 1, passes: 1 },
    { what: 'does not merge segments that fit only singly', keyOf: manyKeys, free: 1.1, merged: 4, passes: 1 },
    { what: 'writes nothing that does not fit', keyOf: manyKeys, free: 0.5, merged: 1, passes: 0 },
  ])('compaction $what', ({ keyOf, free, merged, passes }) => {
    const opened = openDirectory(new SimWorld(1), { reserveBytes: RESERVE })
    const { world, directory } = opened
    const { disk } = world
    const config = { ...COMPACTED, segmentBytes: SEGMENT, fileDeleteDelayMs: 60_000 }
    const { log } = createLog(opened, config)
    write(opened, log, 200, keyOf)
    log.configure({ ...config, segmentBytes: merged * SEGMENT })
    const latest = latestOf(recordsOf(readAll(world, log)))
    const usedBytes = (): number =>
      disk.paths().reduce((sum, path) => sum + (/\d{20}\.log/.test(path) ? disk.file(path).size : 0), 0)
    const capacity = usedBytes() + free * SEGMENT
    Object.defineProperty(disk, 'free', { get: () => capacity - usedBytes() })
    world.run(10 * SECOND)

    directory.compact({ bytesPerSecond: SEGMENT, keyMapBytes: 1 << 20 })
    const { compaction } = directory
    world.until(() => compaction.passes + compaction.failures > 0 || directory.full || disk.free < RESERVE)
    expect(compaction).toMatchObject({ passes, failures: 1 - passes })
    expect(latestOf(recordsOf(readAll(world, log)))).toEqual(latest)
  })
})

describe('while two other logs always need compaction', () => {
  function started(): Opened & { quiet: PartitionLog; keepBusy: () => void } {
    const opened = openDirectory(new SimWorld(1))
    const { world, directory } = opened
    const settings = { bytesPerSecond: 4000, keyMapBytes: 1 << 20 }
    const request = { topic: 't', topicId: TOPIC_ID, config: COMPACTED, startOffset: 0, events: new Reports() }
    const create = (partition: number): PartitionLog =>
      world.awaitCall((done) => directory.create({ ...request, partition }, done))
    const [quiet, ...busy] = [create(0), create(1), create(2)]
    write(opened, quiet, 11, String)
    directory.compact(settings)
    const keepBusy = (): void => {
      for (let step = 0; step < 40; step++) {
        for (const log of busy) write(opened, log, step === 0 ? 8 : 2)
        directory.compact(settings)
        world.run(1.5 * SECOND)
      }
    }
    return { ...opened, quiet, keepBusy }
  }

  it('a pass that a leader change has cancelled is repeated', () => {
    const { world, quiet, keepBusy } = started()
    world.timers.after(3 * SECOND, () => quiet.truncate(quiet.endOffset))
    keepBusy()
    expect(quiet.inspection.cleanedEnd).toBe(10)
  })

  it('a log with a lower dirty ratio gets its pass', () => {
    const opened = started()
    opened.world.run(20 * SECOND)
    write(opened, opened.quiet, 2)
    opened.keepBusy()
    expect(opened.quiet.inspection.cleanedEnd).toBe(12)
  })

  it('a log gets its pass although the long passes of the others always fail', () => {
    const opened = started()
    opened.world.run(20 * SECOND)
    write(opened, opened.quiet, 2)
    opened.world.disk.fault = (_, path) => (/t-[12].*cleaned$/.test(path) ? 'EMFILE' : undefined)
    opened.keepBusy()
    expect(opened.quiet.inspection.cleanedEnd).toBe(12)
  })
})
