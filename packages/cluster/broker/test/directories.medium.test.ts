import { type DirEntry, type Disk, ErrorCode, IoError, readSmallFile, replaceSmallFile } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { Cluster, eventually, type TestBroker } from './cluster.ts'
import { promised } from './promised.ts'
import { DirectoryQueues } from '../src/directories/directory-queues.ts'
import type { LogDirectories } from '../src/directories/log-directories.ts'
import type { LogDirectory } from '../src/directories/log-directory.ts'
import type { BrokerReplica } from '../src/replicas/replica.ts'

const SECOND = 'AAAAAAAAAAAAAAAAAAAABQ'

async function copyDirectory(disk: Disk, from: string, to: string): Promise<void> {
  await promised<void>((done) => disk.mkdir(to, done))
  for (const { name } of await promised<readonly DirEntry[]>((done) => disk.list(from, done))) {
    const content = await promised<Uint8Array | null>((done) => readSmallFile(disk, `${from}/${name}`, done))
    await promised(replaceSmallFile(disk, to, name, content ?? new Uint8Array()))
  }
}

describe('the log of a broker', () => {
  const events = (broker: TestBroker, part: string): string[] =>
    broker.log.lines.flatMap(({ event }) => (event.includes(part) ? [event] : []))

  it('says whether a directory is new, or was closed cleanly, or is recovered after a crash', async () => {
    await using cluster = await Cluster.started('opened', 1)
    const broker = cluster.broker(1)
    expect(events(broker, 'opened')).toEqual(['log directory opened for the first time'])
    await cluster.topic('t', [1])
    await broker.stop()
    await broker.start()
    expect(events(broker, 'opened')).toEqual(['log directory opened after a clean shutdown'])
    broker.kill()
    await broker.start()
    expect(events(broker, 'opened')).toEqual(['log directory opened after a crash: 1 log recovered'])
  })

  it('says which log is used if two directories have one of the same partition', async () => {
    await using cluster = new Cluster('twice', 1)
    const broker = cluster.broker(1)
    const logDirs = [
      { path: '/data', directoryId: broker.directoryId },
      { path: '/more', directoryId: SECOND },
    ]
    await broker.start({ logDirs })
    await cluster.topic('t', [1])
    await broker.stop()
    await copyDirectory(broker.disk, '/data/t-0', '/more/t-0')
    await broker.start({ logDirs })
    expect(events(broker, 'several')).toEqual([
      'partition has several logs: using the one in /data, not the one in /more',
    ])
    await eventually(() => expect(events(broker, 'moved to stray/')).toHaveLength(1))
  })
})

describe('the only replica of a partition', () => {
  /** Writes a record, stops the broker, and copies the partition directory to its second log directory. */
  async function copied(cluster: Cluster) {
    const broker = cluster.broker(1)
    const logDirs = [
      { path: '/data', directoryId: broker.directoryId },
      { path: '/more', directoryId: SECOND },
    ]
    await broker.start({ logDirs })
    await cluster.topic('t', [1])
    await eventually(async () => expect((await broker.produce('t', ['kept'], -1)).error).toBe(ErrorCode.NONE))
    await broker.stop()
    await copyDirectory(broker.disk, '/data/t-0', '/more/t-0')
    return { broker, start: (forbidden: string | null = null) => broker.start({ logDirs }, { forbidden }) }
  }

  it('does not begin empty if its partition directory was moved to another log directory and cannot be read there', async () => {
    await using cluster = new Cluster('moved', 1)
    const { broker, start } = await copied(cluster)
    await promised<void>((done) => broker.disk.remove('/data/t-0', done))
    await start('/more/t-0')
    await broker.stop()
    const entries = await promised<readonly DirEntry[]>((done) => broker.disk.list('/data', done))
    expect(entries.map(({ name }) => name)).not.toContain('t-0')
    await start()
    await eventually(async () => expect(await broker.read('t')).toEqual(['kept']))
  })

  it('is served although a copy in another directory is quarantined', async () => {
    await using cluster = new Cluster('spoiled copy', 1)
    const { broker, start } = await copied(cluster)
    await promised(replaceSmallFile(broker.disk, '/more/t-0', 'quarantined', Buffer.from('bit rot')))
    await start()
    await eventually(async () => expect(await broker.read('t')).toEqual(['kept']))
  })
})

