import { assert, type Entry, type EntryKind, quorumShortfall, type VoterId } from '@millrace/base'
import { bestSuccessor, tickTransfer } from './leader-transfer.ts'
import type { Leadership } from './leadership.ts'
import type { RaftNode } from './node.ts'
import { Progress } from './progress.ts'
import { peerResponded } from './replication.ts'
import type { LogPosition, RaftMessage, RaftRejection, VoterChange, VoterSet } from './types.ts'
import { includesVoter, majority, quorumValue, sameVoter, voterKey } from './voters.ts'

type Reply = Extract<RaftMessage, { kind: 'appendReply' }>

const NO_PAYLOAD = new Uint8Array(0)

/**
 * Makes the node the leader and appends a no-op entry. A leader can commit entries from earlier terms only by
 * committing an entry of its own term, and the no-op provides such an entry (Raft paper, sections 5.4.2 and 8).
 */
export function becomeLeader(node: RaftNode): void {
  assert(node.role === 'candidate', `a ${node.role} cannot win an election`)
  node.role = 'leader'
  node.leader = node.config.self
  node.votes.clear()
  node.leadership = {
    firstIndex: node.log.lastIndex + 1,
    diskTestIndex: 0,
    progress: new Map(),
    heartbeatEnd: node.log.lastIndex,
    heartbeatElapsed: 0,
    round: 1,
    confirmedRound: 0,
    uncommitted: [],
    uncommittedBytes: 0,
    transfer: null,
    replaceableTicks: 0,
  }
  appendOwn(node, 'noop', NO_PAYLOAD)
  syncPeers(node)
  confirmRounds(node, node.leadership)
}

export function stepDown(node: RaftNode): void {
  node.becomeFollower(node.term, null)
}

/** Updates the leader's `Progress` entries to match the voters and learners. Existing peers keep their progress. */
export function syncPeers(node: RaftNode): void {
  const leadership = node.leadership as Leadership
  const wanted = [...node.membership.voters, ...node.learners.values()].filter((peer) => !node.isSelf(peer))
  const keys = new Set(wanted.map(voterKey))
  for (const key of leadership.progress.keys()) if (!keys.has(key)) leadership.progress.delete(key)
  for (const peer of wanted) {
    const key = voterKey(peer)
    if (!leadership.progress.has(key)) leadership.progress.set(key, new Progress(peer, leadership.firstIndex))
  }
}

export function tickLeader(node: RaftNode): void {
  const leadership = node.leadership as Leadership
  leadership.heartbeatElapsed++
  for (const progress of leadership.progress.values()) progress.silentTicks++
  tickTransfer(node, leadership)
  if (!hasQuorum(node, leadership, node.membership.voters)) {
    stepDown(node)
    return
  }
  if (leadership.heartbeatElapsed < node.config.heartbeatTicks) return
  leadership.heartbeatElapsed = 0
  for (const progress of leadership.progress.values()) {
    progress.caughtUp = progress.match >= leadership.heartbeatEnd
    progress.probed = false
  }
  leadership.heartbeatEnd = node.log.lastIndex
  startRound(node)
}

/** Sends a heartbeat to every peer; see `confirmedRound`. */
export function startRound(node: RaftNode): void {
  const { leadership } = node
  if (leadership === null) return
  leadership.round++
  for (const progress of leadership.progress.values()) progress.heartbeatDue = true
  confirmRounds(node, leadership)
}

/**
 * Whether a majority of `voters` has responded within the election timeout. A leader that loses this majority steps
 * down. The leader counts itself only if it is in `voters`, which is not the case while it is being removed.
 */
function hasQuorum(node: RaftNode, leadership: Leadership, voters: readonly VoterId[]): boolean {
  let active = 0
  for (const voter of voters) {
    const silentTicks = leadership.progress.get(voterKey(voter))?.silentTicks ?? node.config.electionTicks
    if (node.isSelf(voter) || silentTicks < node.config.electionTicks) active++
  }
  return active >= majority(voters.length)
}

export function handleAppendReply(node: RaftNode, from: VoterId, message: Reply): void {
  const { leadership } = node
  const progress = leadership?.progress.get(voterKey(from))
  if (leadership === null || progress === undefined) return
  progress.hasLostState = message.forgetful
  progress.stalled = message.stalled
  if (!progress.hasLostState) progress.silentTicks = 0
  if (!progress.hasLostState && message.round <= leadership.round && message.round > progress.ackedRound) {
    progress.ackedRound = message.round
    confirmRounds(node, leadership)
  }
  peerResponded(node, progress, message)
  advanceLeaderCommit(node)
}

export function propose(node: RaftNode, payload: Uint8Array): LogPosition | RaftRejection {
  const { leadership } = node
  if (leadership === null) return 'not-leader'
  if (leadership.transfer !== null) return 'transferring'
  const bytes = payload.length
  const full = leadership.uncommittedBytes + bytes > node.config.maxUncommittedBytes
  if (full && leadership.uncommitted.length > 0) return 'too-much-uncommitted'
  const position = appendOwn(node, 'data', payload)
  leadership.uncommitted.push({ index: position.index, bytes })
  leadership.uncommittedBytes += bytes
  return position
}

/**
 * Appends a no-op entry that a member must have on disk to count toward a voter change. While the log is idle, nothing
 * else reveals that a disk hangs.
 */
export function testDisks(node: RaftNode): void {
  if (node.leadership !== null) node.leadership.diskTestIndex = appendOwn(node, 'noop', NO_PAYLOAD).index
}

