import { describe, expect, it } from 'vitest'
import { directoryOf, FakeCluster } from './fake-cluster.ts'

/** Creates a cluster with one partition, whose replica on broker 3 is out of the ISR. */
function withOutsider(): FakeCluster {
  const cluster = new FakeCluster()
  const registration = {
    brokerId: 3,
    incarnationId: directoryOf(3),
    rack: null,
    endpoints: [],
    directories: [directoryOf(3)],
    flushMode: 0,
    protocolVersion: 1,
    fenced: false,
    shuttingDown: false,
    epoch: -1,
    offlineDirectories: [],
    generations: [],
    outdated: [],
    fullDirectories: [],
  }
  cluster.createPartition([{ name: 'registerBroker', value: registration }])
  cluster.decide({ isr: [1, 2] })
  cluster.replica(1).lead(0, [1, 2])
  cluster.ran(1)
  return cluster
}

describe('the invariants of acknowledgements', () => {
  it('hold while a follower acknowledges records and enters the ISR', () => {
    const cluster = withOutsider()
    const epoch = cluster.brokerEpochOf(3)
    cluster.replica(3).acknowledge(0)
    cluster.ran(3)
    cluster.replica(1).count([{ brokerId: 3, brokerEpoch: epoch, durableEnd: 0 }])
    cluster.replica(1).lead(0, [1, 2, 3])
    cluster.ran(1)
    expect(() => cluster.decide({ isr: [1, 2, 3] })).not.toThrow()
  })

  it('PromiseIsMade: a leader counts a larger offset than the follower acknowledged', () => {
    const cluster = withOutsider()
    cluster.replica(3).acknowledge(0)
    cluster.ran(3)
    cluster.replica(1).count([{ brokerId: 3, brokerEpoch: cluster.brokerEpochOf(3), durableEnd: 1 }])
    expect(() => cluster.ran(1)).toThrow('PromiseIsMade: ')
  })

  it('PromiseIsMade: a leader counts an acknowledgement that was sent to an earlier leader', () => {
    const cluster = withOutsider()
    cluster.replica(3).acknowledge(0)
    cluster.ran(3)
    cluster.decide({ leader: 2, leaderEpoch: 1 })
    cluster.replica(2).lead(1, [1, 2])
    cluster.replica(2).count([{ brokerId: 3, brokerEpoch: cluster.brokerEpochOf(3), durableEnd: 0 }])
    expect(() => cluster.ran(2)).toThrow('PromiseIsMade: ')
  })

  it('acknowledgements of an earlier process count until the leader knows the new one', () => {
    const cluster = withOutsider()
    const epoch = cluster.brokerEpochOf(3)
    cluster.replica(3).acknowledge(0)
    cluster.ran(3)
    cluster.replica(1).count([{ brokerId: 3, brokerEpoch: epoch, durableEnd: 0 }])
    cluster.node(3).epoch.now = epoch + 1
    cluster.ran(3)
    expect(() => cluster.ran(1)).not.toThrow()
  })

  it('IsrWithinMaximal: the controller adds a replica to the ISR for which the leader does not wait', () => {
    const cluster = withOutsider()
    cluster.replica(3).acknowledge(0)
    cluster.ran(3)
    expect(() => cluster.decide({ isr: [1, 2, 3] })).toThrow('IsrWithinMaximal: ')
  })

  it('JoinIsEarned: a replica enters the ISR without any acknowledgement to this leader', () => {
    const cluster = withOutsider()
    cluster.replica(1).lead(0, [1, 2, 3])
    cluster.ran(1)
    expect(() => cluster.decide({ isr: [1, 2, 3] })).toThrow('JoinIsEarned: ')
  })

  it('JoinIsEarned: only an earlier process of the replica has acknowledged', () => {
    const cluster = withOutsider()
    cluster.node(3).epoch.now = cluster.brokerEpochOf(3) - 1
    cluster.replica(3).acknowledge(0)
    cluster.ran(3)
    cluster.replica(1).lead(0, [1, 2, 3])
    cluster.ran(1)
    expect(() => cluster.decide({ isr: [1, 2, 3] })).toThrow('JoinIsEarned: ')
  })
})