describe('a replica with a partition directory in another log directory', () => {
  /**
   * Writes a record to two replicas, stops both brokers, and copies the partition directory of the last leader to its
   * second log directory.
   */
  async function copied(cluster: Cluster) {
    const broker = cluster.broker(1)
    const logDirs = [
      { path: '/data', directoryId: broker.directoryId },
      { path: '/more', directoryId: SECOND },
    ]
    await Promise.all([broker.start({ logDirs }), cluster.broker(2).start()])
    await cluster.topic('t', [1, 2])
    await eventually(async () => expect((await broker.produce('t', ['kept'], -1)).error).toBe(ErrorCode.NONE))
    await cluster.broker(2).stop()
    await broker.stop()
    await copyDirectory(broker.disk, '/data/t-0', '/more/t-0')
    return { broker, start: (forbidden: string | null = null) => broker.start({ logDirs }, { forbidden }) }
  }

  it('gets no empty log while that directory cannot be read and the partition has no leader', async () => {
    await using cluster = new Cluster('hidden', 2)
    const { broker, start } = await copied(cluster)
    await promised<void>((done) => broker.disk.remove('/data/t-0', done))
    for (let starts = 0; starts < 2; starts++) {
      await start('/more/t-0')
      await broker.stop()
    }
    const entries = await promised<readonly DirEntry[]>((done) => broker.disk.list('/data', done))
    expect(entries.map(({ name }) => name)).not.toContain('t-0')
  })

  it('does not lead if its own log is quarantined', async () => {
    await using cluster = new Cluster('spoiled original', 2)
    const { broker, start } = await copied(cluster)
    await promised(replaceSmallFile(broker.disk, '/data/t-0', 'quarantined', Buffer.from('bit rot')))
    await start()
    expect(cluster.controller.partition('t')).toMatchObject({ leader: -1, isr: [], lastKnownElr: [] })
    expect(cluster.controller.partition('t').elr).not.toContain(1)
  })
})

