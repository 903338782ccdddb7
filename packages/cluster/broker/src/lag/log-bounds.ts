import type { BrokerReplica } from '../replicas/replica.ts'

/** The offsets between which consumers can read a partition. */
export interface LogBounds {
  readonly logStart: number
  readonly highWatermark: number
}

/** Returns a leader's log bounds. Null if the replica is not the leader or does not know its high watermark yet. */
export function leaderBounds(replica: BrokerReplica | null): LogBounds | null {
  return replica?.machine.role === 'leader' && replica.machine.canServeLatest ? replicaBounds(replica) : null
}

/** Returns an in-sync follower's log bounds, which may lag slightly. Null if the replica is not an in-sync follower. */
export function followerBounds(replica: BrokerReplica | null, brokerId: number): LogBounds | null {
  if (replica?.machine.role !== 'follower') return null
  return replica.image.leader !== -1 && replica.image.isr.includes(brokerId) ? replicaBounds(replica) : null
}

function replicaBounds({ machine, logStart }: BrokerReplica): LogBounds {
  return { logStart, highWatermark: machine.highWatermark }
}
