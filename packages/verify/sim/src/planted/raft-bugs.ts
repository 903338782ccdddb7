import { bug, type PlantedBug, rare } from './bug.ts'

/** Bugs in the Raft implementation. */
export const RAFT_BUGS: readonly PlantedBug[] = [
  bug('a vote is answered before it is on disk', [
    'cluster/raft/src/outbox.ts',
    'after: Math.max(token, hardStateToken)',
    'after: token',
  ]),
  bug('messages do not wait for the write that they vouch for', [
    'cluster/controller/src/quorum/raft-driver.ts',
    'if (send.after === 0) this.#deps.send',
    'if (send.after >= 0) this.#deps.send',
  ]),
  rare(
    'failed-syncs',
    bug('a failed write of the log counts as done', [
      'cluster/controller/src/quorum/raft-driver.ts',
      'if (error !== null) return this.#deps.failed(error)\n      const free',
      'const free',
    ]),
  ),
  bug('an entry of an earlier term is committed by counting', [
    'cluster/raft/src/leader.ts',
    'if (reached > node.knownCommit && log.term(reached) === node.term)',
    'if (reached > node.knownCommit)',
  ]),
  bug('a follower acknowledges entries before they are on disk', [
    'cluster/raft/src/follower.ts',
    'reply(node, message.round, { success: true, index }), index)',
    'reply(node, message.round, { success: true, index }), 0)',
  ]),
  bug('a voter elects a candidate whose log is behind', [
    'cluster/raft/src/election.ts',
    'return lastTerm > own || (lastTerm === own && lastIndex >= node.log.lastIndex)',
    'return lastTerm >= own || lastIndex >= 0',
  ]),
  bug(
    'a voter votes for everybody who asks',
    [
      'cluster/raft/src/election.ts',
      'const free = node.votedFor === null ? node.leader === null : sameVoter(node.votedFor, from)',
      'const free = true',
    ],
    // These extra patches provoke two candidates in one term, which is otherwise too rare.
    ['cluster/raft/src/election.ts', '!hasPriority', 'message.term > 0'],
    [
      'cluster/raft/src/election.ts',
      "if (granted && node.role === 'precandidate')",
      "if (granted && node.role === 'leader')",
    ],
  ),
  bug('a follower commits what the leader never sent it', [
    'cluster/raft/src/follower.ts',
    'Math.min(message.commitIndex, last)',
    'message.commitIndex',
  ]),
  bug('a snapshot is not on disk when the log is trimmed', [
    'cluster/controller/src/quorum/snapshot-files.ts',
    'publishFile(this.#disk,',
    'publishFile(Object.assign(Object.create(this.#disk), { syncDir: (_: string, then: Done<void>) => then(null) }),',
  ]),
  bug('a wiped node comes back as its former self', [
    'node/server/src/directories.ts',
    'directoryId: randomUuid(this.world.random), clusterId: null,',
    'directoryId: `AAAAAAAAAAAAAAAAAAAA${this.nodeId % 10}A` as Uuid, clusterId: null,',
  ]),
  bug('a leader counts itself before its own disk', [
    'cluster/raft/src/leader.ts',
    'return node.isSelf(voter) ? log.durableIndex : (progress?.effectiveMatch ?? 0)',
    'return node.isSelf(voter) ? log.lastIndex : (progress?.effectiveMatch ?? 0)',
  ]),
  bug('entries are applied before they are committed', [
    'cluster/controller/src/quorum/applier.ts',
    'this.#commitIndex = commitIndex\n    this.#applyNext()',
    'this.#commitIndex = commitIndex + 1\n    this.#applyNext()',
  ]),
]
