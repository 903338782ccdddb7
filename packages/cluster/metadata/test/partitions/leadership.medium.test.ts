import { ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { createImage, UNASSIGNED } from '../../src/index.ts'
import { directory, Harness } from '../harness.ts'

const three = (settings: Record<string, string> = {}): Harness => {
  const harness = new Harness({ 'min.insync.replicas': '2' }).start(1, 2, 3)
  harness.topic('t', [[1, 2, 3]], settings)
  return harness
}

describe('a broker that is fenced', () => {
  test('leaves the ISR, and the first in-sync replica in assignment order leads', () => {
    const cluster = three()
    cluster.fence(1)
    expect(cluster.partition('t')).toMatchObject({ leader: 2, leaderEpoch: 1, partitionEpoch: 1, isr: [2, 3], elr: [] })
  })

  test('changes only the partition epoch if it was not the leader', () => {
    const cluster = three()
    cluster.fence(3)
    expect(cluster.partition('t')).toMatchObject({ leader: 1, leaderEpoch: 0, partitionEpoch: 1, isr: [1, 2] })
  })

  test('joins the ELR if the ISR falls below the minimum', () => {
    const cluster = three()
    cluster.fence(3)
    cluster.fence(1)
    expect(cluster.partition('t')).toMatchObject({ leader: 2, isr: [2], elr: [1] })
  })

  test('leaves the partition without a leader if it was the last one, with a new epoch and its ELR', () => {
    const cluster = three()
    for (const id of [3, 1, 2]) cluster.fence(id)
    expect(cluster.partition('t')).toMatchObject({
      leader: -1,
      leaderEpoch: 2,
      isr: [],
      elr: [1, 2],
      lastKnownElr: [2],
    })
  })

  test('does not change when fenced twice; an old incarnation cannot be fenced', () => {
    const cluster = three()
    const old = cluster.epoch(1)
    cluster.fence(1)
    cluster.fence(1)
    expect(cluster.records).toEqual([])
    cluster.start(1)
    expect(cluster.ask({ kind: 'fenceBroker', brokerId: 1, brokerEpoch: old }).error).toBe(ErrorCode.STALE_BROKER_EPOCH)
    expect(cluster.ask({ kind: 'fenceBroker', brokerId: 9, brokerEpoch: 1 }).error).toBe(
      ErrorCode.BROKER_ID_NOT_REGISTERED,
    )
  })
})

describe('a broker that comes back', () => {
  test('leads a partition again without loss if it is in the ELR', () => {
    const cluster = three()
    for (const id of [3, 1, 2]) cluster.fence(id)
    cluster.heartbeat(1)
    expect(cluster.partition('t')).toMatchObject({ leader: 1, isr: [1], elr: [2], leaderRecovery: 'recovered' })
  })

  test('does not lead if it was in neither ISR nor ELR', () => {
    const cluster = three()
    for (const id of [3, 1, 2]) cluster.fence(id)
    cluster.heartbeat(3)
    expect(cluster.partition('t')).toMatchObject({ leader: -1, isr: [], elr: [1, 2] })
  })

  test('leads uncleanly if that is enabled, and ISR and ELR lose all others', () => {
    const cluster = three({ 'unclean.leader.election.enable': 'true' })
    for (const id of [3, 1, 2]) cluster.fence(id)
    cluster.heartbeat(3)
    expect(cluster.partition('t')).toMatchObject({
      leader: 3,
      isr: [3],
      elr: [],
      lastKnownElr: [],
      leaderRecovery: 'recovering',
    })
  })

  test('joins the ISR only by a proposal of the leader', () => {
    const cluster = three()
    cluster.fence(3)
    cluster.heartbeat(3)
    expect(cluster.partition('t').isr).toEqual([1, 2])
    expect(cluster.propose('t', [1, 2, 3])).toBe(ErrorCode.NONE)
    expect(cluster.partition('t')).toMatchObject({ isr: [1, 2, 3], leaderEpoch: 0, partitionEpoch: 2 })
  })

  test('empties the ELR when the ISR has the minimum size again', () => {
    const cluster = three()
    for (const id of [3, 1, 2]) cluster.fence(id)
    cluster.heartbeat(1)
    cluster.heartbeat(3)
    expect(cluster.propose('t', [1, 3])).toBe(ErrorCode.NONE)
    expect(cluster.partition('t')).toMatchObject({ isr: [1, 3], elr: [] })
  })
})

describe('an unclean leader', () => {
  test('leaves the partition recovering until all replicas are in sync, also under another leader', () => {
    const cluster = three({ 'unclean.leader.election.enable': 'true' })
    for (const id of [3, 1, 2]) cluster.fence(id)
    for (const id of [3, 2, 1]) cluster.heartbeat(id)
    cluster.propose('t', [3, 2])
    cluster.fence(3)
    expect(cluster.partition('t')).toMatchObject({ leader: 2, leaderRecovery: 'recovering' })
    cluster.heartbeat(3)
    cluster.propose('t', [2, 3])
    expect(cluster.partition('t').leaderRecovery).toBe('recovering')
    cluster.propose('t', [2, 3, 1])
    expect(cluster.partition('t').leaderRecovery).toBe('recovered')
  })
})

describe('a new incarnation', () => {
  test('removes the old one from leaderships and ISRs in the entry of its registration', () => {
    const cluster = three()
    cluster.register(1)
    expect(cluster.records.map(({ name }) => name)).toEqual(['registerBroker', 'partitionChange'])
    expect(cluster.epoch(1)).toBe(cluster.index)
    expect(cluster.image.brokers.get(1)).toMatchObject({ fenced: true, shuttingDown: false })
    expect(cluster.partition('t')).toMatchObject({ leader: 2, leaderEpoch: 1, isr: [2, 3] })
  })

  test('never leads in a leader epoch of the old one, even if it is the only replica', () => {
    const cluster = new Harness().start(1)
    cluster.topic('t', [[1]])
    cluster.start(1)
    expect(cluster.partition('t')).toMatchObject({ leader: 1, isr: [1], leaderEpoch: 2, leaderRecovery: 'recovered' })
  })

  test('leaves ISR and ELR if it lost its directory, even as the last member', () => {
    const cluster = new Harness().start(1, 2)
    cluster.topic('t', [[1]])
    cluster.register(1, { directories: [directory(1, 1)] })
    cluster.heartbeat(1)
    expect(cluster.partition('t')).toMatchObject({ leader: -1, isr: [], elr: [], directories: [directory(1)] })
  })

  test('leads again, marked as recovering, when its directory is back', () => {
    const cluster = new Harness().start(1, 2)
    cluster.topic('t', [[1, 2]])
    cluster.fence(2)
    cluster.register(1, { directories: [directory(1, 1)] })
    cluster.heartbeat(1)
    cluster.heartbeat(2)
    expect(cluster.partition('t').leader).toBe(-1)
    cluster.start(1)
    expect(cluster.partition('t')).toMatchObject({ leader: 1, isr: [1], leaderRecovery: 'recovering' })
  })

  test('gets a new directory for its replicas if other brokers lead', () => {
    const cluster = three()
    cluster.register(1, { directories: [directory(1, 1)] })
    expect(cluster.partition('t')).toMatchObject({
      leader: 2,
      isr: [2, 3],
      directories: [directory(1, 1), directory(2), directory(3)],
    })
  })

  test('distributes the replicas of a lost directory over its other ones', () => {
    const cluster = new Harness().start(1, 2)
    cluster.topic(
      't',
      Array.from({ length: 6 }, () => [2, 1]),
    )
    cluster.register(1, { directories: [directory(1, 1), directory(1, 2)] })
    const used = cluster.image.topicByName('t')?.partitions.map((entry) => entry.directories[1])
    expect(used?.filter((id) => id === directory(1, 1)).length).toBe(3)
    expect(used?.filter((id) => id === directory(1, 2)).length).toBe(3)
  })

  test('does not lead with a damaged replica, not even as the last known leader', () => {
    const cluster = new Harness().start(1)
    const topic = cluster.topic('t', [[1], [1]])
    cluster.register(1, {
      damaged: [
        { topicId: topic.id, partition: 0 },
        { topicId: topic.id, partition: 77 },
      ],
    })
    cluster.heartbeat(1)
    expect(cluster.partition('t', 0)).toMatchObject({ leader: -1, isr: [], elr: [], lastKnownElr: [] })
    expect(cluster.partition('t', 1)).toMatchObject({ leader: 1, leaderRecovery: 'recovered' })
  })
})

describe('a broker in page-cache mode', () => {
  const pagecache = { flushMode: 'pagecache' } as const
  const cluster = (): Harness => {
    const harness = new Harness({ 'min.insync.replicas': '2' })
    for (const id of [1, 2]) {
      harness.register(id, pagecache)
      harness.heartbeat(id)
    }
    harness.topic('t', [[1, 2]])
    return harness
  }

  test('is not in the ELR after an unclean restart', () => {
    const harness = cluster()
    harness.fence(1)
    expect(harness.partition('t').elr).toEqual([1])
    harness.register(1, pagecache)
    expect(harness.partition('t')).toMatchObject({ leader: 2, isr: [2], elr: [] })
  })

  test('stays in the ELR after a clean restart', () => {
    const harness = cluster()
    const previousBrokerEpoch = harness.epoch(1)
    harness.fence(1)
    harness.register(1, { ...pagecache, previousBrokerEpoch })
    expect(harness.partition('t')).toMatchObject({ leader: 2, isr: [2], elr: [1] })
  })

  test('is treated by the flush mode of the old incarnation, not of the new one', () => {
    const harness = cluster()
    harness.fence(1)
    harness.register(1, { flushMode: 'fsync' })
    expect(harness.partition('t').elr).toEqual([])
  })

  test('leads again as the last known leader, marked as recovering, if the ELR is empty', () => {
    const harness = cluster()
    harness.register(2, pagecache)
    harness.register(1, pagecache)
    expect(harness.partition('t')).toMatchObject({ leader: -1, isr: [], elr: [], lastKnownElr: [1] })
    harness.heartbeat(2)
    expect(harness.partition('t').leader).toBe(-1)
    harness.heartbeat(1)
    expect(harness.partition('t')).toMatchObject({ leader: 1, isr: [1], leaderRecovery: 'recovering' })
  })
})

describe('a controlled shutdown', () => {
  test('moves leaderships and leaves ISRs without fencing, and cannot be undone', () => {
    const cluster = three()
    expect(cluster.heartbeat(1, { wantShutdown: true })).toMatchObject({ fenced: false, shuttingDown: true })
    expect(cluster.partition('t')).toMatchObject({ leader: 2, isr: [2, 3], leaderEpoch: 1 })
    expect(cluster.propose('t', [2, 3, 1])).toBe(ErrorCode.INELIGIBLE_REPLICA)
  })

  test('keeps the only replica in the ELR, and it leads again after the restart', () => {
    const cluster = new Harness().start(1)
    cluster.topic('t', [[1]])
    cluster.heartbeat(1, { wantShutdown: true })
    expect(cluster.partition('t')).toMatchObject({ leader: -1, elr: [1] })
    cluster.fence(1)
    cluster.start(1)
    expect(cluster.partition('t')).toMatchObject({ leader: 1, leaderRecovery: 'recovered' })
  })

  test('does not unfence a fenced broker', () => {
    const cluster = new Harness()
    cluster.register(1)
    expect(cluster.heartbeat(1, { wantShutdown: true })).toMatchObject({ fenced: true, shuttingDown: true })
  })
})

describe('a log directory that goes offline', () => {
  test('affects only the replicas in it', () => {
    const cluster = new Harness().start(2)
    cluster.register(1, { directories: [directory(1), directory(1, 1)] })
    cluster.heartbeat(1)
    cluster.topic('t', [
      [1, 2],
      [1, 2],
    ])
    expect(cluster.partition('t', 1).directories[0]).toBe(directory(1, 1))
    cluster.heartbeat(1, { offlineDirectories: [directory(1)] })
    expect(cluster.partition('t', 0)).toMatchObject({
      leader: 2,
      isr: [2],
      directories: [directory(1), directory(2)],
    })
    expect(cluster.partition('t', 1)).toMatchObject({ leader: 1, isr: [1, 2] })
  })

  test('is listed with its path until its broker registers with it', () => {
    const cluster = new Harness()
    const both = { directories: [directory(1), directory(1, 1)] }
    cluster.register(1, both)
    cluster.heartbeat(1, { offlineDirectories: [directory(1)], offlinePaths: ['/a'] })
    const offline = [{ directoryId: directory(1), path: '/a' }]
    expect(cluster.image.brokers.get(1)).toMatchObject({ directories: [directory(1, 1)], offlineDirectories: offline })
    cluster.heartbeat(1, { offlineDirectories: [directory(1)], offlinePaths: ['/a'] })
    expect(cluster.records).toEqual([])
    const restored = createImage()
    restored.load(cluster.index, cluster.committed.snapshot())
    expect(restored.brokers.get(1)?.offlineDirectories).toEqual(offline)
    cluster.register(1, both)
    expect(cluster.image.brokers.get(1)).toMatchObject({ ...both, offlineDirectories: [] })
  })

  test('keeps its replicas during a restart without it, and they count again when it is back', () => {
    const cluster = new Harness({ 'min.insync.replicas': '2' }).start(2)
    cluster.register(1, { directories: [directory(1), directory(1, 1)] })
    cluster.heartbeat(1)
    cluster.topic('t', [[1, 2]])
    cluster.register(1, { directories: [directory(1, 1)], offlineDirectories: [directory(1)], offlinePaths: ['/a'] })
    cluster.heartbeat(1)
    const waiting = { leader: 2, isr: [2], elr: [1], directories: [directory(1), directory(2)] }
    expect(cluster.partition('t')).toMatchObject(waiting)
    expect(cluster.propose('t', [1, 2])).toBe(ErrorCode.INELIGIBLE_REPLICA)
    cluster.fence(2)
    expect(cluster.partition('t')).toMatchObject({ leader: -1, elr: [1, 2] })
    cluster.register(1, { directories: [directory(1), directory(1, 1)] })
    cluster.heartbeat(1)
    expect(cluster.partition('t')).toMatchObject({ leader: 1, leaderRecovery: 'recovered' })
  })

  test('may lack records if its broker is in page-cache mode', () => {
    const cluster = new Harness({ 'min.insync.replicas': '2' }).start(2)
    cluster.register(1, { flushMode: 'pagecache' })
    cluster.heartbeat(1)
    cluster.topic('t', [[1, 2]])
    const previousBrokerEpoch = cluster.epoch(1)
    const broken = { directories: [directory(1, 1)], offlineDirectories: [directory(1)], offlinePaths: ['/a'] }
    cluster.register(1, { ...broken, previousBrokerEpoch })
    expect(cluster.partition('t')).toMatchObject({ isr: [2], elr: [] })
  })

  test('may be any missing directory of its broker if its id could not be read', () => {
    const cluster = three()
    cluster.register(1, { directories: [directory(1, 1)], offlineDirectories: [UNASSIGNED], offlinePaths: ['/a'] })
    expect(cluster.partition('t').directories[0]).toBe(directory(1))
  })

  test('gives its replicas to another directory when it is removed from log.dirs', () => {
    const cluster = three()
    cluster.register(1, { directories: [directory(1, 1)], offlineDirectories: [directory(1)], offlinePaths: ['/a'] })
    cluster.register(1, { directories: [directory(1, 1)] })
    expect(cluster.partition('t').directories[0]).toBe(directory(1, 1))
  })

  test('has no leaders, not even by an unclean election, while it may come back', () => {
    const cluster = new Harness().start(1)
    cluster.topic('t', [[1]])
    const elect = (): void =>
      void cluster.ask({ kind: 'electLeaders', election: 'unclean', partitions: [{ topic: 't', partition: 0 }] })
    cluster.register(1, { directories: [directory(1, 1)], offlineDirectories: [directory(1)], offlinePaths: ['/a'] })
    cluster.heartbeat(1)
    elect()
    expect(cluster.partition('t')).toMatchObject({ leader: -1, directories: [directory(1)] })
  })

  test('fences the broker if it was the last one', () => {
    const cluster = three()
    expect(cluster.heartbeat(1, { offlineDirectories: [directory(1)] }).fenced).toBe(true)
    expect(cluster.heartbeat(1).fenced).toBe(true)
  })
})

describe('a broker that will not come back', () => {
  test('leaves ISR and ELR when it is unregistered', () => {
    const cluster = three()
    cluster.fence(3)
    cluster.fence(1)
    expect(cluster.ask({ kind: 'unregisterBroker', brokerId: 1 }).error).toBe(ErrorCode.NONE)
    expect(cluster.image.brokers.has(1)).toBe(false)
    expect(cluster.partition('t')).toMatchObject({ leader: 2, isr: [2], elr: [], replicas: [1, 2, 3] })
    expect(cluster.ask({ kind: 'unregisterBroker', brokerId: 1 }).error).toBe(ErrorCode.BROKER_ID_NOT_REGISTERED)
  })

  test('leads partitions that nobody else can lead if it comes back after all, but not with an empty directory', () => {
    for (const [directories, leader] of [
      [[directory(1)], 1],
      [[directory(1, 1)], -1],
    ] as const) {
      const cluster = three({ 'min.insync.replicas': '1' })
      cluster.topic('alone', [[1]])
      cluster.propose('t', [1])
      cluster.ask({ kind: 'unregisterBroker', brokerId: 1 })
      expect(['t', 'alone'].map((topic) => cluster.partition(topic).leader)).toEqual([-1, -1])
      cluster.register(1, { directories })
      cluster.heartbeat(1)
      expect(['t', 'alone'].map((topic) => cluster.partition(topic).leader)).toEqual([leader, leader])
    }
  })
})

describe('the minimum of in-sync replicas', () => {
  const waiting = (): Harness => {
    const cluster = three()
    cluster.fence(3)
    cluster.fence(1)
    expect(cluster.partition('t').elr).toEqual([1])
    return cluster
  }

  test('empties the ELR in the same entry when it is lowered for the topic', () => {
    const cluster = waiting()
    cluster.configure('topic', 't', { 'min.insync.replicas': '1' })
    expect(cluster.records.map(({ name }) => name)).toEqual(['config', 'partitionChange'])
    expect(cluster.partition('t')).toMatchObject({ leader: 2, isr: [2], elr: [], leaderEpoch: 1 })
  })

  test('empties the ELR of topics without their own minimum when it is lowered for the cluster', () => {
    const cluster = waiting()
    cluster.topic('own', [[2]], { 'min.insync.replicas': '2' })
    cluster.configure('broker', '', { 'min.insync.replicas': '1' })
    expect(cluster.partition('t').elr).toEqual([])
    expect(cluster.records.length).toBe(2)
  })

  test('changes no partition when it is raised', () => {
    const cluster = waiting()
    cluster.configure('topic', 't', { 'min.insync.replicas': '3' })
    expect(cluster.records.map(({ name }) => name)).toEqual(['config'])
    expect(cluster.partition('t').elr).toEqual([1])
  })

  test('is limited to the number of replicas', () => {
    const cluster = new Harness({ 'min.insync.replicas': '3' }).start(1, 2)
    cluster.topic('t', [[1, 2]])
    cluster.fence(2)
    expect(cluster.partition('t').elr).toEqual([2])
    cluster.heartbeat(2)
    cluster.propose('t', [1, 2])
    expect(cluster.partition('t').elr).toEqual([])
  })

  test('is written into the metadata from server.properties when the cluster is created', () => {
    const cluster = new Harness({ 'min.insync.replicas': '2' })
    expect(cluster.image.configs({ kind: 'broker', name: '' }).get('min.insync.replicas')).toBe('2')
    expect(new Harness().image.configs({ kind: 'broker', name: '' }).has('min.insync.replicas')).toBe(false)
  })
})

describe('enabling unclean elections', () => {
  test('elects a leader at once for partitions without one', () => {
    const cluster = three()
    for (const id of [3, 1, 2]) cluster.fence(id)
    cluster.heartbeat(3)
    cluster.configure('topic', 't', { 'unclean.leader.election.enable': 'true' })
    expect(cluster.partition('t')).toMatchObject({ leader: 3, elr: [], leaderRecovery: 'recovering' })
  })

  test('does not elect a replica that lost its directory; only an operator can', () => {
    const cluster = new Harness().start(1)
    cluster.topic('t', [[1]], { 'unclean.leader.election.enable': 'true' })
    cluster.register(1, { directories: [directory(1, 1)] })
    cluster.heartbeat(1)
    expect(cluster.partition('t').leader).toBe(-1)
    cluster.ask({ kind: 'electLeaders', election: 'unclean', partitions: [{ topic: 't', partition: 0 }] })
    expect(cluster.partition('t')).toMatchObject({ leader: 1, isr: [1], directories: [directory(1, 1)] })
  })
})

describe('a quarantined replica', () => {
  const quarantine = (cluster: Harness, brokerId: number): number => {
    const report = { ...cluster.partition('t'), blank: false, hasNotLed: false }
    const partitions = [report, report, { ...report, topicId: 'AAAAAAAAAAAAAAAAAAAABQ' }]
    return cluster.ask({ kind: 'quarantine', brokerId, brokerEpoch: cluster.epoch(brokerId), partitions }).error
  }

  test('leaves the ISR and ELR and does not lead', () => {
    const cluster = three()
    cluster.fence(3)
    expect(quarantine(cluster, 1)).toBe(ErrorCode.NONE)
    expect(cluster.partition('t')).toMatchObject({ leader: 2, isr: [2], elr: [], leaderEpoch: 1 })
  })

  test('does not lead, even as the last one with unclean elections enabled', () => {
    const cluster = new Harness().start(1)
    cluster.topic('t', [[1]], { 'unclean.leader.election.enable': 'true' })
    quarantine(cluster, 1)
    expect(cluster.partition('t')).toMatchObject({ leader: -1, isr: [], elr: [], lastKnownElr: [] })
  })

  test('joins the ISR again by a proposal of the leader', () => {
    const cluster = three()
    quarantine(cluster, 3)
    expect(cluster.partition('t').isr).toEqual([1, 2])
    expect(cluster.propose('t', [1, 2, 3])).toBe(ErrorCode.NONE)
  })

  test('cannot be reported by an old incarnation or by a broker without that replica', () => {
    const cluster = three().start(4)
    quarantine(cluster, 4)
    expect(cluster.records).toEqual([])
    const answer = cluster.ask({
      kind: 'quarantine',
      brokerId: 1,
      brokerEpoch: 1,
      partitions: [{ ...cluster.partition('t'), blank: false, hasNotLed: false }],
    })
    expect(answer.error).toBe(ErrorCode.STALE_BROKER_EPOCH)
  })

  test('is not affected by a report with an old partition epoch', () => {
    const cluster = three()
    const old = { ...cluster.partition('t'), blank: false, hasNotLed: false }
    quarantine(cluster, 3)
    cluster.propose('t', [1, 2, 3])
    cluster.ask({ kind: 'quarantine', brokerId: 3, brokerEpoch: cluster.epoch(3), partitions: [old] })
    expect(cluster.records).toEqual([])
  })
})

describe('a proposal of the leader', () => {
  test('succeeds and changes nothing if it equals the ISR, also with an old partition epoch', () => {
    const cluster = three()
    cluster.propose('t', [1, 2])
    expect(cluster.propose('t', [2, 1])).toBe(ErrorCode.NONE)
    expect(cluster.propose('t', [1, 2], { partitionEpoch: 0 })).toBe(ErrorCode.NONE)
    expect(cluster.records).toEqual([])
  })

  test('moves removed members to the ELR if the ISR falls below the minimum', () => {
    const cluster = three()
    expect(cluster.propose('t', [1])).toBe(ErrorCode.NONE)
    expect(cluster.partition('t')).toMatchObject({ isr: [1], elr: [2, 3], leaderEpoch: 0 })
  })

  test('is refused with an old partition epoch', () => {
    const cluster = three()
    cluster.propose('t', [1, 2])
    expect(cluster.propose('t', [1], { partitionEpoch: 0 })).toBe(ErrorCode.INVALID_UPDATE_VERSION)
  })

  test('is refused with an old leader epoch, and fails with NOT_CONTROLLER with a newer one', () => {
    const cluster = three()
    cluster.fence(1)
    expect(cluster.propose('t', [2], { leaderEpoch: 0 })).toBe(ErrorCode.FENCED_LEADER_EPOCH)
    expect(cluster.propose('t', [2], { leaderEpoch: 7 })).toBe(ErrorCode.NOT_CONTROLLER)
    expect(cluster.propose('t', [2], { partitionEpoch: 7 })).toBe(ErrorCode.NOT_CONTROLLER)
  })

  test('is invalid without the leader, with a broker that has no replica, or with one twice', () => {
    const cluster = three().start(4)
    expect(cluster.propose('t', [2, 3])).toBe(ErrorCode.INVALID_REQUEST)
    expect(cluster.propose('t', [1, 4])).toBe(ErrorCode.INVALID_REQUEST)
    expect(cluster.propose('t', [1, 1])).toBe(ErrorCode.INVALID_REQUEST)
    expect(cluster.propose('t', [])).toBe(ErrorCode.INVALID_REQUEST)
  })

  test('is invalid from a broker that is not the leader', () => {
    const cluster = three()
    const { topicId, leaderEpoch, partitionEpoch } = cluster.partition('t')
    const isr = [{ brokerId: 2, brokerEpoch: cluster.epoch(2) }]
    const items = [{ topicId, partition: 0, requestId: 4, leaderEpoch, partitionEpoch, isr }]
    const [answer] = cluster.ask({ kind: 'alterPartitions', brokerId: 2, brokerEpoch: cluster.epoch(2), items })
    expect(answer).toMatchObject({ error: ErrorCode.INVALID_REQUEST, requestId: 4, isr: [1, 2, 3] })
  })

  test('cannot add a fenced broker or an old incarnation', () => {
    const cluster = three()
    const old = cluster.epoch(3)
    cluster.fence(3)
    expect(cluster.propose('t', [1, 2, 3])).toBe(ErrorCode.INELIGIBLE_REPLICA)
    cluster.start(3)
    const isr = [1, 2, 3].map((brokerId) => ({ brokerId, brokerEpoch: brokerId === 3 ? old : cluster.epoch(brokerId) }))
    expect(cluster.propose('t', [], { isr })).toBe(ErrorCode.INELIGIBLE_REPLICA)
    expect(cluster.propose('t', [1, 2, 3])).toBe(ErrorCode.NONE)
  })

  test('is refused separately for an unknown partition or from an old incarnation', () => {
    const cluster = three()
    const unknown = {
      topicId: 'AAAAAAAAAAAAAAAAAAAABQ',
      partition: 0,
      requestId: 1,
      leaderEpoch: 0,
      partitionEpoch: 0,
      isr: [],
    }
    const ask = (brokerEpoch: number): number | undefined =>
      cluster.ask({ kind: 'alterPartitions', brokerId: 1, brokerEpoch, items: [unknown] })[0]?.error
    expect(ask(cluster.epoch(1))).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    expect(ask(1)).toBe(ErrorCode.STALE_BROKER_EPOCH)
  })

  test('counts once if a message repeats it for the same partition', () => {
    const cluster = three()
    const { topicId, leaderEpoch, partitionEpoch } = cluster.partition('t')
    const item = (ids: readonly number[]) => ({
      topicId,
      partition: 0,
      requestId: 1,
      leaderEpoch,
      partitionEpoch,
      isr: ids.map((brokerId) => ({ brokerId, brokerEpoch: cluster.epoch(brokerId) })),
    })
    const answers = cluster.ask({
      kind: 'alterPartitions',
      brokerId: 1,
      brokerEpoch: cluster.epoch(1),
      items: [item([1, 2]), item([1, 3])],
    })
    expect(answers.map(({ error }) => error)).toEqual([0, ErrorCode.INVALID_REQUEST])
    expect(cluster.partition('t').isr).toEqual([1, 2])
  })
})

describe('an election requested by an operator', () => {
  const elect = (cluster: Harness, election: 'preferred' | 'unclean', partition = 0): number | undefined =>
    cluster.ask({ kind: 'electLeaders', election, partitions: [{ topic: 't', partition }] })[0]?.error

  test('makes the preferred replica the leader if it is in sync', () => {
    const cluster = three()
    cluster.fence(1)
    cluster.heartbeat(1)
    expect(elect(cluster, 'preferred')).toBe(ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE)
    cluster.propose('t', [2, 3, 1])
    expect(elect(cluster, 'preferred')).toBe(ErrorCode.NONE)
    expect(cluster.partition('t')).toMatchObject({ leader: 1, leaderEpoch: 2 })
    expect(elect(cluster, 'preferred')).toBe(ErrorCode.ELECTION_NOT_NEEDED)
  })

  test('elects any active replica if it is unclean, and none if there is none', () => {
    const cluster = three()
    expect(elect(cluster, 'unclean')).toBe(ErrorCode.ELECTION_NOT_NEEDED)
    for (const id of [3, 1, 2]) cluster.fence(id)
    expect(elect(cluster, 'unclean')).toBe(ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE)
    cluster.heartbeat(3)
    expect(elect(cluster, 'unclean')).toBe(ErrorCode.NONE)
    expect(cluster.partition('t')).toMatchObject({ leader: 3, leaderRecovery: 'recovering' })
  })

  test('goes on with the next replica if the log of the first one is damaged', () => {
    const cluster = three()
    const report = (brokerId: number, hasNotLed: boolean): number => {
      const partitions = [{ ...cluster.partition('t'), blank: false, hasNotLed }]
      void cluster.ask({ kind: 'quarantine', brokerId, brokerEpoch: cluster.epoch(brokerId), partitions })
      return cluster.partition('t').leader
    }
    expect([3, 2, 1].map((id) => report(id, false))).toEqual([1, 1, -1])
    expect(elect(cluster, 'unclean')).toBe(ErrorCode.NONE)
    // When no replica is left the partition waits for the operator again.
    expect([1, 2, 3].map((id) => report(id, true))).toEqual([2, 3, -1])
    expect(elect(cluster, 'unclean')).toBe(ErrorCode.NONE)
    // This time the quarantined leader has already led, and may have acknowledged records. The other replicas lack
    // those records, so none of them is elected.
    expect(report(1, false)).toBe(-1)
  })

  test('of all partitions returns only those that needed an election', () => {
    const cluster = three()
    cluster.topic('u', [[2, 1]])
    cluster.fence(1)
    cluster.heartbeat(1)
    const results = cluster.ask({ kind: 'electLeaders', election: 'preferred', partitions: null })
    expect(results).toMatchObject([{ topic: 't', partition: 0, error: ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE }])
  })

  test('is refused for an unknown partition, and for one that is named twice', () => {
    const cluster = three()
    expect(elect(cluster, 'preferred', 5)).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    const twice = [0, 0].map((partition) => ({ topic: 't', partition }))
    const results = cluster.ask({ kind: 'electLeaders', election: 'preferred', partitions: twice })
    expect(results[1]?.error).toBe(ErrorCode.INVALID_REQUEST)
  })
})

describe('balancing', () => {
  test('elects the preferred leaders of the given brokers', () => {
    const cluster = three()
    cluster.topic(
      'many',
      Array.from({ length: 5 }, () => [1, 2]),
    )
    cluster.fence(1)
    cluster.heartbeat(1)
    cluster.propose('t', [2, 3, 1])
    for (const entry of cluster.image.topicByName('many')?.partitions ?? []) {
      const isr = [2, 1].map((brokerId) => ({ brokerId, brokerEpoch: cluster.epoch(brokerId) }))
      const { topicId, partition, leaderEpoch, partitionEpoch } = entry
      const items = [{ topicId, partition, requestId: 1, leaderEpoch, partitionEpoch, isr }]
      cluster.ask({ kind: 'alterPartitions', brokerId: 2, brokerEpoch: cluster.epoch(2), items })
    }
    const moved = [[2], [1], [1, 2]].map((brokers) => cluster.ask({ kind: 'balanceLeaders', brokers }))
    expect(moved).toEqual([0, 6, 0])
    expect([...cluster.image.partitionsOf(1)].every(({ leader }) => leader === 1)).toBe(true)
  })
})