describe('a broker with two directories', () => {
  it('creates logs where the controller expects them, also for topics that were created while it was fenced', async () => {
    await using cluster = new Cluster('fenced', 2)
    const [first, second] = [cluster.broker(1), cluster.broker(2)] as const
    const logDirs = [
      { path: '/data', directoryId: second.directoryId },
      { path: '/more', directoryId: SECOND },
    ]
    await Promise.all([first.start(), second.start({ logDirs })])
    cluster.controller.fence(2)
    for (const topic of ['t', 'u']) cluster.controller.createTopic(topic, [[1, 2]])
    for (const topic of ['t', 'u']) {
      await cluster.isr(topic, [1, 2])
      const { directory } = second.replica(topic) as BrokerReplica
      expect([topic, directory.directoryId]).toEqual([topic, cluster.controller.partition(topic).directories[1]])
    }
  })

  it('distributes its logs over both, and finds them again after a restart', async () => {
    await using cluster = new Cluster('two-dirs', 1)
    const broker = cluster.broker(1)
    const logDirs = [
      { path: '/data', directoryId: broker.directoryId },
      { path: '/more', directoryId: SECOND },
    ]
    await broker.start({ logDirs })
    cluster.controller.createTopic(
      't',
      Array.from({ length: 4 }, () => [1]),
    )
    const produced = async (at: number): Promise<void> =>
      expect((await broker.produce('t', [`v${at}`], -1, at)).error).toBe(ErrorCode.NONE)
    for (let at = 0; at < 4; at++) await eventually(() => produced(at))
    const spread = (): number[] => broker.running.context.replicas.directories().map(({ replicas }) => replicas.length)
    expect(spread()).toEqual([2, 2])
    await broker.stop()
    await broker.start({ logDirs })
    await eventually(async () => {
      for (let at = 0; at < 4; at++) expect((await broker.read('t', 0, at)).at(-1)).toBe(`v${at}`)
    })
    expect(spread()).toEqual([2, 2])
  })

  it('knows that its replicas are offline if one fails before the broker is registered', async () => {
    await using cluster = new Cluster('early failure', 1)
    const broker = cluster.broker(1)
    const logDirs = [
      { path: '/data', directoryId: broker.directoryId },
      { path: '/more', directoryId: SECOND },
    ]
    await broker.start({ logDirs })
    cluster.controller.createTopic('t', [[1], [1]])
    for (const at of [0, 1])
      await eventually(async () => expect((await broker.produce('t', ['x'], -1, at)).error).toBe(ErrorCode.NONE))
    await broker.stop()
    cluster.controller.notLeader = { leaderId: -1, term: 1 }
    const started = broker.start({ logDirs })
    const { running } = broker
    await eventually(() => expect(running.status().phase).toBe('starting'))
    const { directories } = (running as unknown as { readonly disks: { readonly directories: LogDirectories } }).disks
    const failed = directories.list[0] as LogDirectory
    directories.fail(failed, new IoError('EIO', failed.path, 'the disk is broken'))
    cluster.controller.notLeader = null
    await started
    await eventually(() => expect(running.status().partitions).toMatchObject({ offline: 1, serving: 1 }))
    expect([0, 1].map((at) => running.context.replicas.find('t', at))).toContain(ErrorCode.KAFKA_STORAGE_ERROR)
  })

  it('continues with one if the other fails, and its replicas there leave the ISR', async () => {
    await using cluster = new Cluster('dir-fails', 2)
    const broker = cluster.broker(1)
    const logDirs = [
      { path: '/data', directoryId: broker.directoryId },
      { path: '/more', directoryId: SECOND },
    ]
    await Promise.all([broker.start({ logDirs }), cluster.broker(2).start()])
    cluster.controller.createTopic(
      't',
      Array.from({ length: 6 }, () => [1, 2]),
    )
    for (let at = 0; at < 6; at++)
      await eventually(async () => expect((await broker.produce('t', ['x'], -1, at)).error).toBe(ErrorCode.NONE))
    const replicas = broker.running.context.replicas
    const lost = new Set(replicas.directories()[1]?.replicas.map(({ partition }) => partition))
    expect(lost.size).toBe(3)
    broker.faults.append = new IoError('EIO', '/more', 'the disk is gone')
    broker.faults.under = '/more'
    for (let at = 0; at < 6; at++) {
      const { error } = await broker.produce('t', ['y'], 1, at)
      expect([at, error]).toEqual([at, lost.has(at) ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.NONE])
    }
    expect(broker.fatal).toBeNull()
    expect(replicas.directories().map(({ error }) => error)).toEqual([0, ErrorCode.KAFKA_STORAGE_ERROR])
    for (const at of lost) {
      await eventually(() => expect(cluster.controller.partition('t', at).leader).toBe(2))
      await eventually(async () =>
        expect((await cluster.broker(2).produce('t', ['z'], -1, at)).error).toBe(ErrorCode.NONE),
      )
    }
    expect(cluster.controller.image.brokers.get(1)?.directories).toEqual([broker.directoryId])
  })

  it('reports a replica whose partition directory was moved to the log directory that fails, and again if that came too late', async () => {
    await using cluster = new Cluster('dir-moved', 2)
    cluster.controller.assignsDirectories = false
    const broker = cluster.broker(1)
    const logDirs = [
      { path: '/data', directoryId: broker.directoryId },
      { path: '/more', directoryId: SECOND },
    ]
    await Promise.all([broker.start({ logDirs }), cluster.broker(2).start()])
    cluster.controller.createTopic('t', [[1, 2]])
    await eventually(async () => expect((await broker.produce('t', ['x'])).error).toBe(ErrorCode.NONE))
    await broker.stop()
    await new Promise((resolve) => broker.disk.rename('/data/t-0', '/more/t-0', resolve))
    await broker.start({ logDirs })
    await eventually(() => expect(cluster.controller.partition('t').isr).toHaveLength(2))
    expect(broker.running.context.replicas.directories().map(({ replicas }) => replicas.length)).toEqual([0, 1])
    cluster.controller.decide({ kind: 'electLeaders', election: 'preferred', partitions: null })
    await eventually(async () => expect((await broker.produce('t', ['y'])).error).toBe(ErrorCode.NONE))
    const { controller } = cluster
    controller.holdsMetadata = true
    controller.force('t', {})
    broker.faults.append = new IoError('EIO', '/more', 'the disk is gone')
    expect((await broker.produce('t', ['z'], 1)).error).toBe(ErrorCode.KAFKA_STORAGE_ERROR)
    await eventually(() => expect(controller.received.map(({ kind }) => kind)).toContain('quarantined'))
    controller.holdsMetadata = false
    controller.force('t', {})
    await eventually(() => expect(cluster.controller.partition('t')).toMatchObject({ leader: 2, isr: [2] }))
  })

  it('waits for a directory that is missing, until an unclean election starts an empty log in the other one', async () => {
    await using cluster = new Cluster('dir-gone', 1)
    const broker = cluster.broker(1)
    const first = { path: '/data', directoryId: broker.directoryId }
    await broker.start({ logDirs: [first, { path: '/more', directoryId: SECOND }] })
    cluster.controller.createTopic('t', [[1], [1]])
    for (let at = 0; at < 2; at++)
      await eventually(async () => expect((await broker.produce('t', ['x'], -1, at)).error).toBe(ErrorCode.NONE))
    await broker.stop()
    await broker.start({ logDirs: [first] })
    const lost = cluster.controller.partition('t', 1).leader === -1 ? 1 : 0
    expect(cluster.controller.partition('t', lost)).toMatchObject({ leader: -1, directories: [SECOND] })
    expect((await broker.produce('t', ['y'], -1, lost)).error).toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    const partitions = [{ topic: 't', partition: lost }]
    cluster.controller.decide({ kind: 'electLeaders', election: 'unclean', partitions })
    await eventually(async () => expect((await broker.produce('t', ['z'], -1, lost)).error).toBe(ErrorCode.NONE))
    expect(await broker.read('t', 0, lost)).toEqual(['z'])
  })
})

describe('tasks on directories', () => {
  it('run one after another for the same directory, and in parallel for different ones', () => {
    const queues = new DirectoryQueues()
    const order: string[] = []
    const ends: (() => void)[] = []
    for (const name of ['a', 'a', 'b', 'a'])
      queues.run(name, (ended) => {
        order.push(name)
        ends.push(ended)
      })
    expect(order).toEqual(['a', 'b'])
    ends[0]?.()
    expect(order).toEqual(['a', 'b', 'a'])
    ends[2]?.()
    ends[3]?.()
    queues.run('a', () => order.push('again'))
    expect(order).toEqual(['a', 'b', 'a', 'a', 'again'])
  })
})