/**
 * Changes the voter set by one voter. Only one change may be in flight, and the leader must first have committed an
 * entry in its own term. Without the second rule, two leaders could each have an uncommitted voter set, with majorities
 * that do not overlap. This flaw in single-server changes was found after the Raft thesis was published.
 */
export function changeVoters(
  node: RaftNode,
  change: VoterChange,
  addresses: VoterSet['addresses'] = node.membership.addresses,
  isStatic: boolean = node.membership.isStatic,
): LogPosition | RaftRejection {
  const { leadership, membership } = node
  if (leadership === null) return 'not-leader'
  if (leadership.transfer !== null) return 'transferring'
  if (node.commitIndex < leadership.firstIndex || membership.index > node.commitIndex) return 'change-in-flight'
  const next = nextVoters(node, leadership, change)
  return typeof next === 'string'
    ? next
    : appendOwn(node, 'voters', membership.encode({ voters: next, addresses, isStatic }))
}

function nextVoters(node: RaftNode, leadership: Leadership, change: VoterChange): readonly VoterId[] | RaftRejection {
  const { voters } = node.membership
  if ('move' in change) return includesVoter(voters, change.move) ? voters : 'no-change'
  if ('add' in change) {
    if (includesVoter(voters, change.add)) return 'no-change'
    const isCaughtUp = leadership.progress.get(voterKey(change.add))?.caughtUp === true
    if (!isCaughtUp || !isHealthy(node, leadership, change.add)) return 'not-caught-up'
    const extended = [...voters, change.add]
    return canCommit(node, leadership, extended) ? extended : 'quorum-would-be-lost'
  }
  if (!includesVoter(voters, change.remove) || voters.length === 1) return 'no-change'
  const left = voters.filter((voter) => !sameVoter(voter, change.remove))
  if (!canCommit(node, leadership, left)) return 'quorum-would-be-lost'
  // Keep the removed voter as a learner until its connection closes, so that it still receives the entry that removes
  // it.
  if (!node.isSelf(change.remove)) node.learners.set(voterKey(change.remove), change.remove)
  return left
}

/** Whether `voters` have a healthy majority. A change to any other set could be neither committed nor undone. */
function canCommit(node: RaftNode, leadership: Leadership, voters: readonly VoterId[]): boolean {
  const health = voters.map((voter) => ({ id: voter.id, isHealthy: isHealthy(node, leadership, voter) }))
  return quorumShortfall(health) === null
}

function isHealthy(node: RaftNode, { progress, diskTestIndex }: Leadership, member: VoterId): boolean {
  if (node.isSelf(member)) return !node.stalled && node.log.durableIndex >= diskTestIndex
  const peer = progress.get(voterKey(member))
  if (peer === undefined || peer.stalled || peer.silentTicks >= node.config.electionTicks) return false
  // A peer whose connection broke counts only once it has responded again, because it may have lost its disk.
  return peer.effectiveMatch >= Math.max(1, diskTestIndex)
}

function appendOwn(node: RaftNode, kind: EntryKind, payload: Uint8Array): LogPosition {
  const entry: Entry = { index: node.log.lastIndex + 1, term: node.term, kind, payload }
  node.log.append(entry)
  if (kind === 'voters') {
    node.membership.append(entry)
    syncPeers(node)
  }
  return { index: entry.index, term: entry.term }
}

/**
 * Commits what a majority has on disk; the leader counts itself only up to its own durable index. Entries of older
 * terms are committed only together with one of this term (section 5.4.2). Otherwise, with voters A, B and C:
 *
 * 1. A writes entry 5 in term 2 and fails. C wins term 3, writes another entry 5 and fails.
 * 2. A wins term 4 and copies its entry 5 to B. A majority has it, so A commits it, and fails.
 * 3. B votes for C, whose last term is later. C overwrites the committed entry.
 */
export function advanceLeaderCommit(node: RaftNode): void {
  const { leadership, log } = node
  if (leadership === null) return
  const matches = node.membership.voters.map((voter) => {
    const progress = leadership.progress.get(voterKey(voter))
    return node.isSelf(voter) ? log.durableIndex : (progress?.effectiveMatch ?? 0)
  })
  const reached = quorumValue(matches)
  if (reached > node.knownCommit && log.term(reached) === node.term) node.knownCommit = reached
  node.advanceCommit()
  while (leadership.uncommitted.length > 0 && (leadership.uncommitted[0]?.index as number) <= node.commitIndex)
    leadership.uncommittedBytes -= leadership.uncommitted.shift()?.bytes as number
  const removed = !node.membership.has(node.config.self) && node.membership.index <= node.commitIndex
  if (removed) stepDownAfterRemoval(node, leadership)
}

/**
 * Called when this leader's own removal is committed. It asks the most up-to-date voter to start an election, and steps
 * down.
 */
function stepDownAfterRemoval(node: RaftNode, leadership: Leadership): void {
  const target = bestSuccessor(node, leadership)
  if (target !== null) node.outbox.send(target.peer, { kind: 'timeoutNow', term: node.term })
  stepDown(node)
}

function confirmRounds(node: RaftNode, leadership: Leadership): void {
  const rounds = node.membership.voters.map((voter) =>
    node.isSelf(voter) ? leadership.round : (leadership.progress.get(voterKey(voter))?.ackedRound ?? 0),
  )
  leadership.confirmedRound = Math.max(leadership.confirmedRound, quorumValue(rounds))
}
