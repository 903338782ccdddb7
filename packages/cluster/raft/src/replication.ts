import type { Entry } from '@millrace/base'
import { entryBytes } from './entry-tail.ts'
import type { Leadership } from './leadership.ts'
import type { RaftNode } from './node.ts'
import type { Progress } from './progress.ts'
import type { RaftMessage } from './types.ts'
import { sameVoter } from './voters.ts'

type Reply = Extract<RaftMessage, { kind: 'appendReply' }>

/** Updates the peer's progress after its response to an append. */
export function peerResponded(node: RaftNode, progress: Progress, reply: Reply): void {
  if (reply.success) {
    if (reply.index > node.log.lastIndex) return // Invalid: this log has never had that entry.
    progress.confirm(reply.index)
    if (reply.index < progress.match) return
    progress.caughtUp ||= progress.match >= (node.leadership as Leadership).heartbeatEnd
  } else if (progress.state !== 'snapshot') handleRejection(node, progress, reply)
}

/** Backs up to where the logs may match, unless the rejection is stale. */
function handleRejection(node: RaftNode, progress: Progress, reply: Reply): void {
  const stale =
    progress.state === 'replicate' ? reply.refusedIndex <= progress.match : reply.refusedIndex !== progress.next - 1
  if (stale) return
  const hint = node.log.findConflictByTerm(reply.index, reply.hintTerm)
  const next = Math.min(hint.index + 1, reply.refusedIndex)
  const isSameProbe = progress.state === 'probe' && Math.max(next, progress.match + 1) === progress.next
  progress.becomeProbe(next)
  // If the peer rejects an entry that it has acknowledged before, delay the next probe until a heartbeat is due.
  // Otherwise the leader and the peer would repeat the same probe and rejection in a tight loop.
  progress.probed = isSameProbe
}

/** Sends every peer the entries and heartbeats that are due. */
export function replicate(node: RaftNode): void {
  const leadership = node.leadership as Leadership
  for (const progress of leadership.progress.values()) replicateTo(node, leadership, progress)
  sendTimeoutNow(node, leadership)
}

function replicateTo(node: RaftNode, leadership: Leadership, progress: Progress): void {
  let sent = false
  while (wantsEntries(node, progress)) {
    if (node.log.term(progress.next - 1) === null || progress.next < node.log.firstIndex) {
      progress.becomeSnapshot()
      break
    }
    const entries = node.log.recent(progress.next, node.config.maxBytesPerAppend)
    if (entries === null) {
      progress.reading = node.outbox.read(progress.next, node.log.lastIndex)
      break
    }
    sendEntries(node, leadership, progress, entries)
    sent = true
  }
  if (sent) return
  const news = progress.state === 'replicate' && progress.sentCommit < node.commitIndex
  if (progress.heartbeatDue || news) heartbeat(node, leadership, progress)
}

function wantsEntries(node: RaftNode, progress: Progress): boolean {
  if (progress.state === 'snapshot' || progress.reading !== 0 || progress.next > node.log.lastIndex) return false
  // A leader that was the only voter must persist a voter change before replicating it. This makes data loss
  // detectable: if a peer has a voter change and this node does not, this node must have lost data.
  if (node.membership.followsSoleVoter && node.membership.index > node.log.durableIndex) return false
  return progress.state === 'probe' ? !progress.probed : progress.inflight.length < node.config.maxInflightAppends
}

/** Sends the older entries that the store has read for a peer, unless the peer's position has changed meanwhile. */
export function entriesRead(node: RaftNode, request: number, entries: readonly Entry[]): void {
  const { leadership } = node
  if (leadership === null) return
  for (const progress of leadership.progress.values()) {
    if (progress.reading !== request) continue
    progress.reading = 0
    const first = entries[0]
    if (first === undefined) {
      progress.becomeProbe(progress.next)
      progress.probed = true
    } else if (first.index === progress.next && node.log.term(first.index) === first.term)
      sendEntries(node, leadership, progress, limitSize(entries, node.config.maxBytesPerAppend))
  }
}

function limitSize(entries: readonly Entry[], maxBytes: number): readonly Entry[] {
  let bytes = 0
  const fits = entries.findIndex((entry, at) => {
    bytes += entryBytes(entry)
    return at > 0 && bytes > maxBytes
  })
  return fits === -1 ? entries : entries.slice(0, fits)
}

function sendEntries(node: RaftNode, leadership: Leadership, progress: Progress, entries: readonly Entry[]): void {
  const prevIndex = progress.next - 1
  const prevTerm = node.log.term(prevIndex)
  if (prevTerm === null) {
    progress.becomeSnapshot()
    return
  }
  const { term, commitIndex } = node
  const { round } = leadership
  node.outbox.send(progress.peer, { kind: 'append', term, prevIndex, prevTerm, entries, commitIndex, round })
  progress.heartbeatDue = false
  progress.sentCommit = commitIndex
  if (entries.length > 0) progress.sent(prevIndex + entries.length)
}

/**
 * Sends an empty append at the position that the peer should have reached. The peer rejects it if messages were lost.
 */
function heartbeat(node: RaftNode, leadership: Leadership, progress: Progress): void {
  if (progress.state !== 'snapshot' && node.log.term(progress.next - 1) === null) progress.becomeSnapshot()
  if (progress.state !== 'snapshot') {
    sendEntries(node, leadership, progress, [])
    return
  }
  progress.heartbeatDue = false
  const { snapshotIndex: index, snapshotTerm } = node.log
  const { round } = leadership
  node.outbox.send(progress.peer, { kind: 'snapshotOffer', term: node.term, index, snapshotTerm, round })
}

function sendTimeoutNow(node: RaftNode, leadership: Leadership): void {
  const { transfer } = leadership
  if (transfer === null || transfer.asked) return
  for (const progress of leadership.progress.values()) {
    if (!sameVoter(progress.peer, transfer.to) || progress.match !== node.log.lastIndex) continue
    transfer.asked = true
    node.outbox.send(progress.peer, { kind: 'timeoutNow', term: node.term })
  }
}
