import type { LocalLog } from './local-log.ts'

/**
 * Where the follower's log diverges: the leader's largest epoch at or below the follower's, and where it ends. `epoch` -1: only the offset counts.
 */
export interface Divergence {
  readonly epoch: number
  readonly endOffset: number
}

/**
 * For the leader: null if a follower's log that ends with (endOffset, lastEpoch) is a prefix of the leader's log. Two logs with a record of the same
 * epoch at the same offset are equal below it, because each epoch has one leader (KIP-101). Otherwise the response names the leader's
 * largest epoch at or below the follower's and where it ends, so each round goes back at least one epoch (KIP-279).
 */
export function findDivergence(log: LocalLog, endOffset: number, lastEpoch: number): Divergence | null {
  // The records that the follower needs next are deleted here: it restarts at the log start.
  if (endOffset < log.logStart) return { epoch: -1, endOffset: log.logStart }
  // The follower has no record at or above the log start, so none can differ.
  if (endOffset === log.logStart) return null
  // An empty log has no record that could differ, but one that begins after the leader's end must restart.
  if (lastEpoch === -1) return endOffset <= log.endOffset ? null : { epoch: -1, endOffset: log.logStart }
  const own = log.history.epochEnd(lastEpoch)
  if (own === null || own.endOffset <= log.logStart) return { epoch: -1, endOffset: log.logStart }
  if (own.epoch < lastEpoch || own.endOffset < endOffset) return own
  return null
}

/** For the follower: the offset to truncate to before it asks again. It may lie outside the follower's log. */
export function truncationTarget(log: LocalLog, leaderEpochEnd: Divergence): number {
  if (leaderEpochEnd.epoch === -1) return leaderEpochEnd.endOffset
  const own = log.history.epochEnd(leaderEpochEnd.epoch)
  // All records are of later epochs than the leader's: the leader has none of them.
  if (own === null) return Math.min(log.logStart, leaderEpochEnd.endOffset)
  return Math.min(Math.max(own.endOffset, log.logStart), leaderEpochEnd.endOffset)
}
