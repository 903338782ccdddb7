import { ErrorCode } from '@millrace/base'
import type { Uuid } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import type { RecordValue, RegisterBroker } from '../../src/index.ts'
import { directory, Harness } from '../harness.ts'
import { UNCHANGED } from '../unchanged.ts'

const [first, second] = [directory(1), directory(1, 1)]

const generations = (...pairs: readonly (readonly [Uuid, number])[]): Pick<RegisterBroker, 'generations'> => ({
  generations: pairs.map(([directoryId, generation]) => ({ directoryId, generation })),
})

const reportGeneration = (cluster: Harness, ...pairs: readonly (readonly [Uuid, number])[]): number =>
  cluster.ask({ kind: 'reportGenerations', brokerId: 1, brokerEpoch: cluster.epoch(1), ...generations(...pairs) }).error

/**
 * Creates a cluster in which broker 1 has two directories at generation 50, each with one partition. By default the
 * other brokers are in sync.
 */
const withGenerations = (replicas: readonly number[] = [1, 2, 3]): Harness => {
  const cluster = new Harness({ 'min.insync.replicas': '2' })
  cluster.register(1, { directories: [first, second] })
  cluster.heartbeat(1)
  cluster.start(...replicas.filter((id) => id !== 1))
  cluster.topic('t', [replicas, replicas])
  reportGeneration(cluster, [first, 50], [second, 50])
  return cluster
}

const again = (cluster: Harness, ...pairs: readonly (readonly [Uuid, number])[]): void => {
  cluster.register(1, { directories: [first, second], ...generations(...pairs) })
}

const outdated = (cluster: Harness): readonly Uuid[] => cluster.image.brokers.get(1)?.outdated ?? []

describe('a directory with a smaller generation than the last reported one', () => {
  test('is outdated: its replicas leave the ELR, those in other directories stay', () => {
    const cluster = withGenerations()
    for (const id of [2, 3]) cluster.fence(id)
    again(cluster, [first, 49], [second, 50])
    expect(outdated(cluster)).toEqual([first])
    expect(cluster.partition('t', 0)).toMatchObject({ leader: -1, isr: [], elr: [3] })
    expect(cluster.partition('t', 1)).toMatchObject({ leader: -1, isr: [], elr: [1, 3] })
    cluster.heartbeat(1)
    expect([0, 1].map((at) => cluster.partition('t', at).leader)).toEqual([-1, 1])
  })

  test('stays outdated after another restart, until it gets a new generation', () => {
    const cluster = withGenerations()
    again(cluster, [first, 49], [second, 50])
    again(cluster, [first, 49], [second, 50])
    expect(outdated(cluster)).toEqual([first])
    reportGeneration(cluster, [first, 60])
    expect(outdated(cluster)).toEqual([])
    again(cluster, [first, 60], [second, 50])
    expect(outdated(cluster)).toEqual([])
  })

  /** Creates a cluster in which broker 1 was the only in-sync replica, and has returned with an older copy. */
  const lastLeader = (): Harness => {
    const cluster = withGenerations([1, 2])
    cluster.configure('topic', 't', { 'min.insync.replicas': '1' })
    cluster.fence(2)
    again(cluster, [first, 49], [second, 49])
    cluster.heartbeat(1)
    return cluster
  }

  test('waits for a replica that may have more, which leads until the older copy proves better', () => {
    const cluster = lastLeader()
    expect(cluster.partition('t').leader).toBe(-1)
    cluster.start(2)
    const { topicId, leaderEpoch } = cluster.partition('t')
    expect(cluster.partition('t')).toMatchObject({ leader: 2, isr: [2], lostToEpoch: 0, leaderRecovery: 'recovered' })
    const missing = [{ topicId, partition: 0, leaderEpoch, from: 1, to: 2, writtenEpoch: 0 }]
    cluster.ask({ kind: 'replaceLeaders', brokerId: 1, brokerEpoch: cluster.epoch(1), missing })
    expect(cluster.partition('t')).toMatchObject({ leader: 1, isr: [1] })
  })

  test.each<[string, (cluster: Harness) => unknown]>([
    ['the other broker is unregistered', (cluster) => cluster.ask({ kind: 'unregisterBroker', brokerId: 2 })],
    ['the other directory is lost', (cluster) => cluster.register(2, { directories: [directory(2, 1)] })],
    ['an operator asks', (cluster) => cluster.ask({ kind: 'electLeaders', election: 'unclean', partitions: null })],
    ['the topic allows it', (cluster) => cluster.configure('topic', 't', { 'unclean.leader.election.enable': 'true' })],
  ])('leads again once %s, and no records of others are given up', (_, end) => {
    const cluster = lastLeader()
    end(cluster)
    expect(cluster.partition('t')).toMatchObject({ leader: 1, isr: [1], lostToEpoch: 0, leaderRecovery: 'recovered' })
  })

  test('gives up no records either after a new generation and a restart', () => {
    const cluster = withGenerations()
    for (const id of [2, 3]) cluster.fence(id)
    again(cluster, [first, 49], [second, 49])
    reportGeneration(cluster, [first, 60], [second, 60])
    again(cluster, [first, 60], [second, 60])
    cluster.heartbeat(1)
    cluster.ask({ kind: 'unregisterBroker', brokerId: 3 })
    expect(cluster.partition('t').leader).toBe(-1)
    cluster.start(2, 3)
    const { leaderEpoch } = cluster.partition('t')
    expect(cluster.partition('t')).toMatchObject({ leader: 2, lostToEpoch: 0, staleLeaderEpoch: leaderEpoch })
    cluster.propose('t', [1, 2])
    expect(cluster.partition('t').staleLeaderEpoch).toBe(leaderEpoch)
    cluster.propose('t', [1, 2, 3])
    expect(cluster.partition('t').staleLeaderEpoch).toBe(0)
  })

  test('does not make a complete replica suspect when that is elected instead', () => {
    const cluster = withGenerations()
    for (const id of [2, 3]) cluster.fence(id)
    again(cluster, [first, 49], [second, 49])
    cluster.start(3)
    expect(cluster.partition('t')).toMatchObject({ leader: 3, staleLeaderEpoch: 0 })
  })

  test('is detected after it was offline, as long as a partition waits for it', () => {
    const cluster = withGenerations([1])
    cluster.register(1, { directories: [second], ...generations([second, 51]) })
    cluster.heartbeat(1)
    expect(cluster.partition('t', 0)).toMatchObject({ leader: -1, directories: [first] })
    again(cluster, [first, 49], [second, 51])
    expect(outdated(cluster)).toEqual([first])
  })
})

