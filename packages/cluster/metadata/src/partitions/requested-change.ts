import type { Uuid } from '@millrace/base'
import type { Assignment } from '../placement/reassignment.ts'

/** A requested change to a partition. `buildPartitionChange` works out its consequences. */
export interface RequestedChange {
  /** The requested ISR, from which ineligible replicas are removed; by default the current ISR. */
  readonly isr?: readonly number[]
  /**
   * The requested replicas; by default the current ones. The caller checks that no replica with the only copy is
   * removed.
   */
  readonly assignment?: Assignment
  /** Brokers whose replicas may lack acknowledged records. They leave the ELR and cannot enter it. */
  readonly untrusted?: ReadonlySet<number>
  /** The untrusted brokers that may not lead even as the last known leader. */
  readonly damaged?: ReadonlySet<number>
  /**
   * The untrusted brokers whose replicas never had records. If the partition has no leader, their directory becomes
   * unassigned.
   */
  readonly blank?: ReadonlySet<number>
  /** The untrusted brokers whose replicas were restored from older copies. */
  readonly restored?: ReadonlySet<number>
  /**
   * Starts a new leader epoch even if the leader stays, which invalidates all earlier acknowledgements and ISR
   * proposals.
   */
  readonly revokesAcks?: boolean
  /** Set if the leader is being replaced because it lacks acknowledged records. */
  readonly outdated?: OutdatedLeader
  /**
   * The followers that the leader cannot reach, and to which it offers leadership. If they can form a large enough ISR
   * without the leader, one that is in the ELR takes over.
   */
  readonly resignsTo?: readonly number[]
  /**
   * The election to run. `preferred` elects the first replica if it is in sync. `unclean` may elect any replica on an
   * active broker.
   */
  readonly election?: 'preferred' | 'unclean'
}

export interface OutdatedLeader {
  /** A broker that has the missing records. It becomes the leader if no replica is known to be complete. */
  readonly successor: number
  /** Records from this leader epoch on are discarded, because they may conflict with the missing records. */
  readonly lostFromEpoch: number
}

/** What a decision must know about brokers and settings, as they will be after the change. */
export interface ElectionContext {
  /** Whether the broker is unfenced, is not shutting down, and has this directory online. */
  eligible(broker: number, directory: Uuid): boolean
  /** Whether the directory was restored from an older copy and has no new generation yet. */
  outdated(broker: number, directory: Uuid): boolean
  /** Whether the broker is registered and still has this directory, online or not. */
  hasDirectory(broker: number, directory: Uuid): boolean
  /** Whether the directory's disk has free space. */
  hasSpace(broker: number, directory: Uuid): boolean
  /** Returns `directory` if it still exists, or else a replacement directory for the replica. */
  currentDirectory(broker: number, directory: Uuid): Uuid
  readonly minIsr: number
  readonly uncleanElection: boolean
}
