import { describe, expect, test } from 'vitest'
import type { MissingRecords, ReplacedLeader } from '../../src/index.ts'
import { Harness } from '../harness.ts'

/** Makes a broker report that the leader lacks offsets 100 to 199, written in epoch 0 by default. */
const report = (cluster: Harness, who: number, more: Partial<MissingRecords> = {}): readonly ReplacedLeader[] => {
  const { topicId, partition, leaderEpoch } = cluster.partition('t')
  const missing = [{ topicId, partition, leaderEpoch, from: 100, to: 200, writtenEpoch: 0, ...more }]
  return cluster.ask({ kind: 'replaceLeaders', brokerId: who, brokerEpoch: cluster.epoch(who), missing })
}

/** Stops all brokers in this order and then starts some. The first one started leads, from the ELR. */
const restarted = (min: string, stops: readonly number[], starts: readonly number[]): Harness => {
  const cluster = new Harness({ 'min.insync.replicas': min }).start(1, 2, 3)
  cluster.topic('t', [[1, 2, 3]])
  for (const id of stops) cluster.fence(id)
  return cluster.start(...starts)
}

describe('a leader that lacks acknowledged records', () => {
  test('is replaced by a replica of the ELR', () => {
    const cluster = restarted('2', [2, 3, 1], [1, 2, 3])
    expect(cluster.partition('t')).toMatchObject({ leader: 1, isr: [1], elr: [3], lastNonIsrElectionEpoch: 2 })
    expect(report(cluster, 2)).toEqual([{ topic: 't', partition: 0, leader: 1, successor: 3, from: 100, to: 200 }])
    expect(cluster.partition('t')).toMatchObject({
      leader: 3,
      isr: [3],
      elr: [],
      leaderEpoch: 3,
      lastNonIsrElectionEpoch: 3,
    })
  })

  test('leaves the partition without a leader if the only complete replica is away', () => {
    const cluster = restarted('2', [2, 3, 1], [1, 2])
    expect(report(cluster, 2)).toMatchObject([{ leader: 1, successor: -1 }])
    expect(cluster.partition('t')).toMatchObject({ leader: -1, isr: [], elr: [3] })
    cluster.start(3)
    expect(cluster.partition('t')).toMatchObject({ leader: 3, isr: [3], leaderRecovery: 'recovered' })
  })

  test('is replaced by the reporting follower if no replica is known to be complete', () => {
    const cluster = restarted('1', [2, 3, 1], [1, 2])
    expect(report(cluster, 2)).toMatchObject([{ leader: 1, successor: 2 }])
    expect(cluster.partition('t')).toMatchObject({ leader: 2, isr: [2], elr: [], leaderRecovery: 'recovered' })
  })

  test('is replaced again if another follower has even more records', () => {
    const cluster = restarted('1', [2, 3, 1], [1, 2])
    report(cluster, 2)
    cluster.start(3)
    expect(report(cluster, 3, { from: 200, to: 300 })).toMatchObject([{ leader: 2, successor: 3 }])
    expect(cluster.partition('t')).toMatchObject({ leader: 3, isr: [3], lostFromEpoch: 2, lostToEpoch: 4 })
  })

  test('is replaced by an in-sync replica first', () => {
    const cluster = restarted('1', [2, 3, 1], [1, 2, 3])
    cluster.propose('t', [1, 3])
    expect(report(cluster, 2)).toMatchObject([{ leader: 1, successor: 3 }])
    expect(report(cluster, 2)).toMatchObject([{ leader: 3, successor: 2 }])
  })

  test('cannot replace the new leader because of its own records, which were given up', () => {
    const cluster = restarted('1', [2, 3, 1], [1, 2])
    const { leaderEpoch } = cluster.partition('t')
    report(cluster, 2)
    expect(report(cluster, 1, { writtenEpoch: leaderEpoch })).toEqual([])
    // The report is still ignored after another election from outside the ISR.
    cluster.fence(2)
    cluster.start(2)
    expect(report(cluster, 1, { writtenEpoch: leaderEpoch })).toEqual([])
    expect(cluster.partition('t')).toMatchObject({ leader: 2 })
  })

  test('loses what it wrote before a restart, too', () => {
    const cluster = restarted('1', [2, 3, 1], [1])
    const { leaderEpoch } = cluster.partition('t')
    cluster.fence(1)
    cluster.start(1, 2)
    report(cluster, 2, { nextEpoch: leaderEpoch })
    expect(report(cluster, 1, { writtenEpoch: leaderEpoch })).toEqual([])
  })

  test('gives up nothing that was written between an earlier loss and its own election', () => {
    const cluster = restarted('1', [2, 3, 1], [2])
    cluster.ask({ kind: 'electLeaders', election: 'unclean', partitions: null })
    const { leaderEpoch: writtenEpoch } = cluster.partition('t')
    cluster.fence(2)
    cluster.start(2, 1, 3)
    expect(report(cluster, 1, { writtenEpoch })).toMatchObject([{ successor: 1 }])
    expect(report(cluster, 3, { writtenEpoch: 0 })).toEqual([])
    expect(report(cluster, 3, { writtenEpoch })).toMatchObject([{ successor: 3 }])
  })

  test('gives up nothing else if its successor has to wait for a replica that does not come back', () => {
    const cluster = restarted('2', [2, 3, 1], [1, 2])
    report(cluster, 2)
    cluster.ask({ kind: 'unregisterBroker', brokerId: 3 })
    expect(cluster.partition('t')).toMatchObject({ leader: 2, lostFromEpoch: 2, leaderRecovery: 'recovered' })
  })

  test('stays the leader if an unclean election gave up those records', () => {
    const cluster = restarted('2', [3, 1, 2], [3])
    cluster.ask({ kind: 'electLeaders', election: 'unclean', partitions: [{ topic: 't', partition: 0 }] })
    expect(cluster.partition('t')).toMatchObject({
      leader: 3,
      lostFromEpoch: 0,
      lostToEpoch: 3,
      lastNonIsrElectionEpoch: 3,
    })
    cluster.start(2)
    expect(report(cluster, 2)).toEqual([])
    expect(cluster.partition('t').leader).toBe(3)
  })

  test('stays the leader after an unclean election if the follower is empty and knows no epoch', () => {
    const cluster = restarted('2', [3, 1, 2], [3])
    cluster.ask({ kind: 'electLeaders', election: 'unclean', partitions: null })
    cluster.start(2)
    expect(report(cluster, 2, { writtenEpoch: -1 })).toEqual([])
  })

  test('loses only its own records to a follower that is empty and knows no epoch', () => {
    const cluster = restarted('1', [2, 3, 1], [1, 2, 3])
    expect(report(cluster, 2, { writtenEpoch: -1, nextEpoch: 0 })).toMatchObject([{ successor: 2 }])
    expect(report(cluster, 3, { writtenEpoch: 0 })).toMatchObject([{ successor: 3 }])
  })

  test('is not replaced because of records since `lastNonIsrElectionEpoch`, unless the follower is in the ISR or ELR', () => {
    const cluster = restarted('1', [], [])
    cluster.propose('t', [1, 2])
    expect(report(cluster, 3)).toEqual([])
    expect(report(cluster, 2)).toMatchObject([{ leader: 1, successor: 2 }])
  })

  test('can only be reported by active replicas in the present leader epoch', () => {
    const cluster = restarted('1', [2, 3, 1], [1, 2]).start(4)
    const old = cluster.partition('t').leaderEpoch - 1
    expect(report(cluster, 2, { leaderEpoch: old })).toEqual([])
    expect(report(cluster, 2, { partition: 7 })).toEqual([])
    expect(report(cluster, 4)).toEqual([])
    expect(report(cluster, 1)).toEqual([])
    cluster.register(2)
    expect(report(cluster, 2)).toEqual([])
    cluster.heartbeat(2)
    const stale = { kind: 'replaceLeaders', brokerId: 2, brokerEpoch: 1, missing: [] } as const
    expect(cluster.ask(stale)).toEqual([])
    expect(report(cluster, 2)).toHaveLength(1)
  })
})
