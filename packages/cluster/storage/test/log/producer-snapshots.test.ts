import { overrideLimits } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import type { PartitionLog } from '../../src/index.ts'
import { BatchList } from '../batch-list.ts'
import { batchAt, createLog, openDirectory, type Opened, SMALL } from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'

const DIR = '/data/topic-0'
const lists = { observe: (): BatchList => new BatchList() }

function withLog(seed = 1): Opened & { log: PartitionLog } {
  const opened = openDirectory(new SimWorld(seed), lists)
  return { ...opened, log: createLog(opened).log }
}

function listOfLog(log: PartitionLog): BatchList {
  return log.observer as BatchList
}

/** Appends single-record batches of about 1,000 bytes, four of which fill a segment. */
function append(log: PartitionLog, count: number): void {
  for (let i = 0; i < count; i++) log.append([batchAt({ at: log.endOffset, bytes: 900 })], 0)
}

function numbers(end: number): number[] {
  return Array.from({ length: end }, (_, at) => at)
}

function names({ world }: Opened): string[] {
  return world
    .awaitCall<readonly { name: string }[]>((done) => world.disk.list(DIR, done))
    .map(({ name }) => name)
    .filter((name) => name.endsWith('.snapshot'))
    .toSorted()
}

function nameOf(offset: number): string {
  return `${String(offset).padStart(20, '0')}.snapshot`
}

function stop({ world, directory }: Opened): void {
  world.awaitCall<void>((done) => directory.close(done))
}

function reopen(
  { world }: Opened,
  options: Parameters<typeof openDirectory>[1] = lists,
): Opened & { log: PartitionLog } {
  const opened = openDirectory(new SimWorld(9, world.disk), options)
  const log = opened.found.logs[0] as PartitionLog
  log.configure(SMALL)
  return { ...opened, log }
}

function write({ world }: Opened, name: string, content: Uint8Array): void {
  const file = world.disk.openBlocking(`${DIR}/${name}`, 'create')
  file.appendBlocking([content])
  file.close(() => undefined)
}

