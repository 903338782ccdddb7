import { describe, expect, it } from 'vitest'
import { FakeCluster, type FakeReplica } from './fake-cluster.ts'

/** Creates a cluster with one partition that has one committed record. */
function withRecord(options?: ConstructorParameters<typeof FakeCluster>[0]): FakeCluster {
  const cluster = new FakeCluster(options)
  cluster.createPartition()
  cluster.produce(1, 0, [2, 3])
  cluster.raise(1, 1)
  cluster.raise(2, 1)
  cluster.raise(3, 1)
  return cluster
}

describe('the invariants of partitions', () => {
  it('hold while a leader commits records and another one is elected', () => {
    const cluster = withRecord()
    cluster.produce(1, 0, [2])
    cluster.decide({ leader: 2, leaderEpoch: 1, isr: [2, 3] })
    cluster.replica(2).lead(1, [2, 3])
    cluster.ran(2)
    cluster.replica(3).follow(1)
    cluster.produce(2, 1, [3])
    cluster.raise(2, 3)
    cluster.replica(1).follow(1)
    cluster.replica(1).copy(cluster.replica(2))
    cluster.ran(1)
    cluster.invariants.acked('events', 0, 3)
    cluster.invariants.read('events', 0, 2)
    expect(cluster.invariants.counts.commits).toBe(3)
  })

  it('StrongIsr: an in-sync replica lacks a committed record', () => {
    const cluster = withRecord()
    cluster.produce(1, 0, [2])
    expect(() => cluster.raise(1, 2)).toThrow('StrongIsr: ')
  })

  it('StrongIsr: an in-sync replica has a committed record only in memory', () => {
    const cluster = withRecord()
    cluster.produce(1, 0, [2])
    cluster.replica(3).copy(cluster.replica(1))
    cluster.ran(3)
    expect(() => cluster.raise(1, 2)).toThrow('StrongIsr: ')
  })

  it('records in memory are enough when brokers do not sync', () => {
    const cluster = withRecord({ fsync: false })
    cluster.produce(1, 0, [2])
    cluster.replica(3).copy(cluster.replica(1))
    cluster.ran(3)
    expect(() => cluster.raise(1, 2)).not.toThrow()
  })

  it('a former leader that was paused may still commit records that its whole ISR had', () => {
    const cluster = withRecord()
    cluster.produce(1, 0, [2, 3])
    cluster.decide({ leader: 2, leaderEpoch: 1 })
    cluster.replica(3).follow(1)
    cluster.ran(3)
    cluster.replica(2).lead(1)
    cluster.raise(2, 2)
    cluster.decide({ leader: 2, leaderEpoch: 1, isr: [2] })
    cluster.replica(2).lead(1, [2])
    cluster.replica(2).machine.inspection.minInsyncReplicas = 1
    cluster.produce(2, 1, [])
    cluster.raise(2, 3)
    expect(() => cluster.raise(1, 2)).not.toThrow()
  })

  it('StrongIsr: a former leader that was paused commits records that the new leader lacks', () => {
    const cluster = withRecord()
    cluster.produce(1, 0, [3])
    cluster.decide({ leader: 2, leaderEpoch: 1 })
    cluster.replica(2).lead(1)
    cluster.ran(2)
    expect(() => cluster.raise(1, 2)).toThrow('StrongIsr: ')
  })

  it('StrongIsr: a replica in the ELR has a different record', () => {
    const cluster = withRecord()
    cluster.decide({ isr: [1, 2], elr: [3] })
    cluster.replica(1).lead(0, [1, 2])
    cluster.produce(1, 0, [2])
    expect(() => cluster.raise(1, 2)).toThrow('StrongIsr: ')
  })

  it('StrongIsr: a replica is added to the ISR without having all committed records', () => {
    const cluster = withRecord()
    cluster.decide({ isr: [1, 2] })
    cluster.replica(1).lead(0, [1, 2])
    cluster.produce(1, 0, [2])
    cluster.raise(1, 2)
    expect(() => cluster.decide({ isr: [1, 2, 3] })).toThrow('StrongIsr: ')
  })

  it('StrongIsr: the high watermark passes a replica that the controller may just have added to the ISR', () => {
    const cluster = withRecord()
    cluster.decide({ isr: [1, 2] })
    cluster.replica(1).lead(0, [1, 2])
    cluster.produce(1, 0, [2])
    cluster.replica(1).machine.inspection.maximalIsr = [1, 2, 3]
    expect(() => cluster.raise(1, 2)).toThrow('StrongIsr: ')
  })

  it('only the durable records of a stopped node count', () => {
    const cluster = withRecord()
    cluster.produce(1, 0, [2, 3])
    cluster.invariants.nodeEnded(3, 'power-cut')
    cluster.raise(1, 2)
    cluster.produce(1, 0, [2])
    expect(() => cluster.raise(1, 3)).toThrow('StrongIsr: ')
  })

  it('MinIsr: the high watermark rises while the ISR is smaller than min.insync.replicas', () => {
    const cluster = withRecord()
    cluster.decide({ isr: [1], elr: [] })
    cluster.replica(1).lead(0, [1])
    cluster.ran(1)
    cluster.produce(1, 0, [])
    expect(() => cluster.raise(1, 2)).toThrow('MinIsr: ')
  })

  it('CommittedIsDurable: the leader commits a record before it is on its disk', () => {
    const cluster = withRecord()
    cluster.produce(1, 0, [2, 3])
    cluster.replica(1).log.durableEnd = 1
    expect(() => cluster.raise(1, 2)).toThrow('CommittedIsDurable: ')
  })

  it('HighWatermarkMonotonic: the high watermark of a leader goes back', () => {
    const cluster = withRecord()
    expect(() => cluster.raise(1, 0)).toThrow('HighWatermarkMonotonic: ')
  })

  it('HighWatermarkInLog: a high watermark is above the end of the log', () => {
    const cluster = withRecord()
    expect(() => cluster.raise(2, 2)).toThrow('HighWatermarkInLog: ')
  })

  it('LeaderIsElected: a replica leads without having been elected', () => {
    const cluster = withRecord()
    cluster.replica(2).lead(1)
    expect(() => cluster.ran(2)).toThrow('LeaderIsElected: ')
  })

  it('OneLeaderPerEpoch: a restarted leader writes in its old epoch', () => {
    const cluster = withRecord()
    cluster.invariants.nodeEnded(1, 'killed')
    cluster.spawn(1, { term: 1, votedFor: null }, [])
    cluster.replica(1).lead(0)
    expect(() => cluster.serve(1)).toThrow('OneLeaderPerEpoch: ')
  })

  it('LeaderCompleteness: a leader lacks a record that was committed before its epoch', () => {
    const cluster = withRecord()
    cluster.decide({ isr: [1, 2] })
    cluster.replica(1).lead(0, [1, 2])
    cluster.produce(1, 0, [2])
    cluster.raise(1, 2)
    // Replica 3 lacks a committed record. Mark its disk as damaged during the election, so that the earlier checks
    // excuse the gap. Then clear the mark, so that the LeaderCompleteness check reports it.
    cluster.damaged.add(3)
    cluster.replica(1).lead(0, [1, 2, 3])
    cluster.decide({ isr: [1, 2, 3] })
    cluster.decide({ leader: 3, leaderEpoch: 1 })
    cluster.damaged.delete(3)
    cluster.replica(3).lead(1)
    expect(() => cluster.ran(3)).toThrow('LeaderCompleteness: ')
  })

  it('CommittedIsFinal: a former leader commits another record at the same offset', () => {
    const cluster = withRecord()
    cluster.produce(1, 0, [])
    cluster.decide({ leader: 2, leaderEpoch: 1, isr: [2, 3] })
    cluster.replica(2).lead(1, [2, 3])
    cluster.replica(3).follow(1)
    cluster.produce(2, 1, [3], 'else')
    cluster.raise(2, 2)
    cluster.replica(1).lead(0, [1])
    cluster.replica(1).machine.inspection.minInsyncReplicas = 1
    expect(() => cluster.raise(1, 2)).toThrow('CommittedIsFinal: ')
  })

  it('NoTruncationOfCommitted: a follower truncates records that were committed in an earlier epoch', () => {
    const cluster = withRecord()
    cluster.decide({ isr: [1, 2] })
    cluster.replica(3).log.generation++
    cluster.replica(3).log.bytes = new Uint8Array(0)
    Object.assign(cluster.replica(3).log, { endOffset: 0, durableEnd: 0 })
    cluster.replica(3).segment.size = 0
    cluster.replica(3).watermark(0)
    expect(() => cluster.ran(3)).toThrow('NoTruncationOfCommitted: ')
  })

  it('records that were acknowledged only with acks=1 may be truncated', () => {
    const cluster = withRecord()
    const kept = cluster.replica(3)
    cluster.produce(1, 0, [])
    cluster.decide({ leader: 2, leaderEpoch: 1, isr: [2, 3] })
    cluster.replica(2).lead(1, [2, 3])
    cluster.ran(2)
    cluster.replica(1).follow(1)
    cluster.replica(1).truncateTo(kept)
    cluster.ran(1)
    expect(cluster.invariants.counts.truncations).toBe(1)
  })

  it('FollowerKnowsCommitted: the high watermark of a follower is above all committed records', () => {
    const cluster = withRecord()
    cluster.produce(1, 0, [2])
    expect(() => cluster.raise(2, 2)).toThrow('FollowerKnowsCommitted: ')
  })

  it('FollowerKnowsCommitted: a follower has another record below its high watermark', () => {
    const cluster = withRecord()
    cluster.decide({ isr: [1, 2] })
    cluster.replica(1).lead(0, [1, 2])
    cluster.produce(1, 0, [2])
    cluster.raise(1, 2)
    cluster.replica(3).append(1, 1, 'else')
    cluster.ran(3)
    expect(() => cluster.raise(3, 2)).toThrow('FollowerKnowsCommitted: ')
  })

  it('EpochHasOneWriter: two logs have different records of one leader epoch at one offset', () => {
    const cluster = withRecord()
    cluster.produce(1, 0, [2])
    cluster.replica(3).append(0, 1, 'else')
    expect(() => cluster.ran(3)).toThrow('EpochHasOneWriter: ')
  })

  it('the content of a damaged disk does not count as written', () => {
    const cluster = withRecord()
    cluster.damaged.add(3)
    cluster.replica(3).append(0, 1, 'else')
    cluster.ran(3)
    cluster.produce(1, 0, [2])
    expect(() => cluster.ran(1, 2)).not.toThrow()
  })

  it('OffsetsDense: a batch leaves a gap in the log', () => {
    const cluster = withRecord()
    cluster.replica(2).log.endOffset = 5
    cluster.replica(2).append(0)
    expect(() => cluster.ran(2)).toThrow('OffsetsDense: ')
  })

  it('EpochMonotonic: a replica goes back to an earlier leader epoch', () => {
    const cluster = withRecord()
    cluster.replica(2).follow(3)
    cluster.ran(2)
    cluster.replica(2).follow(2)
    expect(() => cluster.ran(2)).toThrow('EpochMonotonic: ')
  })

  it('LogStartMonotonic: a log start that goes back', () => {
    const cluster = withRecord()
    cluster.replica(2).log.logStart = 1
    cluster.replica(2).steps++
    cluster.ran(2)
    cluster.replica(2).log.logStart = 0
    cluster.replica(2).steps++
    expect(() => cluster.ran(2)).toThrow('LogStartMonotonic: ')
  })

  it('LatestIsCommitted: a new leader returns a latest offset below the committed records', () => {
    const cluster = withRecord()
    cluster.produce(1, 0, [2, 3])
    cluster.raise(1, 2)
    cluster.decide({ leader: 2, leaderEpoch: 1 })
    cluster.replica(2).lead(1)
    cluster.replica(2).machine.canServeLatest = true
    expect(() => cluster.ran(2)).toThrow('LatestIsCommitted: ')
  })

  it('DurableSurvives: a record that was on disk is missing after a power cut', () => {
    const cluster = withRecord()
    cluster.invariants.nodeEnded(2, 'power-cut')
    cluster.spawn(2, { term: 1, votedFor: null }, [], false)
    expect(() => cluster.serve(2)).toThrow('DurableSurvives: ')
  })

  it('a record in memory may be lost in a power cut', () => {
    const cluster = withRecord()
    const before = cluster.replica(3)
    cluster.replica(2).append(0)
    cluster.ran(2)
    cluster.invariants.nodeEnded(2, 'power-cut')
    cluster.spawn(2, { term: 1, votedFor: null }, [], false)
    cluster.replica(2).copy(before)
    cluster.replica(2).sync()
    expect(() => cluster.serve(2)).not.toThrow()
  })

  it('records that were truncated in the event in which the node stopped itself may be missing', () => {
    const cluster = withRecord()
    const others = cluster.replica(3)
    cluster.replica(2).append(0)
    cluster.replica(2).sync()
    cluster.ran(2)
    cluster.replica(2).truncateTo(others)
    cluster.invariants.nodeEnded(2, 'by-itself')
    cluster.spawn(2, { term: 1, votedFor: null }, [], false)
    cluster.replica(2).copy(others)
    cluster.replica(2).sync()
    expect(() => cluster.serve(2)).not.toThrow()
  })

  it('records that a node had on disk when it stopped itself count as acknowledged', () => {
    const cluster = withRecord()
    cluster.produce(1, 0, [2, 3])
    cluster.invariants.nodeEnded(2, 'by-itself')
    expect(() => cluster.raise(1, 2)).not.toThrow()
  })

  it('the content of a damaged disk is not checked until the node has recovered', () => {
    const cluster = withRecord()
    cluster.invariants.nodeEnded(2, 'power-cut')
    cluster.damaged.add(2)
    cluster.spawn(2, { term: 1, votedFor: null }, [], false)
    cluster.serve(2)
    cluster.replica(2).copy(cluster.replica(1))
    cluster.replica(2).sync()
    cluster.ran(2)
    cluster.damaged.delete(2)
    cluster.replica(2).follow(0)
    cluster.ran(2)
    cluster.produce(1, 0, [3])
    expect(() => cluster.raise(1, 2)).toThrow('StrongIsr: ')
  })

  it('StrongIsr: a broker with a wiped disk enters the ISR before it has fetched the records', () => {
    const cluster = withRecord()
    cluster.invariants.nodeEnded(3, 'killed')
    cluster.wipes.set(3, 1)
    cluster.decide({ isr: [1, 2] })
    cluster.spawn(3, null, [], false)
    cluster.serve(3)
    expect(() => cluster.decide({ isr: [1, 2, 3] })).toThrow('StrongIsr: ')
  })

  it('a wiped broker may stay in the ISR until the controller learns of the wipe', () => {
    const cluster = withRecord()
    cluster.invariants.nodeEnded(3, 'killed')
    cluster.wipes.set(3, 1)
    expect(() => cluster.produce(1, 0, [2])).not.toThrow()
    expect(() => cluster.decide({ isr: [1, 2] })).not.toThrow()
  })

  it('ElrIsKept: a replica that leaves the ISR below the minimum is not in the ELR', () => {
    const cluster = withRecord()
    cluster.commit([
      {
        name: 'config',
        value: { resourceKind: 2, resourceName: 'events', name: 'min.insync.replicas', value: '2' },
      },
    ])
    cluster.decide({ isr: [1, 2] })
    expect(() => cluster.decide({ isr: [1] })).toThrow('ElrIsKept: ')
  })

  it('ElrIsKept: below min ISR, only a multi-part decision that lowers min ISR to the ISR size may empty the ELR', () => {
    const belowMinimum = (requested: readonly number[], level = 3): FakeCluster => {
      const cluster = withRecord({ requestedMinimums: () => requested })
      cluster.commit([{ name: 'featureLevel', value: { name: 'metadata.version', level } }])
      const value = { resourceKind: 2, resourceName: 'events', name: 'min.insync.replicas', value: '3' }
      cluster.commit([{ name: 'config', value }])
      cluster.decide({ isr: [1, 2], elr: [3] })
      return cluster
    }
    expect(() => belowMinimum([2]).decide({ isr: [1, 2], elr: [] })).not.toThrow()
    expect(() => belowMinimum([1]).decide({ isr: [1], elr: [] })).toThrow('ElrIsKept: ')
    for (const cluster of [belowMinimum([]), belowMinimum([3]), belowMinimum([2], 1)])
      expect(() => cluster.decide({ isr: [1, 2], elr: [] })).toThrow('ElrIsKept: ')
  })

  it('a replica that leaves the ISR below the minimum is in the ELR, unless it is quarantined', () => {
    const cluster = withRecord()
    cluster.commit([
      {
        name: 'config',
        value: { resourceKind: 2, resourceName: 'events', name: 'min.insync.replicas', value: '2' },
      },
    ])
    cluster.decide({ isr: [1, 2] })
    cluster.damaged.add(2)
    expect(() => cluster.decide({ isr: [], leader: -1, leaderEpoch: 1, elr: [1] })).not.toThrow()
  })

  it('LogIsWhole: a file is shorter than what was written to it', () => {
    const cluster = withRecord()
    cluster.replica(2).append(0)
    cluster.replica(2).log.bytes = cluster.replica(2).log.bytes.subarray(0, 80)
    expect(() => cluster.ran(2)).toThrow('LogIsWhole: ')
  })

  it('QuarantineHasCause: a quarantined replica without any damage', () => {
    const cluster = withRecord()
    cluster.replica(2).log.quarantined = 'its watermark is above its leader'
    expect(() => cluster.retire(2)).toThrow('QuarantineHasCause: ')
  })

  it('a damaged replica may be quarantined, and starts with a new log', () => {
    const cluster = withRecord()
    cluster.damaged.add(2)
    cluster.replica(2).log.quarantined = 'rot'
    cluster.retire(2)
    cluster.decide({ isr: [1, 3] })
    cluster.damaged.delete(2)
    cluster.spawn(2, { term: 1, votedFor: null }, [], false)
    cluster.serve(2)
    expect(cluster.invariants.counts.quarantines).toBe(1)
  })
})

