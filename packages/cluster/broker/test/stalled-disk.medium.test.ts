import { ErrorCode, IoError } from '@millrace/base'
import type { PersistentFault } from '@millrace/sim-world'
import { describe, expect, it, vi } from 'vitest'
import { bigBatch } from './cluster.ts'
import { VirtualCluster } from './virtual-cluster.ts'

const { NONE, KAFKA_STORAGE_ERROR, REQUEST_TIMED_OUT } = ErrorCode
const HANGS = { affects: (path: string) => path.startsWith('/data'), extraUs: Number.POSITIVE_INFINITY }
const MORE = { path: '/more', directoryId: 'AAAAAAAAAAAAAAAAAAAAAQ' }
/** Long timeouts ensure that only a disk stall removes a follower from the ISR. */
const SETTINGS = { replicaLagTimeMaxMs: 600_000, controlledShutdownTimeoutMs: 600_000 }

async function started(seed: string, replicas: readonly number[]): Promise<VirtualCluster> {
  const cluster = new VirtualCluster(seed, replicas.length, new Map(), SETTINGS)
  await cluster.topic('t', [replicas])
  expect(await cluster.produce(1, 't')).toBe(NONE)
  return cluster
}

async function restart(cluster: VirtualCluster, id: number): Promise<void> {
  await cluster.stop(id)
  cluster.start(id)
  await cluster.pass(2_000)
}

/**
 * Makes journal writes in `/data` fail, and triggers one by appending to `t`. The existing fault `hanging` is edited in
 * place, because replacing it would release the disk calls that it is blocking.
 */
async function failJournal(cluster: VirtualCluster, hanging: PersistentFault): Promise<void> {
  Object.assign(hanging, { affects: (path: string) => path.startsWith('/data/journal'), extraUs: 0, fails: 'append' })
  expect(await cluster.produce(1, 't')).toBe(KAFKA_STORAGE_ERROR)
  expect(cluster.directories(1)).toMatchObject([{ state: 'offline' }, { state: 'online' }])
}

