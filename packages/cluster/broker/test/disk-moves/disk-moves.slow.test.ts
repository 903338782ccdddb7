import { ErrorCode } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { stateRecords } from '../../../metadata/src/balancer/stored.ts'
import { configRecord } from '../../../metadata/src/image/snapshot.ts'
import type { ReplicaSlice } from '../../src/index.ts'
import { batchOf, SETTINGS } from '../cluster.ts'
import { VirtualCluster } from '../virtual-cluster.ts'
import { VirtualPartition } from '../virtual-partition.ts'

const RATE = 'replica.alter.log.dirs.io.max.bytes.per.second'
const MORE = { path: '/more', directoryId: 'AAAAAAAAAAAAAAAAAAAABQ' }

/** Starts broker 1 with the only replica of `t-0` in `/data`, and a second, empty log directory `/more`. */
async function started(seed: string, flushMode: 'fsync' | 'pagecache' = 'fsync') {
  const cluster = new VirtualCluster(seed, 2, new Map(), { ...SETTINGS, flushMode })
  const context = () => cluster.broker(1).context
  const serving = async (): Promise<void> => {
    const leads = () => typeof cluster.named(1, 't') !== 'number' && cluster.named(1, 't').leaderError() === 0
    expect(await cluster.until(leads)).toBe(true)
  }
  const write = async (batches: number): Promise<void> => {
    for (let at = 0; at < batches; at++)
      expect(
        await cluster.answer((done) => cluster.named(1, 't').produced.append(batchOf([`${at}`.repeat(500)]), -1, done)),
      ).toBe(0)
  }
  const restart = async (moreLogDirs = [MORE]): Promise<void> => {
    await cluster.stop(1)
    cluster.moreLogDirs = moreLogDirs
    cluster.start(1)
    await serving()
  }
  await cluster.topic('t', [[1]])
  await write(10)
  await restart()
  const directories = (path: string) => cluster.hardware(1).storage.directories(path)
  return {
    cluster,
    write,
    restart,
    folders: directories,
    futures: () => context().logDirMoves.futureReplicas(),
    move: (path: string, topic = 't') =>
      cluster.answer((done) => context().logDirMoves.alter([{ topic, partition: 0, path }], ([error]) => done(error))),
    configure: (name: string, value: string): Promise<void> => {
      const resources = [{ kind: 4, name: '1', operations: [{ name, value, operation: 'set' as const }] }]
      cluster.controller.decide({ kind: 'incrementalAlterConfigs', resources, validateOnly: false })
      return cluster.pass(100)
    },
    read: async (): Promise<string> => {
      const replica = cluster.named(1, 't')
      const { log } = replica
      const slice = await cluster.answer<Pick<ReplicaSlice, 'parts'>>((done) => {
        const now = log.read(log.logStart, 1 << 20, log.endOffset, (_, later) => done(later))
        if (now !== null) done(now)
      })
      return `${log.logStart}-${log.endOffset} ${Buffer.concat(slice.parts).toString('base64')}`
    },
    /** Waits for all moves to finish, and returns the directories that contain the log. */
    settled: async (): Promise<readonly string[]> => {
      await serving()
      expect(await cluster.until(() => context().logDirMoves.futureReplicas().length === 0)).toBe(true)
      await cluster.pass(1_200)
      expect(cluster.controller.partition('t').directories).toEqual([cluster.named(1, 't').directory.directoryId])
      return ['/data', '/more'].filter((path) => directories(path).includes('t-0'))
    },
  }
}

describe.each(['fsync', 'pagecache'] as const)('in %s mode', (flushMode) => {
  it('a disk is added, filled, emptied and removed without any replica being suspected of data loss', async () => {
    const { cluster, move, settled, write, read, restart } = await started('retire', flushMode)
    expect([await move('/more/'), await settled()]).toEqual([0, ['/more']])
    await write(3)
    await cluster.answer((done) => cluster.named(1, 't').deleteRecords(4, done))
    const records = await read()
    expect([await move('/data'), await settled()]).toEqual([0, ['/data']])
    await restart([])
    expect(await read()).toBe(records)
    expect(cluster.controller.partition('t')).toMatchObject({ isr: [1], staleLeaderEpoch: 0, lostToEpoch: 0 })
    const restarts = cluster.controller.received.filter((frame) => frame.kind === 'register').slice(2)
    expect(restarts.map(({ previousBrokerEpoch }) => previousBrokerEpoch >= 0)).toEqual([true, true])
  })
})