describe('an unclean election', () => {
  it('NoUncleanElection: the new leader is neither in the ISR nor in the ELR', () => {
    const cluster = withRecord()
    cluster.decide({ isr: [1, 2] })
    expect(() => cluster.decide({ leader: 3, leaderEpoch: 1, isr: [3], leaderRecovery: 1 })).toThrow(
      'NoUncleanElection: ',
    )
  })

  it.each([0, 1])(
    'BetterCopyWins: a restored replica leads while an intact one has more records (quarantine epoch %i)',
    (quarantineEpoch) => {
      const cluster = withRecord()
      cluster.decide({ isr: [1, 2] })
      cluster.replica(1).lead(0, [1, 2])
      cluster.produce(1, 0, [2])
      cluster.raise(1, 2)
      cluster.damaged.add(3)
      expect(() => cluster.decide({ leader: 3, leaderEpoch: 1, isr: [3], quarantineEpoch })).toThrow('BetterCopyWins: ')
    },
  )

  it('may elect a replica with unsynced records, which it must sync before it commits them again', () => {
    const cluster = withRecord({ uncleanElection: true })
    cluster.decide({ isr: [1, 2] })
    cluster.replica(1).lead(0, [1, 2])
    cluster.produce(1, 0, [2])
    cluster.raise(1, 2)
    cluster.replica(3).copy(cluster.replica(1))
    cluster.ran(3)
    cluster.decide({ leader: 3, leaderEpoch: 1, isr: [3], leaderRecovery: 1 })
    cluster.replica(3).machine.inspection.minInsyncReplicas = 1
    cluster.replica(3).lead(1, [3])
    cluster.ran(3)
    expect(() => cluster.raise(3, 2)).toThrow('CommittedIsDurable: ')
  })

  it('is accepted if it is enabled, and the records that the leader lacks are lost', () => {
    const cluster = withRecord({ uncleanElection: true })
    cluster.decide({ isr: [1, 2] })
    cluster.replica(1).lead(0, [1, 2])
    cluster.produce(1, 0, [2])
    cluster.raise(1, 2)
    cluster.decide({ leader: 3, leaderEpoch: 1, isr: [3], leaderRecovery: 1 })
    cluster.replica(3).machine.inspection.minInsyncReplicas = 1
    cluster.replica(3).lead(1, [3])
    cluster.ran(3)
    cluster.produce(3, 1, [], 'else')
    cluster.raise(3, 2)
    cluster.replica(2).follow(1)
    cluster.replica(2).truncateTo(cluster.replica(3))
    cluster.replica(2).watermark(1)
    cluster.ran(2)
    expect(cluster.invariants.counts.uncleanElections).toBe(1)
  })
})

