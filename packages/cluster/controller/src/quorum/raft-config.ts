import { LIMITS, type Uuid, type VoterId, type World } from '@millrace/base'
import type { RaftConfig } from '@millrace/raft'
import { votersCodec } from './voters-codec.ts'
import type { QuorumConfig } from './types.ts'

const MAX_UNCOMMITTED_BYTES = 64 * 1024 * 1024
/** After the connection to the leader broke, a voter starts a pre-vote within this time. */
const BROKEN_MS = 50
/**
 * The election timeout is at least this many heartbeat intervals. With a shorter timeout, a healthy leader could step
 * down between two heartbeats.
 */
const MIN_HEARTBEATS = 3

export function raftConfig(
  deps: { readonly world: World; readonly config: QuorumConfig; readonly self: VoterId; readonly clusterId: Uuid },
  tickMs: number,
): RaftConfig {
  const { config, world } = deps
  const random = world.random.fork('raft')
  const heartbeatTicks = Math.max(1, Math.round(config.heartbeatMs / tickMs))
  return {
    self: deps.self,
    electionTicks: Math.max(MIN_HEARTBEATS * heartbeatTicks, Math.round(config.electionTimeoutMs / tickMs)),
    heartbeatTicks,
    brokenTicks: Math.floor(BROKEN_MS / tickMs),
    maxBytesPerAppend: LIMITS.raftAppendBytes,
    maxInflightAppends: LIMITS.raftInflightAppends,
    maxUncommittedBytes: MAX_UNCOMMITTED_BYTES,
    maxTailBytes: LIMITS.raftTailBytes,
    random: (n) => random.below(n),
    voters: votersCodec(deps.clusterId),
  }
}
