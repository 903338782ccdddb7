import { assert, type Entry, type VoterId } from '@millrace/base'
import type { RaftNode } from './node.ts'
import type { LogPosition, RaftMessage, VoterSet } from './types.ts'

type Append = Extract<RaftMessage, { kind: 'append' }>
type Reply = Extract<RaftMessage, { kind: 'appendReply' }>
type Offer = Extract<RaftMessage, { kind: 'snapshotOffer' }>

/** Handles an append from the current term's leader, making this log match the leader's. */
export function handleAppend(node: RaftNode, from: VoterId, message: Append): void {
  if (!isWellFormed(message)) return
  recordLeaderContact(node, from)
  const { prevIndex, prevTerm, entries } = message
  if (contradictsCommitted(node, [{ index: prevIndex, term: prevTerm }, ...entries])) return
  // Check the previous entry's term only from the commit index onwards. Earlier entries always match the leader's, and
  // may already have been trimmed from this log.
  if (prevIndex >= node.knownCommit && node.log.term(prevIndex) !== prevTerm) {
    rejectAppend(node, from, message)
    return
  }
  const isNews = entries.some(({ index, term }) => node.log.term(index) !== term)
  for (const entry of entries) if (entry.index > node.knownCommit) acceptEntry(node, entry)
  const last = Math.max(prevIndex + entries.length, node.knownCommit)
  node.knownCommit = Math.max(node.knownCommit, Math.min(message.commitIndex, last))
  node.advanceCommit()
  // If the append had new entries, respond only once they are on disk. Otherwise respond at once with the current
  // durable index, so that a node with a slow disk does not look dead.
  const index = isNews ? last : Math.min(last, node.log.durableIndex)
  node.outbox.send(from, reply(node, message.round, { success: true, index }), index)
}

/** Handles the snapshot offer that a leader sends when it no longer has the entries that this node needs. */
export function handleSnapshotOffer(node: RaftNode, from: VoterId, message: Offer): void {
  recordLeaderContact(node, from)
  const { index, snapshotTerm, round } = message
  if (contradictsCommitted(node, [{ index, term: snapshotTerm }])) return
  const known = index <= node.knownCommit
  node.wantedSnapshot = known ? null : { from, index, term: snapshotTerm }
  if (known) node.outbox.send(from, reply(node, round, { success: true, index }), index)
  else node.outbox.send(from, reply(node, round, { index: node.commitIndex }))
}

/** Responds to the leader of an older term, so that it learns of the newer term. */
export function respondToStaleLeader(node: RaftNode, to: VoterId, message: Append | Offer): void {
  node.outbox.send(to, reply(node, message.round, {}))
}

function reply(node: RaftNode, round: number, fields: Partial<Reply>): Reply {
  const forgetful = !node.mayVote
  const { term, stalled } = node
  return {
    kind: 'appendReply',
    term,
    success: false,
    index: 0,
    hintTerm: 0,
    refusedIndex: 0,
    round,
    forgetful,
    stalled,
    ...fields,
  }
}

/** Called when the leader's snapshot has been written to this node's disk and applied. */
export function snapshotInstalled(node: RaftNode, index: number, term: number, voterSet: VoterSet): void {
  assert(node.role !== 'leader', 'a leader cannot install a snapshot')
  node.wantedSnapshot = null
  if (index <= node.commitIndex) {
    node.log.snapshotTaken(index, term, 0)
    return
  }
  if (node.log.term(index) === term) node.log.snapshotTaken(index, term, 0)
  else {
    node.log.restart(index, term)
    node.membership.restart(index, voterSet)
  }
  node.knownCommit = Math.max(node.knownCommit, index)
  node.advanceCommit()
}

function recordLeaderContact(node: RaftNode, from: VoterId): void {
  node.leader = from
  node.leaderReachable = true
  node.electionElapsed = 0
}

/**
 * Whether the leader's entries conflict with entries that this node has committed. That is possible only if a voter was
 * restored from a backup. Accepting the entries would mix two histories, so this node ignores that leader for the rest
 * of the term.
 */
function contradictsCommitted(node: RaftNode, positions: readonly LogPosition[]): boolean {
  if (node.conflict?.term === node.term) return true
  const found = positions.find(
    ({ index, term }) => index <= node.knownCommit && (node.log.term(index) ?? term) !== term,
  )
  if (found !== undefined) node.conflict = { index: found.index, term: node.term }
  return found !== undefined
}

function acceptEntry(node: RaftNode, entry: Entry): void {
  const held = node.log.term(entry.index)
  if (held === entry.term) return
  if (held !== null) {
    assert(entry.index > node.knownCommit, `entry ${entry.index} conflicts with a committed entry`)
    node.log.truncate(entry.index)
    node.membership.truncate(entry.index)
  }
  node.log.append(entry)
  if (entry.kind === 'voters') node.membership.append(entry)
}

/** Rejects an append with a hint of where the logs may match, so that the leader can back up a whole term at a time. */
function rejectAppend(node: RaftNode, from: VoterId, message: Append): void {
  const { index, term: hintTerm } = node.log.findConflictByTerm(message.prevIndex, message.prevTerm)
  node.outbox.send(from, reply(node, message.round, { index, hintTerm, refusedIndex: message.prevIndex }))
}

/** Whether the entries are consecutive, their terms do not decrease, and none is of a later term than the message. */
function isWellFormed(message: Append): boolean {
  let { prevIndex: index, prevTerm: term } = message
  for (const entry of message.entries) {
    if (entry.index !== index + 1 || entry.term < term || entry.term > message.term) return false
    index = entry.index
    term = entry.term
  }
  return true
}
