import type { Leadership } from './leadership.ts'
import type { RaftNode } from './node.ts'
import type { Progress } from './progress.ts'
import type { VoterId } from './types.ts'
import { majority, sameVoter, voterKey } from './voters.ts'

/**
 * The number of heartbeats that a leader with a stalled disk waits before a transfer, to learn whether the other disks
 * have stalled too.
 */
const TRANSFER_HEARTBEATS = 5

/**
 * Starts a leadership transfer: the leader accepts no more proposals, sends `to` the whole log, and then asks it to
 * start an election.
 */
export function startTransfer(node: RaftNode, to: VoterId | null): void {
  const { leadership } = node
  if (leadership === null) return
  const target = to ?? bestSuccessor(node, leadership)?.peer ?? null
  if (target === null || node.isSelf(target) || !node.membership.has(target)) return
  if (leadership.transfer !== null && sameVoter(leadership.transfer.to, target)) return
  leadership.transfer = { to: target, elapsed: 0, asked: false }
}

/**
 * Aborts a transfer if the target does not take over within an election timeout. Also starts a transfer if the leader's
 * disk has stalled, because a leader can apply only what is on its own disk.
 */
export function tickTransfer(node: RaftNode, leadership: Leadership): void {
  const { transfer } = leadership
  if (transfer !== null) {
    transfer.elapsed++
    if (transfer.elapsed >= node.config.electionTicks || !node.membership.has(transfer.to)) leadership.transfer = null
    return
  }
  leadership.replaceableTicks =
    node.stalled && hasHealthyMajority(node, leadership) ? leadership.replaceableTicks + 1 : 0
  if (leadership.replaceableTicks >= TRANSFER_HEARTBEATS * node.config.heartbeatTicks) startTransfer(node, null)
}

/** Returns the responsive voter with the longest matching log, avoiding voters with stalled disks if possible. */
export function bestSuccessor(node: RaftNode, leadership: Leadership): Progress | null {
  const ranked = activePeers(node, leadership).toSorted(
    (a, b) => Number(a.stalled) - Number(b.stalled) || b.match - a.match,
  )
  return ranked[0] ?? null
}

/**
 * Whether the other voters with healthy disks form a majority. If they do not, a leadership transfer would not help.
 *
 * A lagging voter still counts as healthy if it is waiting for entries or a snapshot from this leader's stalled disk,
 * because the next leader can supply that data.
 */
function hasHealthyMajority(node: RaftNode, leadership: Leadership): boolean {
  const awaited = Math.min(node.log.durableIndex + 1, node.log.lastIndex)
  const healthy = activePeers(node, leadership).filter(({ stalled }) => !stalled)
  const isAhead = ({ effectiveMatch }: Progress): boolean => effectiveMatch >= awaited
  const better = healthy.filter((peer) => isAhead(peer) || peer.state === 'snapshot' || peer.reading !== 0)
  return better.some(isAhead) && better.length >= majority(node.membership.voters.length)
}

function activePeers(node: RaftNode, leadership: Leadership): readonly Progress[] {
  const peers = node.others.flatMap((voter) => leadership.progress.get(voterKey(voter)) ?? [])
  return peers.filter(({ silentTicks }) => silentTicks < node.config.electionTicks)
}