describe('an unclean election without fsync, after all processes were killed', () => {
  /**
   * Commits three records, then restarts node 3 with a damaged disk. The `damage` callback writes whatever follows
   * record 1 in that node's log.
   */
  function restarted(damage: (log: FakeReplica) => void): { cluster: FakeCluster; costs: string[] } {
    const costs: string[] = []
    const cluster = withRecord({ fsync: false, damageCost: (partition) => costs.push(partition) })
    for (const end of [2, 3]) {
      cluster.produce(1, 0, [2, 3], `record ${end}`)
      cluster.raise(1, end)
    }
    cluster.decide({ leader: -1, leaderEpoch: 1, isr: [] })
    cluster.invariants.nodeEnded(3, 'killed')
    cluster.damaged.add(3)
    cluster.spawn(3, null, [], false)
    cluster.replica(3).append(0)
    damage(cluster.replica(3))
    cluster.decide({ leader: 3, leaderEpoch: 2, isr: [3], leaderRecovery: 1 })
    cluster.replica(3).lead(2, [1, 2, 3])
    cluster.replica(3).watermark(cluster.replica(3).log.endOffset)
    cluster.serve(3)
    return { cluster, costs }
  }

  it("reports no loss if other replicas have the records that are damaged in the middle of the new leader's log", () => {
    const { cluster, costs } = restarted((log) => {
      log.append(0, 1, 'of another partition')
      log.append(0, 1, 'record 3')
    })
    cluster.replica(2).follow(2)
    cluster.replica(2).acknowledge(3)
    cluster.ran(2)
    cluster.decide({ leader: 3, leaderEpoch: 2, isr: [2, 3] })
    expect(costs).toEqual([])
  })

  it("reports a loss if the end of the new leader's log was truncated", () => {
    const { cluster, costs } = restarted(() => {})
    cluster.replica(2).follow(2)
    cluster.replica(2).truncateTo(cluster.replica(3))
    cluster.replica(2).acknowledge(1)
    cluster.ran(2)
    cluster.decide({ leader: 3, leaderEpoch: 2, isr: [2, 3] })
    expect(costs).toEqual(['events-0'])
  })
})

