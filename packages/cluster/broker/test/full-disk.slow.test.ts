import { ErrorCode, type File, IoError, type Volume } from '@millrace/base'
import { MemoryDisk } from '@millrace/runtime'
import { describe, expect, it } from 'vitest'
import { bigBatch, Cluster, eventually, type TestBroker } from './cluster.ts'
import { promised } from './promised.ts'

const MIB = 2 ** 20
const { NONE, KAFKA_STORAGE_ERROR, NOT_ENOUGH_REPLICAS } = ErrorCode
const OTHER = '/other'

/** Starts brokers on 20 MiB disks, which refuse records while less than 8 MiB is free. */
// oxlint-disable-next-line max-params -- two of them are optional.
async function small(
  seed: string,
  brokers: number,
  flushMode: 'fsync' | 'pagecache' = 'fsync',
  more: [string, string][] = [],
): Promise<Cluster> {
  const properties = new Map([
    ['log.dir.min.free.bytes', String(8 * MIB)],
    ['journal.file.bytes', String(MIB)],
    ...more,
  ])
  const cluster = new Cluster(seed, brokers, { properties, flushMode })
  for (const broker of cluster.brokers) broker.disk = new MemoryDisk({ clock: broker.clock, quotaBytes: 20 * MIB })
  await Promise.all(cluster.brokers.map((broker) => broker.start()))
  return cluster
}

/** Fills the disk as another program would, until only `leaving` bytes are free. */
async function fill({ disk }: TestBroker, leaving: number): Promise<void> {
  const free = (await promised<Volume>((done) => disk.volume('/', done))).freeBytes
  const file = await promised<File>((done) => disk.open(OTHER, 'append', done))
  file.appendBlocking([new Uint8Array(Math.max(0, free - leaving))])
}

const makeRoom = ({ disk }: TestBroker): void => disk.remove(OTHER, () => undefined)

describe('a broker whose disk is full', () => {
  it('loses its leaderships, and the new leaders accept writes at once', async () => {
    await using cluster = await small('hands-over', 3)
    await cluster.topic('t', [1, 2, 3], { 'min.insync.replicas': '2', 'retention.ms': '-1' })
    expect((await cluster.broker(1).produce('t', ['a'])).error).toBe(NONE)
    await fill(cluster.broker(1), 4 * MIB)
    await eventually(() => expect(cluster.controller.partition('t')).toMatchObject({ leader: 2, isr: [2, 3] }))
    // The failover must happen well before `replica.lag.time.max.ms`.
    await eventually(async () => expect((await cluster.broker(2).produce('t', ['b'])).error).toBe(NONE), 500)
    makeRoom(cluster.broker(1))
    await eventually(() => expect(cluster.broker(1).log.lines.at(-1)?.event).toMatch(/^enough space is free again/))
    cluster.broker(1).clock.jump(10_000)
    await cluster.isr('t', [1, 2, 3])
    expect(await cluster.broker(2).read('t')).toEqual(['a', 'b'])
  })

  it('leaves the ISR as a follower, and writes are refused below min.insync.replicas', async () => {
    await using cluster = await small('follower', 2)
    await cluster.topic('one', [1, 2])
    await cluster.topic('two', [1, 2], { 'min.insync.replicas': '2' })
    await fill(cluster.broker(2), 4 * MIB)
    await cluster.isr('one', [1])
    await cluster.isr('two', [1])
    expect((await cluster.broker(1).produce('one', ['a'])).error).toBe(NONE)
    expect((await cluster.broker(1).produce('two', ['a'])).error).toBe(NOT_ENOUGH_REPLICAS)
  })

  it('serves reads if it has the only replica, until retention makes room', async () => {
    // Use page-cache mode, because journal files would fill half of this small disk.
    await using cluster = await small('alone', 1, 'pagecache')
    const settings = { 'retention.ms': '-1', 'retention.bytes': String(MIB), 'segment.bytes': String(MIB) }
    await cluster.topic('t', [1], { ...settings, 'file.delete.delay.ms': '3600000' })
    const broker = cluster.broker(1)
    let written = 0
    await eventually(async () => {
      for (; (await broker.append('t', bigBatch(900_000))).error === NONE; written++);
      expect(
        broker.log.lines.some(({ event }) => event.startsWith('less than 8 MiB (log.dir.min.free.bytes) is free')),
      ).toBe(true)
    })
    expect(written).toBeGreaterThan(5)
    await eventually(async () => expect((await broker.append('t', bigBatch(10))).error).toBe(NONE))
    expect(broker.replica('t').sizeBytes).toBeLessThan(4 * MIB)
    expect(broker.log.lines.filter(({ level }) => level === 'error')).toHaveLength(1)
  })

  it('starts, serves reads, and accepts records again when there is room', async () => {
    await using cluster = await small('starts', 1)
    await cluster.topic('t', [1], { 'retention.ms': '-1' })
    const broker = cluster.broker(1)
    await broker.produce('t', ['a'])
    broker.kill()
    await fill(broker, 100_000)
    await broker.start()
    await eventually(async () => expect(await broker.read('t')).toEqual(['a']))
    await eventually(async () => expect((await broker.produce('t', ['b'])).error).toBe(KAFKA_STORAGE_ERROR))
    makeRoom(broker)
    await eventually(async () => expect((await broker.produce('t', ['c'])).error).toBe(NONE))
    expect(broker.fatal).toBeNull()
  })
})

