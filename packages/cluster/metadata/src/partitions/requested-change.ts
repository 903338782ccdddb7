import type { Uuid } from '@millrace/base'
import type { Assignment } from '../placement/reassignment.ts'

/** A requested change of a partition. `changeOf` decides what follows from it. */
export interface RequestedChange {
  /** The requested ISR, from which ineligible replicas are removed; by default the current ISR. */
  readonly isr?: readonly number[]
  /** The requested replicas; by default the current ones. The caller checks that no replica with the only copy is removed. */
  readonly assignment?: Assignment
  /** Brokers whose replicas may lack acknowledged records. They leave the ELR and cannot enter it. */
  readonly untrusted?: ReadonlySet<number>
  /** Those of the untrusted brokers that may not lead as the last known leader either. */
  readonly damaged?: ReadonlySet<number>
  /**
   * Those of the untrusted brokers whose replicas never had records. If the partition has no leader, their directory becomes unassigned.
   */
  readonly blank?: ReadonlySet<number>
  /** Those of the untrusted brokers whose replicas were restored from older copies. */
  readonly restored?: ReadonlySet<number>
  /** A new leader epoch begins even if the leader stays, so that no earlier acknowledgement or proposal is valid. */
  readonly revokesAcks?: boolean
  /** The leader is replaced because it lacks acknowledged records. */
  readonly outdated?: OutdatedLeader
  /** The leader cannot reach these replicas. One that is in the ELR takes over, if enough of them can be in sync without the leader. */
  readonly resignsTo?: readonly number[]
  /** `preferred`: the first replica leads if it is in sync. `unclean`: any replica on an active broker may lead. */
  readonly election?: 'preferred' | 'unclean'
}

export interface OutdatedLeader {
  /** A broker that has these records. It becomes leader if no replica is known to be complete. */
  readonly successor: number
  /** Records of this and later leader epochs may conflict with these records, and are discarded. */
  readonly lostFromEpoch: number
}

/** What a decision must know about brokers and settings, as they will be after the change. */
export interface ElectionContext {
  /** The broker is not fenced, not shutting down, and has this directory online. */
  eligible(broker: number, directory: Uuid): boolean
  /** The directory was restored from an older copy, and has no new generation yet. */
  outdated(broker: number, directory: Uuid): boolean
  /** The broker is registered and still has this directory, online or not. */
  hasDirectory(broker: number, directory: Uuid): boolean
  /** The disk of this directory has free space. */
  hasSpace(broker: number, directory: Uuid): boolean
  /** The directory of a replica that was in `directory`: the same one, or another one if it no longer exists. */
  currentDirectory(broker: number, directory: Uuid): Uuid
  readonly minIsr: number
  readonly uncleanElection: boolean
}