it.each(['kill', 'power failure'])('a move continues after a %s at any step, and leaves one log', async (crash) => {
  const { cluster, move, settled, write, read, futures, folders } = await started(crash)
  let crashes = 0
  for (let steps = 0, late = 0; late < 3; steps += 3) {
    const path = ++crashes % 2 === 1 ? '/more' : '/data'
    await write(1)
    const records = await read()
    await move(path)
    let left = steps
    await cluster.until(() => left-- <= 0)
    if (futures().length === 0) late++
    cluster.kill(1)
    if (crash !== 'kill') cluster.hardware(1).storage.powerCut()
    cluster.start(1)
    expect([steps, await settled(), await read()]).toEqual([steps, [path], records])
  }
  expect(crashes).toBeGreaterThan(20)
  expect([...folders('/data'), ...folders('/more')]).not.toContain('stray')
})

describe('a throttled move', () => {
  async function throttled() {
    const rig = await started('throttled')
    await rig.configure(RATE, '1000')
    await rig.move('/more')
    await rig.cluster.pass(2_000)
    return rig
  }

  it('shows its progress, accepts appends, and follows a new rate', async () => {
    const { futures, write, read, configure, settled } = await throttled()
    expect(futures()).toMatchObject([{ path: '/more', topic: 't', partition: 0, lag: 7 }])
    await write(5)
    const records = await read()
    await configure(RATE, '1000000')
    expect([await settled(), await read()]).toEqual([['/more'], records])
  })

  it('is cancelled by a request for the current directory, even a cordoned one', async () => {
    const { move, settled, folders, configure } = await throttled()
    await configure('cordoned.log.dirs', '/data')
    expect([await move('/data'), await settled(), folders('/more/future-replicas')]).toEqual([0, ['/data'], []])
  })

  it('is given up if the target fails', async () => {
    const { cluster, settled, write } = await throttled()
    cluster
      .hardware(1)
      .storage.setPersistentFault({ affects: (path) => path.startsWith('/more/future'), fails: 'append' })
    expect(await settled()).toEqual(['/data'])
    expect(cluster.directories(1).map(({ state }) => state)).toEqual(['online', 'offline'])
    await write(1)
  })

  it('is given up if the target fills, and frees its space', async () => {
    const { cluster, settled, folders } = await throttled()
    const { storage } = cluster.hardware(1)
    storage.faults = { ...storage.faults, fullPer100k: 100_000 }
    expect([await settled(), folders('/more/future-replicas')]).toEqual([['/data'], []])
    expect(cluster.log.lines.map(({ event }) => event).join()).toContain('cannot move the replica')
  })
})

it('a copy keeps showing progress after segments that it has copied are deleted', async () => {
  const { cluster, move, configure, futures } = await started('shrinking')
  cluster.controller.commit([configRecord({ kind: 'topic', name: 't' }, 'segment.bytes', '1048576')])
  await configure(RATE, '20000')
  for (const bytes of [900_000, 800_000])
    await cluster.answer((done) => cluster.named(1, 't').produced.append(batchOf(['x'.repeat(bytes)]), -1, done))
  await move('/more')
  await cluster.pass(60_000)
  await cluster.answer((done) => cluster.named(1, 't').deleteRecords(11, done))
  await cluster.pass(5_000)
  expect(cluster.named(1, 't').log.sizeBytes).toBeLessThan(900_000)
  const [before] = futures()
  await cluster.pass(5_000)
  expect(futures()[0]?.sizeBytes).toBeGreaterThan(before?.sizeBytes ?? Infinity)
})

it('a move that is cancelled while the controller decides ends in the source', async () => {
  const { cluster, move, settled, write } = await started('late')
  await cluster.pass(1_000)
  cluster.controller.holdsMetadata = true
  await move('/more')
  expect(await cluster.until(() => cluster.controller.partition('t').directories[0] === MORE.directoryId)).toBe(true)
  expect(await move('/data')).toBe(0)
  cluster.controller.holdsMetadata = false
  cluster.controller.force('t', {})
  expect(await settled()).toEqual(['/data'])
  await write(1)
})

