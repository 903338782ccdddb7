import type { LocalLog } from './local-log.ts'

/**
 * Where a follower's log diverges: the leader's largest epoch at or below the follower's, and that epoch's end offset.
 * If `epoch` is -1, only the offset applies.
 */
export interface Divergence {
  readonly epoch: number
  readonly endOffset: number
}

/**
 * Compares a follower's log end with the leader's log, and returns null if the follower's log is a prefix. Each epoch
 * has one leader, so two logs that have the same epoch at an offset are identical below it (KIP-101).
 *
 * Otherwise it returns the leader's largest epoch at or below the follower's, with its end offset, so that each round
 * goes back at least one epoch (KIP-279).
 */
export function findDivergence(log: LocalLog, endOffset: number, lastEpoch: number): Divergence | null {
  // The leader has deleted the records that the follower needs next, so the follower must restart at the log start.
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

/** Returns the offset to which a follower truncates before its next Follow. It may lie outside the follower's log. */
export function truncationTarget(log: LocalLog, leaderEpochEnd: Divergence): number {
  if (leaderEpochEnd.epoch === -1) return leaderEpochEnd.endOffset
  const own = log.history.epochEnd(leaderEpochEnd.epoch)
  // All local records belong to later epochs than the one that the leader reported, so the leader has none of them.
  if (own === null) return Math.min(log.logStart, leaderEpochEnd.endOffset)
  return Math.min(Math.max(own.endOffset, log.logStart), leaderEpochEnd.endOffset)
}