describe('a broker whose disk hangs', () => {
  it('hands its leaderships over, and returns later after each relapse', async () => {
    const cluster = await started('leader', [1, 2])
    const partition = () => cluster.controller.partition('t')
    cluster.setPersistentFault(1, HANGS)
    expect(await cluster.produce(1, 't')).toBe(KAFKA_STORAGE_ERROR)
    await cluster.pass(500)
    expect(partition()).toMatchObject({ leader: 2, isr: [2] })
    expect(cluster.directories(1)).toMatchObject([{ state: 'stalled' }])
    expect(cluster.broker(1).context.replicas.directories()).toMatchObject([{ error: REQUEST_TIMED_OUT }])
    const isTrustedAfter = async (ms: number): Promise<boolean> => {
      cluster.setPersistentFault(1, null)
      await cluster.pass(ms)
      return cluster.controller.image.brokers.get(1)?.fullDirectories.length === 0
    }
    expect([await isTrustedAfter(8_000), await isTrustedAfter(4_000)]).toEqual([false, true])
    expect(await cluster.until(() => partition().isr.length === 2)).toBe(true)
    cluster.setPersistentFault(1, HANGS)
    expect(await cluster.produce(2, 't')).toBe(NONE)
    expect([await isTrustedAfter(18_000), await isTrustedAfter(4_000)]).toEqual([false, true])
  })

  it('creates a log in the assigned directory, if that recovers while the broker is fenced', async () => {
    const cluster = await started('assigned', [1, 2])
    const { controller } = cluster
    cluster.moreLogDirs = [MORE]
    await restart(cluster, 2)
    const { epoch, directories } = controller.image.brokers.get(2)!
    const unwritable = (fullDirectories: readonly string[]) => {
      const same = { fenced: -1, shuttingDown: -1, directories: null, offlineDirectories: null, generations: null }
      controller.commit([
        { name: 'brokerChange', value: { ...same, brokerId: 2, brokerEpoch: epoch, fullDirectories } },
      ])
    }
    // Drop the broker's heartbeats, so that it stays fenced.
    const heartbeats = vi.spyOn(controller as unknown as { heartbeat(): void }, 'heartbeat').mockReturnValue()
    controller.fence(2)
    unwritable(directories.slice(0, 1))
    controller.createTopic('new', [[1, 2]])
    await cluster.pass(200)
    unwritable([])
    heartbeats.mockRestore()
    expect(await cluster.until(() => controller.partition('new').isr.length === 2)).toBe(true)
    expect(cluster.named(2, 'new').directory.directoryId).toBe(controller.partition('new').directories[1])
  })

  it('returns at once if a partition cannot accept writes without it, also after a relapse', async () => {
    const cluster = await started('needed', [1, 2])
    cluster.controller.createTopic('both', [[1, 2]], { 'min.insync.replicas': '2' })
    await cluster.pass(1_000)
    for (let stalls = 0; stalls < 3; stalls++) {
      cluster.setPersistentFault(2, HANGS)
      expect(await cluster.produce(1, 't')).toBe(NONE)
      await cluster.until(() => cluster.directories(2)[0]?.state === 'stalled')
      await cluster.pass(500)
      cluster.setPersistentFault(2, null)
      await cluster.pass(2_000)
      expect(cluster.controller.image.brokers.get(2)?.fullDirectories).toEqual([])
      await cluster.until(() => cluster.controller.partition('both').isr.length === 2)
      await cluster.pass(100)
      expect(await cluster.produce(1, 'both')).toBe(NONE)
    }
  })

  it('creates a topic on its other disk while the directory of a deleted one with that name hangs', async () => {
    const cluster = await started('again', [1])
    cluster.moreLogDirs = [MORE]
    await restart(cluster, 1)
    cluster.setPersistentFault(1, HANGS)
    await cluster.topic('u', [[1], [1]])
    expect(await cluster.until(() => cluster.directories(1)[0]?.state === 'stalled')).toBe(true)
    cluster.controller.deleteTopic('u')
    await cluster.pass(500)
    await cluster.topic('u', [[1], [1]])
    expect([0, 1].map((partition) => cluster.named(1, 'u', partition).directory?.path)).toEqual(['/more', '/more'])
  })

  it('keeps a partition that nobody else has, and fails the reads that wait for the disk', async () => {
    const cluster = await started('alone', [1])
    await restart(cluster, 1)
    const replica = cluster.named(1, 't')
    const limits = { maxBytes: 1 << 20, currentLeaderEpoch: -1, isolation: 0 } as const
    const read = () => cluster.answer<IoError | null>((answered) => replica.read(0, limits, answered))
    const search = () => cluster.answer((answered) => replica.offsetForTimestamp(0, limits, answered))
    cluster.setPersistentFault(1, HANGS)
    expect([(await read())?.code, (await read())?.code, await search()]).toEqual([
      'EAGAIN',
      'EAGAIN',
      KAFKA_STORAGE_ERROR,
    ])
    cluster.setPersistentFault(1, null)
    await cluster.pass(500)
    expect([await cluster.produce(1, 't'), await search()]).toEqual([NONE, NONE])
  })

  it('reports a read as abandoned also if the disk has failed meanwhile, so that its memory is not reused', async () => {
    const cluster = await started('dying', [1])
    cluster.moreLogDirs = [MORE]
    await restart(cluster, 1)
    const replica = cluster.named(1, 't')
    const limits = { maxBytes: 1 << 20, currentLeaderEpoch: -1, isolation: 0 } as const
    const errors: (string | undefined)[] = []
    cluster.setPersistentFault(1, HANGS)
    replica.read(0, limits, (error) => errors.push(error?.code))
    vi.spyOn(replica.log, 'append').mockImplementation(() => {
      throw new IoError('EIO', '/data', 'input/output error')
    })
    expect(await cluster.produce(1, 't')).toBe(KAFKA_STORAGE_ERROR)
    expect(cluster.directories(1)).toMatchObject([{ state: 'offline' }, { state: 'online' }])
    await cluster.until(() => errors.length > 0)
    expect(errors).toEqual(['EAGAIN'])
  })

  it('gives up a read that hangs also after a write of the journal has failed', async () => {
    const cluster = await started('journal', [1])
    cluster.moreLogDirs = [MORE]
    await restart(cluster, 1)
    const limits = { maxBytes: 1 << 20, currentLeaderEpoch: -1, isolation: 0 } as const
    const errors: (string | undefined)[] = []
    const fault = { ...HANGS }
    cluster.setPersistentFault(1, fault)
    cluster.named(1, 't').read(0, limits, (error) => errors.push(error?.code))
    await failJournal(cluster, fault)
    await cluster.until(() => errors.length > 0)
    expect(errors).toEqual(['EAGAIN'])
  })

  it('stops even if a generation file write hangs on a disk whose journal has failed', async () => {
    const cluster = await started('stamp', [1])
    cluster.moreLogDirs = [MORE]
    await restart(cluster, 1)
    expect(await cluster.produce(1, 't')).toBe(NONE)
    const affects = vi.fn((path: string) => path.startsWith('/data/directory-stamp'))
    const fault = { ...HANGS, affects }
    cluster.setPersistentFault(1, fault)
    expect(await cluster.until(() => affects.mock.results.some(({ value }) => value === true))).toBe(true)
    await failJournal(cluster, fault)
    await cluster.stop(1)
  })

  it('fails the batches that wait for the disk, so that their requests hold no memory', async () => {
    const cluster = await started('staged', [1])
    const replica = cluster.named(1, 't')
    cluster.setPersistentFault(1, HANGS)
    for (let at = 0; at < 34; at++) replica.produced.append(bigBatch(1_000_000), 0, () => {})
    await cluster.pass(100)
    const answer = cluster.produce(1, 't')
    let isReleased = false
    expect(replica.produced.awaitDrain(() => (isReleased = true))).toBe(true)
    // `hasStaged` must be true here, or the request's buffer would be reused while the batch still needs it.
    expect(replica.produced.hasStaged).toBe(true)
    expect([await answer, isReleased, replica.produced.hasStaged]).toEqual([KAFKA_STORAGE_ERROR, true, false])
  })

  it('shuts down cleanly', async () => {
    const cluster = await started('stop', [1, 2])
    cluster.setPersistentFault(1, HANGS)
    await cluster.stop(1)
    expect(cluster.log.lines.map(({ event }) => event)).toContain('leaderships handed over')
  })

  it('starts with its other disk', async () => {
    const cluster = await started('start', [1])
    cluster.moreLogDirs = [MORE]
    cluster.kill(1)
    cluster.setPersistentFault(1, HANGS)
    cluster.start(1)
    expect(await cluster.until(() => cluster.broker(1).status().serving)).toBe(true)
    expect(cluster.directories(1)).toMatchObject([{ state: 'offline' }, { state: 'online' }])
  })

  it.each(['directory-stamp', 'broker-epoch'])('starts if the hang begins at its file %s', async (file) => {
    const cluster = await started(file, [1])
    cluster.moreLogDirs = [MORE]
    await cluster.stop(1)
    cluster.setPersistentFault(1, { ...HANGS, affects: (path) => path.startsWith(`/data/${file}`) })
    cluster.start(1)
    expect(await cluster.until(() => cluster.broker(1).status().serving)).toBe(true)
    expect(cluster.directories(1)).toMatchObject([{ state: 'stalled' }, { state: 'online' }])
  })

  it('goes on following on its other disk, before the stall is noticed', async () => {
    const cluster = await started('follower', [1, 2])
    cluster.moreLogDirs = [MORE]
    await restart(cluster, 2)
    await cluster.topic('u', [
      [1, 2],
      [1, 2],
    ])
    const hanging = cluster.named(2, 'u', 0).directory.path === '/data' ? 0 : 1
    cluster.setPersistentFault(2, HANGS)
    for (let at = 0; at < 10; at++) cluster.named(1, 'u', hanging).produced.append(bigBatch(1_000_000), 1, () => {})
    await cluster.pass(2_000)
    expect(await cluster.produce(1, 'u', 1 - hanging)).toBe(NONE)
    expect(cluster.directories(2)).toMatchObject([{ state: 'online' }, { state: 'online' }])
    expect(cluster.controller.partition('u', 1 - hanging).isr).toEqual([1, 2])
  })
})