describe('producer snapshots', () => {
  it('are written at the beginning of a segment, and at the log end by a clean shutdown', () => {
    const opened = withLog()
    append(opened.log, 10)
    expect(names(opened)).toEqual([4, 8].map(nameOf))
    stop(opened)
    expect(names(opened)).toEqual([4, 8, 10].map(nameOf))
  })

  it.each([
    { what: 'fast large', bytes: 9000, pauseUs: 100_000, offsets: [2, 8, 16] },
    { what: 'slow large', bytes: 9000, pauseUs: 600_000, offsets: [2, 4, 6, 8, 10, 12, 14, 16, 18] },
    { what: 'fast small', bytes: 900, pauseUs: 100_000, offsets: [2, 4, 6, 8, 10, 12, 14, 16, 18] },
  ])('are written at $offsets by $what appends', ({ bytes, pauseUs, offsets }) => {
    const producerSnapshotIntervalBytes = 2 * batchAt({ at: 0, bytes }).length
    using _ = overrideLimits({ producerSnapshotIntervalBytes })
    const opened = withLog()
    opened.log.configure({ ...SMALL, segmentBytes: 1 << 20 })
    for (let i = 0; i < 19; i++) {
      opened.log.append([batchAt({ at: i, bytes })], opened.world.clock.wallMs())
      opened.world.run(pauseUs)
    }
    expect(names(opened)).toEqual(offsets.map(nameOf))
    opened.world.kill()
    expect(listOfLog(reopen(opened).log).offsets).toEqual(numbers(19))
  })

  it('make reading the log unnecessary after a clean shutdown', () => {
    const opened = withLog()
    append(opened.log, 10)
    stop(opened)
    const { log } = reopen(opened)
    expect(listOfLog(log)).toMatchObject({ offsets: numbers(10), loaded: 1, replayed: 0 })
  })

  it('are not written for empty logs', () => {
    const opened = withLog()
    stop(opened)
    expect(names(opened)).toEqual([])
    expect(listOfLog(reopen(opened).log)).toMatchObject({ offsets: [], loaded: 0, replayed: 0 })
  })

  it('inside a segment are removed after the next one is written', () => {
    let opened = withLog()
    append(opened.log, 2)
    stop(opened)
    opened = reopen(opened)
    append(opened.log, 1)
    stop(opened)
    expect(names(opened)).toEqual([nameOf(3)])
    opened = reopen(opened)
    append(opened.log, 2)
    expect(names(opened)).toEqual([nameOf(4)])
  })

  it('are replaced by the previous one and the later batches if the newest is damaged or missing', () => {
    for (const content of [new Uint8Array(0), new Uint8Array(100), null]) {
      const opened = withLog()
      append(opened.log, 10)
      stop(opened)
      if (content !== null) write(opened, nameOf(10), content)
      else opened.world.awaitCall<void>((done) => opened.world.disk.remove(`${DIR}/${nameOf(10)}`, done))
      const { log } = reopen(opened)
      expect(listOfLog(log)).toMatchObject({ offsets: numbers(10), loaded: 1, replayed: 2 })
    }
  })

  it('are rebuilt from the whole log if all are missing', () => {
    const opened = withLog()
    append(opened.log, 10)
    stop(opened)
    for (const name of names(opened))
      opened.world.awaitCall<void>((done) => opened.world.disk.remove(`${DIR}/${name}`, done))
    const again = reopen(opened)
    expect(listOfLog(again.log)).toMatchObject({ offsets: numbers(10), loaded: 0, replayed: 10 })
    stop(again)
    expect(names(again)).toEqual([nameOf(10)])
  })

  it('above the log end or the recovery point are not used and are removed', () => {
    const opened = withLog()
    append(opened.log, 10)
    opened.world.run(100_000)
    opened.world.awaitCall<void>((done) => opened.directory.checkpoint(done))
    const wrong = new BatchList()
    wrong.appended(batchAt({ at: 3 }), 0)
    write(opened, nameOf(9), wrong.snapshot())
    write(opened, nameOf(500), wrong.snapshot())
    opened.world.kill()
    opened.world.disk.killProcess(new TestRandom(3))
    const again = reopen(opened)
    expect(listOfLog(again.log).offsets).toEqual(numbers(10))
    again.world.run(100_000)
    expect(names(again)).not.toContain(nameOf(500))
    expect(names(again)).not.toContain(nameOf(9))
  })

  it('above a truncation are removed', () => {
    const opened = withLog()
    append(opened.log, 10)
    opened.log.truncate(6)
    expect(names(opened)).toEqual([nameOf(4)])
    expect(listOfLog(opened.log).offsets).toEqual(numbers(6))
    append(opened.log, 4)
    expect(listOfLog(opened.log).offsets).toEqual(numbers(10))
  })

  it('and the later batches are read if the observer cannot undo a truncation', () => {
    const opened = withLog()
    append(opened.log, 10)
    const list = listOfLog(opened.log)
    list.canUndo = () => false
    opened.log.truncate(6)
    expect(list).toMatchObject({ offsets: numbers(6), loaded: 1, replayed: 2 })
    opened.log.truncate(2)
    expect(list).toMatchObject({ offsets: numbers(2), loaded: 1, replayed: 4 })
  })

  it.each([
    ['are read later if file handles are lacking', 'EMFILE', { loaded: 1, replayed: 2 }],
    ['are replaced by the whole log if they cannot be read', 'EIO', { loaded: 0, replayed: 6 }],
  ] as const)('%s after a truncation', (_, code, expected) => {
    const { world, log } = withLog()
    append(log, 10)
    const list = listOfLog(log)
    list.canUndo = () => false
    world.disk.fault = (operation, path) => (operation === 'open' && path.endsWith(nameOf(4)) ? code : undefined)
    log.truncate(6)
    world.run(1_000_000)
    expect(list.loaded).toBe(0)
    world.disk.fault = () => undefined
    world.run(5_000_000)
    expect(list).toMatchObject({ offsets: numbers(6), ...expected })
  })

  it('are removed by a restart of the log, and with old segments', () => {
    const opened = withLog()
    append(opened.log, 10)
    opened.log.checkpointHighWatermark(10)
    opened.log.advanceLogStart(5)
    expect(names(opened)).toEqual([4, 8].map(nameOf))
    opened.log.advanceLogStart(9)
    expect(names(opened)).toEqual([nameOf(8)])
    opened.log.truncateFullyAt(50)
    expect(names(opened)).toEqual([])
    expect(listOfLog(opened.log).offsets).toEqual([])
    append(opened.log, 1)
    expect(listOfLog(opened.log).offsets).toEqual([50])
  })

  it('are skipped if the disk is full', () => {
    const opened = withLog()
    opened.world.disk.fault = (_, path) => (path.endsWith('.snapshot') ? 'ENOSPC' : undefined)
    append(opened.log, 10)
    opened.world.disk.fault = () => undefined
    expect(opened.log.endOffset).toBe(10)
    stop(opened)
    expect(listOfLog(reopen(opened).log).offsets).toEqual(numbers(10))
  })

  it('do not change in a directory without an observer', () => {
    const opened = withLog()
    append(opened.log, 10)
    stop(opened)
    const plain = reopen(opened, {})
    expect(plain.log.observer).toBe(null)
    stop(plain)
    expect(listOfLog(reopen(plain).log)).toMatchObject({ offsets: numbers(10), loaded: 1, replayed: 0 })
  })
})

describe('a log whose batches cannot be read again', () => {
  it('is quarantined at startup', () => {
    const opened = withLog()
    append(opened.log, 3)
    stop(opened)
    opened.world.awaitCall<void>((done) => opened.world.disk.remove(`${DIR}/${nameOf(3)}`, done))
    const file = opened.world.disk.file(`${DIR}/${'0'.repeat(20)}.log`)
    file.volatile.fill(0, 0, 200)
    const { log, found } = reopen(opened)
    expect(log.quarantined).toContain('there is no valid record batch')
    expect(found.damaged).toHaveLength(1)
  })
})
