import { type IoError, LIMITS, overrideLimits } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { LOGS_PER_PAUSE } from '../../src/disk/producer-pause.ts'
import type { PartitionLog } from '../../src/index.ts'
import { batchAt, type Opened, openDirectory, readAll, Reports, SMALL, TOPIC_ID } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

/** The first creations start immediately, and the other 128 queue up and run in groups. */
const FIRST = LIMITS.parallelCreations
const LOGS = FIRST + 128
const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)

interface Created {
  readonly logs: PartitionLog[]
  readonly errors: IoError[]
}

/** Creates all logs, and appends a record with this epoch to each as soon as it exists. */
function createAll({ directory }: Opened, epoch = 3): Created {
  const created: Created = { logs: [], errors: [] }
  for (let partition = 0; partition < LOGS; partition++) {
    const request = { topic: 'topic', topicId: TOPIC_ID, partition, config: SMALL, startOffset: 0 }
    directory.create({ ...request, events: new Reports() }, (error, log) => {
      if (error === null) {
        created.logs.push(log)
        log.append([batchAt({ at: 0, epoch })], 0)
      } else created.errors.push(error)
    })
  }
  return created
}

function complete(world: SimWorld, { logs, errors }: Created): Created {
  world.until(() => logs.length + errors.length === LOGS && logs.every(({ durableEnd }) => durableEnd === 1))
  return { logs, errors }
}

/** Cuts the power, and checks that every log reported as created still exists, with its record if that was durable. */
function expectSurvival(world: SimWorld, { logs }: Created, loss: 'all' | 'random', epoch = 3): void {
  world.kill()
  if (loss === 'all') world.disk.loseUnsynced()
  else world.disk.crash(world.random)
  const { found, world: next } = openDirectory(new SimWorld(2, world.disk))
  expect(found.damaged).toEqual([])
  for (const { partition, durableEnd } of logs) {
    const log = found.logs.find((candidate) => candidate.partition === partition)
    if (log === undefined) throw new Error(`partition ${partition} is gone`)
    if (durableEnd === 0) continue
    expect(Buffer.concat(readAll(next, log)).equals(batchAt({ at: 0, epoch }))).toBe(true)
    expect(log.lastEpoch).toBe(epoch)
  }
}

describe('many new logs', () => {
  it('share the syncs of the log directory, and survive a power cut', () => {
    const world = new SimWorld(1)
    const opened = openDirectory(world)
    let syncs = 0
    world.disk.fault = (operation, path) => void (syncs += Number(operation === 'syncDir' && path === '/data'))
    const created = createAll(opened)
    world.until(() => created.logs.length >= FIRST)
    syncs = 0
    complete(world, created)
    expect(syncs).toBe((LOGS - FIRST) / LOGS_PER_PAUSE)
    expectSurvival(world, created, 'all')
  })

  it.each([0, 1, 2, 3].map((at) => SEED + at))('survive a power cut at a random step (seed %i)', (seed) => {
    const world = new SimWorld(seed)
    const created = createAll(openDirectory(world, { maxOpenFiles: seed % 4 < 2 ? 8 : 1024 }))
    if (seed % 2 === 0) complete(world, created)
    for (let steps = world.random.below(8 * LOGS); steps > 0; steps--) world.step()
    expect(created.errors).toEqual([])
    expectSurvival(world, created, 'random')
  })

  it.each([
    ['mkdir', '/data/topic-70', 1],
    ['syncDir', '/data/topic-70', 1],
    ['syncDir', '/data', LOGS],
  ])('leave no files behind if %s of %s fails', (failing, failingPath, failures) => {
    const world = new SimWorld(1)
    const opened = openDirectory(world)
    world.disk.fault = (operation, path) => (operation === failing && path === failingPath ? 'EMFILE' : undefined)
    expect(complete(world, createAll(opened)).errors).toHaveLength(failures)
    expect(world.disk.has('/data/topic-70')).toBe(false)
  })

  it.each([
    ['fsync', 0],
    ['fsync', 500],
    ['pagecache', 0],
    ['pagecache', 500],
  ] as const)(
    'are neither created after a shutdown nor damaged by it (%s, from offset %i)',
    (flushMode, startOffset) => {
      using _ = overrideLimits({ parallelCreations: 2 })
      const world = new SimWorld(1)
      const { directory } = openDirectory(world, { flushMode })
      let reported = 0
      for (let partition = 0; partition < LOGS; partition++) {
        const request = { topic: 'topic', topicId: TOPIC_ID, partition, config: SMALL, startOffset }
        directory.create({ ...request, events: new Reports() }, () => reported++)
      }
      world.until(() => reported > 0)
      world.awaitCall<void>((done) => directory.close(done))
      let begun = 0
      world.disk.fault = (operation) => void (begun += Number(operation === 'mkdir'))
      world.until(() => reported === LOGS)
      // Only `mkdir` calls that were already in flight may run after the shutdown.
      expect(begun).toBeLessThanOrEqual(2)
      expect(openDirectory(new SimWorld(2, world.disk), { flushMode }).found.damaged).toEqual([])
    },
  )

  it('get no records of deleted logs with the same names', () => {
    const world = new SimWorld(1)
    const opened = openDirectory(world)
    const { logs } = complete(world, createAll(opened))
    world.run(20_000_000)
    for (const log of logs) opened.directory.delete(log)
    const created = complete(world, createAll(opened, 1))
    expect(created.errors).toEqual([])
    expectSurvival(world, created, 'all', 1)
  })
})
