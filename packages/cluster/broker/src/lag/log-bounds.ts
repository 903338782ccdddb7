import type { BrokerReplica } from '../replicas/replica.ts'

/** The offsets between which consumers can read a partition. */
export interface LogBounds {
  readonly logStart: number
  readonly highWatermark: number
}

/** The bounds that a leader knows; null if the replica doesn't lead, or doesn't know yet what is committed. */
export function leaderBounds(replica: BrokerReplica | null): LogBounds | null {
  return replica?.machine.role === 'leader' && replica.machine.canServeLatest ? replicaBounds(replica) : null
}

/** The bounds that a follower in the ISR knows, which are at most slightly behind; null if the replica isn't one. */
export function followerBounds(replica: BrokerReplica | null, brokerId: number): LogBounds | null {
  if (replica?.machine.role !== 'follower') return null
  return replica.image.leader !== -1 && replica.image.isr.includes(brokerId) ? replicaBounds(replica) : null
}

function replicaBounds({ machine, logStart }: BrokerReplica): LogBounds {
  return { logStart, highWatermark: machine.highWatermark }
}
