import { describe, expect, it } from 'vitest'
import { directoryOf, entry, FakeCluster } from './fake-cluster.ts'

/** Creates a cluster in which node 1 leads term 1, and entry 1 is durable on nodes 1 and 2. */
function withEntry(): FakeCluster {
  const cluster = new FakeCluster()
  cluster.leadQuorum()
  for (const id of [1, 2]) {
    cluster.member(id).write({ append: [entry(1, 1)] })
    cluster.member(id).sync()
  }
  cluster.ran(1, 2)
  return cluster
}

function committed(): FakeCluster {
  const cluster = withEntry()
  for (const id of [1, 2]) {
    cluster.member(id).view.commitIndex = 1
    cluster.ran(id)
  }
  return cluster
}

describe('the invariants of Raft', () => {
  it('hold while a leader writes and commits entries', () => {
    const cluster = committed()
    cluster.member(3).role('follower', 1)
    cluster.member(3).write({ append: [entry(1, 1)] })
    cluster.member(3).sync()
    cluster.member(3).view.commitIndex = 1
    cluster.ran(3)
    expect(cluster.invariants.counts.raftCommits).toBe(1)
  })

  it('ElectionSafety: a term has two leaders', () => {
    const cluster = withEntry()
    expect(() => {
      cluster.member(2).role('leader', 1)
      cluster.ran(2)
    }).toThrow('ElectionSafety: ')
  })

  it('LogMatching: two entries with the same index and term have different contents', () => {
    const cluster = withEntry()
    expect(() => cluster.member(3).write({ append: [entry(1, 1, 'else')] })).toThrow('LogMatching: ')
  })

  it('a first entry that was never durable may be replaced by another one', () => {
    const cluster = new FakeCluster()
    cluster.member(1).write({ append: [entry(1, 1, 'lost')] })
    cluster.invariants.nodeEnded(1, 'power-cut')
    cluster.spawn(1, null, [])
    expect(() => cluster.member(1).write({ append: [entry(1, 1, 'second')] })).not.toThrow()
    cluster.member(1).sync()
    expect(() => cluster.member(2).write({ append: [entry(1, 1, 'third')] })).toThrow('LogMatching: ')
  })

  it('a first entry that only one member had may be replaced after its disk was wiped', () => {
    const cluster = new FakeCluster()
    cluster.member(1).write({ append: [entry(1, 1, 'first')] })
    cluster.member(1).sync()
    cluster.invariants.nodeEnded(1, 'killed')
    cluster.spawn(1, null, [])
    expect(() => cluster.member(1).write({ append: [entry(1, 1, 'second')] })).not.toThrow()
    cluster.member(1).sync()
    expect(() => cluster.member(2).write({ append: [entry(1, 1, 'first')] })).toThrow('LogMatching: ')
  })

  it('LogMatching: another first entry while a member still has the former one', () => {
    const cluster = new FakeCluster()
    for (const node of [1, 2]) {
      cluster.member(node).write({ append: [entry(1, 1, 'first')] })
      cluster.member(node).sync()
    }
    cluster.invariants.nodeEnded(1, 'killed')
    cluster.spawn(1, null, [])
    expect(() => cluster.member(1).write({ append: [entry(1, 1, 'second')] })).toThrow('LogMatching: ')
  })

  it('LogMatching: the previous entries of two equal entries have different terms', () => {
    const cluster = withEntry()
    cluster.member(1).write({ append: [entry(2, 2)] })
    cluster.member(3).write({ append: [entry(1, 0)] })
    expect(() => cluster.member(3).write({ append: [entry(2, 2)] })).toThrow('LogMatching: ')
  })

  it('LogHasNoGap: a member skips an index', () => {
    const cluster = withEntry()
    expect(() => cluster.member(1).write({ append: [entry(3, 1)] })).toThrow('LogHasNoGap: ')
  })

  it('LeaderCompleteness: a leader lacks an entry that was committed in an earlier term', () => {
    const cluster = committed()
    expect(() => {
      cluster.member(3).role('leader', 2)
      cluster.ran(3)
    }).toThrow('LeaderCompleteness: ')
  })

  it('LeaderCompleteness: an old leader commits an entry that a newer leader lacks', () => {
    const cluster = withEntry()
    cluster.member(3).role('leader', 2)
    cluster.ran(3)
    expect(() => {
      cluster.member(1).view.commitIndex = 1
      cluster.ran(1)
    }).toThrow('LeaderCompleteness: ')
  })

  it('CommittedIsDurable: a member commits an entry before it is on its disk', () => {
    const cluster = withEntry()
    cluster.member(1).write({ append: [entry(2, 1)] })
    cluster.member(1).view.commitIndex = 2
    expect(() => cluster.ran(1)).toThrow('CommittedIsDurable: ')
  })

  it('DurableIsOnDisk: a member treats an entry as durable before its store has completed the write', () => {
    const cluster = withEntry()
    cluster.member(1).write({ append: [entry(2, 1)] })
    cluster.member(1).view.durableIndex = 2
    expect(() => cluster.ran(1)).toThrow('DurableIsOnDisk: ')
  })

  it('QuorumLog: a committed entry is only on the disks of a minority', () => {
    const cluster = withEntry()
    cluster.member(1).write({ append: [entry(2, 1)] })
    cluster.member(1).sync()
    cluster.member(2).write({ append: [entry(2, 1)] })
    cluster.member(1).view.commitIndex = 2
    expect(() => cluster.ran(1)).toThrow('QuorumLog: ')
  })

  it('CommitOfOwnTerm: a leader commits an entry of an earlier term by counting replicas', () => {
    const cluster = withEntry()
    cluster.member(1).role('leader', 2)
    cluster.member(1).write({ append: [entry(2, 2)] })
    cluster.member(1).sync()
    cluster.member(1).view.commitIndex = 1
    expect(() => cluster.ran(1)).toThrow('CommitOfOwnTerm: ')
  })

  it("an entry of an earlier term commits with one of the current term, even if the leader's disk is behind", () => {
    const cluster = withEntry()
    cluster.member(1).role('leader', 2)
    cluster.member(1).write({ append: [entry(2, 2)] })
    for (const id of [2, 3]) {
      cluster.member(id).role('follower', 2)
      cluster.member(id).write({ append: id === 2 ? [entry(2, 2)] : [entry(1, 1), entry(2, 2)] })
      cluster.member(id).sync()
      cluster.ran(id)
    }
    cluster.member(1).view.commitIndex = 1
    expect(() => cluster.ran(1)).not.toThrow()
  })

  it('VoterIsKept: a member becomes a new voter although its disk has lost nothing', () => {
    const cluster = withEntry()
    const back = (): void => {
      cluster.invariants.nodeEnded(2, 'power-cut')
      cluster.spawn(2, null, [])
      cluster.member(2).view.self = { id: 2, directoryId: directoryOf(7) }
      cluster.ran(2)
    }
    expect(back).toThrow('VoterIsKept: ')
  })

  it('a member becomes a new voter after its disk was wiped', () => {
    const cluster = withEntry()
    cluster.invariants.nodeEnded(2, 'power-cut')
    cluster.wipes.set(2, 1)
    cluster.spawn(2, null, [])
    cluster.member(2).view.self = { id: 2, directoryId: directoryOf(7) }
    expect(() => cluster.ran(2)).not.toThrow()
  })

  it('StateMachineSafety: two members commit different entries at one index', () => {
    const cluster = committed()
    cluster.member(3).role('follower', 2)
    cluster.member(3).write({ append: [entry(1, 2)] })
    cluster.member(3).sync()
    cluster.member(3).view.commitIndex = 1
    expect(() => cluster.ran(3)).toThrow('StateMachineSafety: ')
  })

  it('CommitMonotonic: a commit index that goes back', () => {
    const cluster = committed()
    cluster.member(1).view.commitIndex = 0
    expect(() => cluster.ran(1)).toThrow('CommitMonotonic: ')
  })

  it('TermMonotonic: a term that goes back', () => {
    const cluster = withEntry()
    cluster.member(2).view.term = 0
    expect(() => cluster.ran(2)).toThrow('TermMonotonic: ')
  })

  it('TermMonotonic: a member that restarts with an earlier term than it had on disk', () => {
    const cluster = withEntry()
    cluster.member(2).role('follower', 5)
    cluster.ran(2)
    cluster.invariants.nodeEnded(2, 'power-cut')
    cluster.spawn(2, { term: 4, votedFor: null }, [entry(1, 1)])
    expect(() => cluster.ran(2)).toThrow('TermMonotonic: ')
  })

  it('allows an earlier term on a disk restored from a backup, even a backup from before a wipe', () => {
    const cluster = withEntry()
    const { self } = cluster.member(2).view
    cluster.member(2).role('follower', 5)
    cluster.ran(2)
    cluster.invariants.nodeEnded(2, 'killed')
    cluster.damaged.add(2)
    cluster.spawn(2, { term: 5, votedFor: null }, [entry(1, 1)])
    cluster.member(2).view.self = { ...self, directoryId: 'BBBBBBBBBBBBBBBBBBBBBA' }
    cluster.ran(2)
    cluster.invariants.nodeEnded(2, 'killed')
    cluster.invariants.diskRestored(2)
    cluster.spawn(2, { term: 4, votedFor: null }, [entry(1, 1)])
    cluster.ran(2)
    expect(cluster.member(2).view).toMatchObject({ self, term: 4 })
  })

  it('LeaderAppendOnly: a leader truncates its log', () => {
    const cluster = withEntry()
    expect(() => cluster.member(1).write({ truncateFrom: 1 })).toThrow('LeaderAppendOnly: ')
    cluster.member(1).view.lastIndex = 0
    expect(() => cluster.ran(1)).toThrow('LeaderAppendOnly: ')
  })

  it('NoTruncationBelowCommit: a follower that truncates entries which it knows to be committed', () => {
    const cluster = committed()
    expect(() => cluster.member(2).write({ truncateFrom: 1 })).toThrow('NoTruncationBelowCommit: ')
  })

  it('a follower may truncate uncommitted entries', () => {
    const cluster = withEntry()
    expect(() => cluster.member(2).write({ truncateFrom: 1 })).not.toThrow()
    cluster.ran(2)
  })

  it('LeaderLoadsNoSnapshot: a leader replaces its log by a snapshot', () => {
    const cluster = withEntry()
    expect(() => cluster.member(1).write({ restartAt: 5 })).toThrow('LeaderLoadsNoSnapshot: ')
  })

  it('SnapshotCovers: a snapshot is above the commit index, or leaves a gap before the log', () => {
    const cluster = committed()
    cluster.member(1).view.snapshotIndex = 2
    expect(() => cluster.ran(1)).toThrow('SnapshotCovers: ')
    cluster.member(2).view.firstIndex = 2
    expect(() => cluster.ran(2)).toThrow('SnapshotCovers: ')
  })

  it('SnapshotIsCommitted: a snapshot contains an uncommitted entry', () => {
    const cluster = committed()
    const { view } = cluster.member(3)
    cluster.member(3).role('follower', 1)
    Object.assign(view, { snapshotIndex: 1, snapshotTerm: 7, commitIndex: 1, durableIndex: 1 })
    expect(() => cluster.ran(3)).toThrow('SnapshotIsCommitted: ')
  })

  it('OneVoterChange: a leader changes the voters again before the first change is committed', () => {
    const cluster = committed()
    const voters = (index: number): ReturnType<typeof entry> => ({ ...entry(index, 1), kind: 'voters' })
    cluster.member(1).write({ append: [voters(2)] })
    expect(() => cluster.member(1).write({ append: [voters(3)] })).toThrow('OneVoterChange: ')
  })
})