it('a replica whose log cannot be truncated on a full disk tries again', async () => {
  await using cluster = await Cluster.started('cut-later', 2)
  await cluster.topic('t', [1, 2], { 'retention.ms': '-1' })
  const [first, second] = cluster.brokers as [TestBroker, TestBroker]
  await first.produce('t', ['a'])
  // Write records that the next leader will not have.
  second.kill()
  expect((await first.produce('t', ['b'], 1)).error).toBe(NONE)
  first.kill()
  await second.start()
  cluster.controller.force('t', { leader: 2, isr: [2], recovering: false })
  await eventually(async () => expect((await second.produce('t', ['c'])).error).toBe(NONE))
  await first.start()
  const { log } = first.replica('t') as unknown as { log: { truncate(offset: number): void } }
  const truncate = log.truncate.bind(log)
  let refused = 0
  log.truncate = (offset) => {
    if (refused++ < 1) throw new IoError('ENOSPC', '/data', 'no space left')
    truncate(offset)
  }
  await cluster.isr('t', [1, 2])
  expect([refused, first.fatal]).toEqual([2, null])
  cluster.controller.force('t', { leader: 1 })
  await eventually(async () => expect(await first.read('t')).toEqual(['a', 'c']))
})

describe.concurrent.each(['fsync', 'pagecache'] as const)('a follower whose disk is full, in %s mode,', (flushMode) => {
  it.each([0, 1])("adopts the leader's log start and frees its space when it is %i records behind", async (behind) => {
    await using cluster = await small('adopts', 2, flushMode, [['log.retention.check.interval.ms', '100']])
    const [leader, follower] = [cluster.broker(1), cluster.broker(2)]
    // Give the leader a larger disk. Until a checkpoint, records are stored in both the journal and the log, and the
    // two copies could fill the small disk.
    await leader.stop()
    leader.disk = new MemoryDisk({ clock: leader.clock })
    await leader.start()
    await cluster.topic('t', [1, 2], { 'retention.ms': '-1' })
    for (let i = 0; i < 5; i++) expect((await leader.append('t', bigBatch(MIB))).error).toBe(NONE)
    await fill(follower, 7.5 * MIB)
    await cluster.isr('t', [1])
    for (let i = 0; i < behind; i++) await leader.produce('t', ['a'])
    expect(await new Promise((resolve) => leader.replica('t').deleteRecords(-1, resolve))).toBe(NONE)
    await eventually(() => expect(follower.running.status().directories[0]?.state).toBe('online'), 15_000)
    follower.clock.jump(10_000)
    await cluster.isr('t', [1, 2])
  })
})