describe('responses to clients', () => {
  it('AckedIsCommitted: a producer gets an acknowledgement for a record that is not committed', () => {
    const cluster = withRecord()
    expect(() => cluster.invariants.acked('events', 0, 2)).toThrow('AckedIsCommitted: ')
  })

  it('ReadIsCommitted: a consumer reads a record that is not committed', () => {
    const cluster = withRecord()
    expect(() => cluster.invariants.read('events', 0, 1)).toThrow('ReadIsCommitted: ')
  })
})

describe('once the cluster is idle', () => {
  it('identical replicas pass the checks', () => {
    const { invariants } = withRecord()
    expect(() => invariants.quiet()).not.toThrow()
  })

  it('QuietIsEqual: a high watermark that stays behind', () => {
    const cluster = withRecord()
    cluster.produce(1, 0, [2, 3])
    cluster.raise(1, 2)
    cluster.raise(2, 2)
    expect(() => cluster.invariants.quiet()).toThrow('QuietIsEqual: ')
  })

  it('QuietIsEqual: the log start offset of a follower is below that of its leader', () => {
    const cluster = withRecord()
    cluster.replica(1).machine.logStart = 1
    expect(() => cluster.invariants.quiet()).toThrow('QuietIsEqual: ')
  })

  it('EpochTableIsTrue: the leader epoch cache does not match the batches', () => {
    const cluster = withRecord()
    cluster.replica(2).log.epochs[0] = { epoch: 7, startOffset: 0 }
    expect(() => cluster.invariants.quiet()).toThrow('EpochTableIsTrue: ')
  })
})