describe('the messages of a member', () => {
  const reply = { success: true, hintTerm: 0, refusedIndex: 0, round: 1, forgetful: false, stalled: false }

  it('PromiseIsDurable: a member sends a message of a term that is not on its disk', () => {
    const cluster = withEntry()
    cluster.member(1).write({ hardState: { term: 2, votedFor: null } })
    expect(() => cluster.member(1).send(2, { kind: 'timeoutNow', term: 2 })).toThrow('PromiseIsDurable: ')
  })

  it('PromiseIsDurable: a member grants a vote that is not on its disk', () => {
    const cluster = withEntry()
    cluster.member(2).role('follower', 2)
    const candidate = { id: 3, directoryId: directoryOf(3) }
    cluster.member(2).write({ hardState: { term: 2, votedFor: candidate } })
    expect(() => cluster.member(2).send(3, { kind: 'voteReply', term: 2, granted: true })).toThrow('PromiseIsDurable: ')
    cluster.member(2).sync()
    cluster.member(2).send(3, { kind: 'voteReply', term: 2, granted: true })
  })

  it('PromiseIsDurable: a member acknowledges entries that are not on its disk', () => {
    const cluster = withEntry()
    cluster.member(2).write({ append: [entry(2, 1)] })
    expect(() => cluster.member(2).send(1, { kind: 'appendReply', term: 1, index: 2, ...reply })).toThrow(
      'PromiseIsDurable: ',
    )
    cluster.member(2).send(1, { kind: 'appendReply', term: 1, index: 1, ...reply })
  })

  it('OneVotePerTerm: a member votes twice in a term, before and after a restart', () => {
    const cluster = withEntry()
    const vote = (to: number): void => {
      cluster.member(2).write({ hardState: { term: 2, votedFor: { id: to, directoryId: directoryOf(to) } } })
      cluster.member(2).sync()
      cluster.member(2).send(to, { kind: 'voteReply', term: 2, granted: true })
    }
    vote(3)
    cluster.invariants.nodeEnded(2, 'power-cut')
    cluster.spawn(2, { term: 2, votedFor: null }, [entry(1, 1)])
    expect(() => vote(1)).toThrow('OneVotePerTerm: ')
  })

  it('a pre-vote needs nothing on disk', () => {
    const cluster = withEntry()
    cluster.member(2).send(3, { kind: 'preVote', term: 9, lastIndex: 0, lastTerm: 0 })
    expect(cluster.invariants.counts.promises).toBe(0)
  })
})