it('a disk that is too slow for the last pass suspends the replica only once', async () => {
  const { cluster, move, settled } = await started('slow target')
  const { leaderEpoch } = cluster.controller.partition('t')
  cluster.hardware(1).storage.setPersistentFault({ affects: (path) => path.startsWith('/more'), extraUs: 400_000 })
  await move('/more')
  await cluster.pass(120_000)
  expect([await settled(), cluster.controller.partition('t').leaderEpoch]).toEqual([['/data'], leaderEpoch + 1])
  expect(cluster.log.lines.map(({ event }) => event).join()).toContain('a disk is too slow')
})

it('a bad sector in a source that is mounted below the target leaves the target online', async () => {
  const { cluster, move, settled, restart } = await started('nested')
  await restart([{ ...MORE, path: '/data/inner' }])
  await move('/data/inner')
  await settled()
  expect(cluster.hardware(1).storage.corrupt('/data/inner/t-0/00000000000000000000.log', 'unreadable')).toBe(true)
  await move('/data')
  await cluster.pass(3_000)
  expect(cluster.directories(1)[0]).toMatchObject({ path: '/data', state: 'online' })
})

it('writes wait for followers that switch disks, and are not rejected for min.insync.replicas', async () => {
  const partition = await VirtualPartition.created('followers', { 'min.insync.replicas': '3' })
  const { cluster } = partition
  await cluster.topic('other', [[1, 2]])
  for (const id of [2, 3]) {
    await cluster.stop(id)
    cluster.moreLogDirs = [{ ...MORE, directoryId: `AAAAAAAAAAAAAAAAAAA${id}BQ` }]
    cluster.start(id)
    await partition.inSync()
  }
  await cluster.until(() => cluster.named(1, 't').machine.enoughReplicas)
  const errors: ErrorCode[] = []
  for (const id of [2, 3]) {
    cluster.broker(id).context.logDirMoves.alter([{ topic: 't', partition: 0, path: '/more' }], () => {})
    for (let write = 0; write < 300; write++) {
      cluster.named(1, 't').produced.append(batchOf(['a']), -1, (error) => errors.push(error))
      await cluster.pass(5)
    }
    expect(partition.replica(id)?.directory.path).toBe('/more')
  }
  await cluster.pass(1_000)
  expect([errors.length, ...new Set(errors)]).toEqual([600, ErrorCode.NONE])
})

it('a replica that arrives later gets the requested directory', async () => {
  const { cluster, move } = await started('arrival')
  await cluster.topic('u', [[2]])
  expect(await move('/data', 'u')).toBe(ErrorCode.REPLICA_NOT_AVAILABLE)
  cluster.controller.decide({
    kind: 'alterReassignments',
    partitions: [{ topic: 'u', partition: 0, replicas: [1] }],
    mayChangeFactor: false,
  })
  await cluster.pass(5_000)
  expect(cluster.named(1, 'u').directory.path).toBe('/data')
})

it('refuses unknown and cordoned directories, and unknown partitions', async () => {
  const { move, configure } = await started('refusals')
  await configure('cordoned.log.dirs', '/more')
  expect([await move('/else'), await move('/more'), await move('/data', 'none')]).toEqual([
    ErrorCode.LOG_DIR_NOT_FOUND,
    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ])
})

it('the assignment is corrected if the log is in another directory', async () => {
  const { cluster, settled } = await started('misplaced')
  const { topicId, leaderEpoch } = cluster.controller.partition('t')
  const assignments = [{ topicId, partition: 0, leaderEpoch, directoryId: MORE.directoryId }]
  const { brokerEpoch } = cluster.broker(1).status()
  cluster.controller.decide({ kind: 'reportDisks', brokerId: 1, brokerEpoch, logDirs: [], assignments })
  await cluster.pass(3_000)
  expect(await settled()).toEqual(['/data'])
})

it.each(['/more', '/data'])(
  'a log newer than the restored source and metadata is kept if it is wanted in %s',
  async (path) => {
    const { cluster, move, settled, write, configure, folders } = await started('restored')
    const { directoryId } = cluster.named(1, 't').directory
    await configure(RATE, '1000')
    await move('/more')
    const backup = cluster.backup(1)
    await settled()
    await write(3)
    await move(path)
    const { brokerEpoch } = cluster.broker(1).status()
    const { topicId, leaderEpoch } = cluster.controller.partition('t')
    const assignments = [{ topicId, partition: 0, leaderEpoch, directoryId }]
    await cluster.pass(100)
    cluster.controller.decide({ kind: 'reportDisks', brokerId: 1, brokerEpoch, logDirs: [], assignments })
    cluster.kill(1)
    const mount = cluster.hardware(1).storage.unmount('/more')
    backup.restore()
    mount?.()
    cluster.start(1)
    expect(await settled()).toEqual(['/data'])
    expect(folders('/more/stray')).toHaveLength(1)
  },
)

