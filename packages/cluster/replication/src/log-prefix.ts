import type { LocalLog } from './local-log.ts'

/**
 * The point at which a follower's log diverges from the leader's. `epoch` is the highest epoch in the leader's log that
 * does not exceed the follower's last epoch, and `endOffset` is where it ends. If `epoch` is -1, only the offset is
 * meaningful.
 */
export interface Divergence {
  readonly epoch: number
  readonly endOffset: number
}

/**
 * Checks whether a follower's log is a prefix of the leader's, and returns null if so. Comparing the follower's last
 * epoch and end offset is enough. Each epoch has one leader, so two logs that have the same epoch at an offset are
 * identical up to that offset (KIP-101).
 *
 * If the logs differ, returns a {@link Divergence}. The follower truncates and tries again, going back at least one
 * epoch in each round (KIP-279).
 */
export function findDivergence(log: LocalLog, endOffset: number, lastEpoch: number): Divergence | null {
  // The leader has deleted the records that the follower needs next, so the follower must restart at the log start.
  if (endOffset < log.logStart) return { epoch: -1, endOffset: log.logStart }
  // The follower's log ends where the leader's starts, so the two have no offsets in common at which they could differ.
  if (endOffset === log.logStart) return null
  // An empty log has no record that could differ, but one that begins after the leader's end must restart.
  if (lastEpoch === -1) return endOffset <= log.endOffset ? null : { epoch: -1, endOffset: log.logStart }
  const own = log.history.epochEnd(lastEpoch)
  if (own === null || own.endOffset <= log.logStart) return { epoch: -1, endOffset: log.logStart }
  if (own.epoch < lastEpoch || own.endOffset < endOffset) return own
  return null
}

/**
 * Returns the offset to which a follower must truncate before it sends its next Follow request. The offset may be below
 * the follower's log start or beyond its log end.
 */
export function truncationTarget(log: LocalLog, leaderEpochEnd: Divergence): number {
  if (leaderEpochEnd.epoch === -1) return leaderEpochEnd.endOffset
  const own = log.history.epochEnd(leaderEpochEnd.epoch)
  // All local records belong to later epochs than the one that the leader reported, so the leader has none of them.
  if (own === null) return Math.min(log.logStart, leaderEpochEnd.endOffset)
  return Math.min(Math.max(own.endOffset, log.logStart), leaderEpochEnd.endOffset)
}