describe('after a change by a controller of an earlier release', () => {
  const change = (cluster: Harness, more: Partial<RecordValue<'partitionChange'>>): void => {
    const { topicId, leader, leaderEpoch, partitionEpoch } = cluster.partition('t')
    const same = { ...UNCHANGED, topicId, partition: 0, leader, leaderEpoch, leaderRecovery: 0 }
    cluster.commit([{ name: 'partitionChange', value: { ...same, partitionEpoch: partitionEpoch + 1, ...more } }])
  }
  /** Creates a cluster in which the last leader has an older copy, and the partition is waiting for broker 3. */
  const waiting = (): Harness => {
    const cluster = withGenerations()
    for (const id of [2, 3]) cluster.fence(id)
    again(cluster, [first, 49], [second, 49])
    return cluster
  }

  test('a complete replica that it has elected is not suspect', () => {
    const cluster = waiting()
    const leaderEpoch = cluster.partition('t').leaderEpoch + 1
    change(cluster, {
      leader: 3,
      leaderEpoch,
      lastNonIsrElectionEpoch: leaderEpoch,
      isr: [3],
      elr: [],
      lastKnownElr: [],
    })
    expect(cluster.partition('t').staleLeaderEpoch).toBe(0)
  })

  test('its unclean election leaves no kept epochs', () => {
    const cluster = withGenerations()
    change(cluster, { leaderEpoch: 5, lostFromEpoch: 0, lostToEpoch: 5, keptEpochs: [{ from: 2, to: 4 }] })
    change(cluster, { leaderEpoch: 6, lostFromEpoch: 0, lostToEpoch: 6, leaderRecovery: 1 })
    expect(cluster.partition('t').keptEpochs).toEqual([])
  })

  test('no records are discarded for an older copy that registered with that controller', () => {
    const cluster = waiting()
    change(cluster, { elr: [] })
    cluster.heartbeat(1)
    reportGeneration(cluster, [first, 60], [second, 60])
    cluster.start(2, 3)
    const { leaderEpoch } = cluster.partition('t')
    expect(cluster.partition('t')).toMatchObject({ leader: 2, lostToEpoch: 0, staleLeaderEpoch: leaderEpoch })
  })
})

describe('a directory is not outdated', () => {
  test('with the last reported generation or a later one', () => {
    const cluster = withGenerations()
    again(cluster, [first, 50], [second, 51])
    expect(outdated(cluster)).toEqual([])
    expect(cluster.image.brokers.get(1)?.generations).toEqual(generations([first, 50], [second, 51]).generations)
  })

  test('without a generation, for example after an older release used it', () => {
    const cluster = withGenerations()
    again(cluster)
    expect(outdated(cluster)).toEqual([])
    again(cluster, [first, 3], [second, 3])
    expect(outdated(cluster)).toEqual([])
  })

  test('if it is new', () => {
    const cluster = withGenerations()
    cluster.register(1, { directories: [directory(1, 2)], ...generations([directory(1, 2), 1]) })
    expect(outdated(cluster)).toEqual([])
  })
})

test('generations only rise, are recorded once, and are ignored from an old incarnation', () => {
  const cluster = withGenerations()
  expect(reportGeneration(cluster, [first, 50], [second, 7])).toBe(ErrorCode.NONE)
  expect(cluster.records).toEqual([])
  reportGeneration(cluster, [first, 51], [second, 7])
  expect(cluster.image.brokers.get(1)?.generations).toEqual(generations([first, 51], [second, 50]).generations)
  expect(cluster.changes?.brokers).toEqual([])
  const stale = { kind: 'reportGenerations', brokerId: 1, brokerEpoch: 1, ...generations([first, 99]) } as const
  expect(cluster.ask(stale).error).toBe(ErrorCode.STALE_BROKER_EPOCH)
})
