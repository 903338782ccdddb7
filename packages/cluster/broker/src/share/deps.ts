import { ErrorCode, type RateLimitedLog, type World } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import type { ShareSettings } from '@millrace/settings'
import type { DeliveryCounters } from '@millrace/share'
import type { Replica, Replicas } from '../types.ts'
import type { SliceBudget } from './log-slices.ts'
import type { ShareDeadLetters, SharePartitionKey, ShareStates } from './types.ts'

/** Counters of a broker's share partitions since its start. */
export interface ShareCounters extends DeliveryCounters {
  /** Records whose dead letters were committed. */
  deadLetters: number
  stateWrites: number
  failedStateWrites: number
}

/** What all share partitions of a broker share. */
export interface ShareDeps {
  readonly world: Pick<World, 'clock' | 'timers' | 'random' | 'stepped'>
  readonly log: RateLimitedLog
  readonly image: Pick<ClusterImage, 'topics'>
  readonly replicas: Pick<Replicas, 'findById'>
  readonly states: Pick<ShareStates, 'summary' | 'read' | 'write'>
  readonly deadLetters: ShareDeadLetters
  readonly budget: SliceBudget
  readonly counters: ShareCounters
  /** Returns the same object until the metadata changes. */
  settingsFor(groupId: string): ShareSettings
}

/** A share partition while this broker leads it without interruption. */
export interface Leadership {
  readonly deps: ShareDeps
  readonly key: SharePartitionKey
  readonly replica: Replica
  /** Only `followEpoch` changes it. */
  leaderEpoch: number
}

/**
 * Continues a leadership, and with it the locks, in a leader epoch that began without an election, as when a follower is removed. Only the very next epoch
 * qualifies: after a gap, another broker may have led and changed the state. An unclean election of the same broker may have truncated its log.
 */
export function followEpoch(leadership: Leadership): void {
  const { deps, key, replica, leaderEpoch } = leadership
  const partition = deps.image.topics.get(key.topicId)?.partitions[key.partition]
  if (
    partition === undefined ||
    partition.leaderEpoch === leaderEpoch ||
    partition.lastNonIsrElectionEpoch > leaderEpoch
  )
    return
  if (replica.earliestOffset(leaderEpoch + 1).error === ErrorCode.NONE) leadership.leaderEpoch++
}

/** Names the share partition in the log. */
export function logFields({ key, replica }: Leadership): { group: string; topic: string; partition: number } {
  return { group: key.groupId, topic: replica.topic, partition: key.partition }
}
