import { describe, expect, it } from 'vitest'
import type { LogDirectoryOptions } from '../../src/index.ts'
import { batchAt, createLog, directoryOf, offsetsOf, openDirectory, readAll, SMALL, TOPIC_ID } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const SECOND = 1_000_000
const WATCHED = { stallTimeoutMs: 9_000, tailCacheBytes: 0 }

/** Opens a directory with a log of several segments. `changes` records each reported change of `stalled`. */
function watched(options: Partial<LogDirectoryOptions> = {}) {
  const changes: boolean[] = []
  const availabilityChanged = (): void => void changes.push(opened.directory.stalled)
  const opened = openDirectory(new SimWorld(1), { ...WATCHED, availabilityChanged, ...options })
  const { log, reports } = createLog(opened)
  const append = (count = 1): void => {
    for (let i = 0; i < count; i++) log.append([batchAt({ at: log.endOffset })], 0)
  }
  append(60)
  opened.world.run(20 * SECOND)
  return { ...opened, log, reports, changes, append }
}

type Watched = ReturnType<typeof watched>

describe('a directory', () => {
  const create = ({ directory, reports }: Watched): void =>
    directory.create(
      { topic: 'other', topicId: TOPIC_ID, partition: 1, config: SMALL, startOffset: 0, events: reports },
      () => {},
    )

  it.each<[string, string, (one: Watched) => unknown, Partial<LogDirectoryOptions>?]>([
    ['a write of the journal', 'write', ({ append }) => append()],
    ['a read', 'read', ({ log }) => log.read(0, 1000, 60, () => {})],
    ['the creation of a log', 'sync', create],
    ['a sync in page-cache mode', 'sync', ({ append }) => append(30), { flushMode: 'pagecache' }],
  ])('is stalled while %s hangs, and says so', (_, hanging, act, options = {}) => {
    const one = watched(options)
    const { world, changes } = one
    world.disk.hangs = (operation) => operation === hanging
    act(one)
    world.run(8 * SECOND)
    expect(changes).toEqual([])
    world.run(2 * SECOND)
    expect(changes).toEqual([true])
    world.run(600 * SECOND)
    world.disk.resume()
    world.run(2 * SECOND)
    expect([changes, one.reports.error]).toEqual([[true, false], null])
    expect(world.lines.map(({ event }) => /is (no longer )?stalled/.exec(event)?.[0]).filter(Boolean)).toEqual([
      'is stalled',
      'is no longer stalled',
    ])
  })

  it('is not stalled by the listing of a large folder while that makes progress', () => {
    const { world, directory, log } = watched()
    let progressed: (() => void) | undefined
    Object.assign(world.disk, { list: (_path: string, _done: unknown, report: () => void) => (progressed = report) })
    directory.delete(log)
    for (let second = 0; second < 60; second++) {
      world.run(SECOND)
      progressed?.()
    }
    expect(directory.stalled).toBe(false)
    world.run(10 * SECOND)
    expect(directory.stalled).toBe(true)
  })

  it('is stalled by a disk that hangs while nothing is written', () => {
    const { world, directory } = watched()
    world.disk.hangs = () => true
    world.run(15 * SECOND)
    expect(directory.stalled).toBe(true)
  })

  it('is not stalled by a long sync in the background, but by one that never ends', () => {
    const { world, directory, append } = watched({ stallTimeoutMs: 2_000 })
    world.disk.hangs = (operation, path) => operation === 'sync' && path.endsWith('.log')
    append(30)
    world.run(15 * SECOND)
    expect([world.disk.hanging.length > 0, directory.stalled]).toEqual([true, false])
    world.run(15 * SECOND)
    expect(directory.stalled).toBe(true)
  })

  it('is not stalled by a pause of its process', () => {
    const { world, changes, append } = watched()
    world.disk.hangs = (operation) => operation === 'write'
    append()
    world.run(1000)
    world.nowUs += 60 * SECOND
    world.run(1000)
    world.disk.resume()
    world.run(20 * SECOND)
    expect(changes).toEqual([])
  })

  it('makes no synchronous call to a disk that hangs, and loses nothing', () => {
    const { world, directory, log, reports, append } = watched({ tailCacheBytes: 1 << 20 })
    // Make every disk call hang. The simulated disk then throws on a synchronous call.
    world.disk.hangs = () => true
    append()
    world.run(60 * SECOND)
    expect(() => append(100)).toThrow(/EAGAIN/)
    expect(() => log.applyRetention(log.endOffset, 2 ** 50)).toThrow(/EAGAIN/)
    directory.checkpoint(() => {})
    world.run(60 * SECOND)
    world.disk.resume()
    world.run(5 * SECOND)
    append()
    world.awaitCall<void>((done) => directory.close(done))
    expect(reports).toMatchObject({ error: null, rot: null, durableEnd: log.endOffset })
    const after = openDirectory(new SimWorld(2, world.disk))
    expect(offsetsOf(readAll(after.world, after.found.logs[0]!))).toHaveLength(log.endOffset)
  })

  it('keeps few calls in flight, and writes its journal beside reads that hang', () => {
    const { world, directory, reports, append } = watched()
    world.disk.hangs = (operation) => operation === 'read'
    let answers = 0
    const file = directory.disk.openBlocking('/data/journal-life', 'read')
    for (let at = 0; at < 50; at++) file.read(0, new Uint8Array(1), (error) => error === null && answers++)
    file.close(() => {})
    append()
    world.run(SECOND)
    expect([world.disk.hanging.length, reports.durableEnd]).toEqual([6, 61])
    world.disk.resume()
    world.run(SECOND)
    expect(answers).toBe(50)
  })

  it('does not let a read wait for the closing of other files', () => {
    const { world, directory } = watched()
    const open = () => directory.disk.openBlocking('/data/journal-life', 'read')
    let closed = 0
    for (let at = 0; at < 200; at++) open().close(() => closed++)
    world.awaitCall<number>((done) => open().read(0, new Uint8Array(1), done))
    expect(closed).toBeLessThan(50)
  })

  it.each(['open', 'sync', 'read'])('aborts startup if a %s call hangs, and does not resume later', (call) => {
    const { world: before } = watched({ flushMode: 'pagecache' })
    before.kill()
    const world = new SimWorld(2, before.disk)
    world.disk.hangs = (operation) => operation === call
    const directory = directoryOf(world, WATCHED)
    expect(() => world.awaitCall((done) => directory.open(done))).toThrow(/does not respond/)
    world.disk.resume()
    world.run(60 * SECOND)
    expect(world.disk.has('/data/journal-life')).toBe(false)
    expect(openDirectory(new SimWorld(3, world.disk)).found).toMatchObject({ logs: [{ endOffset: 60 }], damaged: [] })
  })

  it.each(['write', 'sync', 'rename'])('aborts shutdown if a %s call hangs', (call) => {
    const { world, directory, append } = watched()
    append()
    world.disk.hangs = (operation) => operation === call
    expect(() => world.awaitCall((done) => directory.close(done))).toThrow(/does not respond|closed/)
    world.disk.resume()
    world.run(60 * SECOND)
    expect(openDirectory(new SimWorld(2, world.disk)).found).toMatchObject({ clean: false, damaged: [] })
  })
})

it('a probe shows the delay of an idle disk long before it counts as stalled', () => {
  const { world, directory } = watched()
  const { delay } = directory
  const { commits, waitedUs } = delay
  world.disk.hangs = (operation) => operation === 'write'
  directory.probe()
  world.run(2 * SECOND)
  directory.probe()
  expect([delay.oldestPendingUs, delay.waitedUs - waitedUs].map((us) => Math.round(us / SECOND))).toEqual([2, 2])
  expect(delay.stalled).toBe(false)
  world.disk.resume()
  world.run(SECOND)
  expect([delay.oldestPendingUs, delay.commits - commits]).toEqual([0, 1])
})
