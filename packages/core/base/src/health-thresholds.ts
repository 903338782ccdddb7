/**
 * The thresholds of all mechanisms that judge the health of a node, a link or a disk. A value whose name ends in
 * `Sessions` is a multiple of `broker.session.timeout.ms`. `docs/internals/health.md` explains how they interact.
 */
export const HEALTH = {
  /** The disk of the metadata log is stalled if an operation takes this long. */
  metadataDiskStallMs: 2_000,
  /** A log directory is stalled if an operation takes this long. */
  logDiskStallSessions: 1,
} as const