it('replicas that have moved at the same time survive a power failure', async () => {
  const { cluster, settled } = await started('parallel')
  const partitions = Array.from({ length: 24 }, (_, at) => at)
  await cluster.topic(
    'u',
    partitions.map(() => [1]),
  )
  for (const partition of partitions) await cluster.produce(1, 'u', partition)
  for (const path of ['/more', '/data', '/more']) {
    const targets = partitions.map((partition) => ({ topic: 'u', partition, path }))
    await cluster.answer((done) => cluster.broker(1).context.logDirMoves.alter(targets, done))
    await settled()
    cluster.kill(1)
    cluster.hardware(1).storage.powerCut()
    cluster.start(1)
    await settled()
    const replicas = partitions.map((partition) => cluster.named(1, 'u', partition))
    expect(replicas.map(({ directory, log }) => [directory.path, log.endOffset])).toEqual(
      partitions.map(() => [path, 1]),
    )
  }
})

describe('the balancer', () => {
  /** Sets up unbalanced disks: two replicas of about 6 kB in `/data`, and none in `/more`. */
  async function uneven() {
    const rig = await started('balancer')
    const { cluster, configure } = rig
    await configure('cordoned.log.dirs', '/more')
    await cluster.topic('u', [[1]])
    await cluster.answer((done) => cluster.named(1, 'u').produced.append(batchOf(['u'.repeat(6_000)]), -1, done))
    const settings = { enable: 'true', 'delay.ms': '0', 'disk.min.gap.bytes': '1000', 'bytes.per.second': '1024' }
    cluster.controller.commit([
      ...Object.entries(settings).map(([name, value]) =>
        configRecord({ kind: 'broker', name: '' }, `auto.balance.${name}`, value),
      ),
      ...stateRecords(cluster.controller.image, {
        status: { state: 'balanced', reason: null },
        moves: new Map(),
        lost: new Set(),
        bytesPerSecond: 1024,
      }),
    ])
    return { ...rig, uncordon: () => configure('cordoned.log.dirs', '') }
  }

  it('copies at auto.balance.bytes.per.second', async () => {
    const { cluster, uncordon, futures, settled } = await uneven()
    await uncordon()
    await cluster.pass(3_000)
    expect(futures()).toMatchObject([{ topic: 't', path: '/more' }])
    expect(await settled()).toEqual(['/more'])
  })

  it.each([
    { bytesPerSecond: 100_000, path: '/more' },
    { bytesPerSecond: 600_000, path: '/data' },
  ])('ends a move at 400 kB/s in $path if $bytesPerSecond B/s are written', async ({ bytesPerSecond, path }) => {
    const { cluster, uncordon, futures, settled } = await uneven()
    const append = (topic: string, bytes: number) =>
      cluster.answer((done) => cluster.named(1, topic).produced.append(batchOf(['x'.repeat(bytes)]), -1, done))
    cluster.controller.commit([configRecord({ kind: 'broker', name: '' }, 'auto.balance.bytes.per.second', '400000')])
    for (const topic of ['t', 't', 'u', 'u']) await append(topic, 700_000)
    await uncordon()
    expect(await cluster.until(() => futures().length > 0)).toBe(true)
    const isMoving = () => futures().some(({ topic }) => topic === 't')
    for (let second = 0; second < 30 && isMoving(); second++) {
      await append('t', bytesPerSecond)
      await cluster.pass(1_000)
    }
    expect([isMoving(), await settled()]).toEqual([false, [path]])
  })

  it('cancels a move when its topic is excluded', async () => {
    const { cluster, uncordon, futures, settled } = await uneven()
    await uncordon()
    await cluster.pass(3_000)
    expect(futures()).toMatchObject([{ topic: 't' }])
    cluster.controller.commit([configRecord({ kind: 'broker', name: '' }, 'auto.balance.excluded.topics', 't,u')])
    expect(await settled()).toEqual(['/data'])
  })
})
