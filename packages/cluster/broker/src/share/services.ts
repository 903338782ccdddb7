import type { RateLimitedLog, World } from '@millrace/base'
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
export interface ShareServices {
  readonly world: Pick<World, 'clock' | 'timers' | 'random'>
  readonly log: RateLimitedLog
  readonly image: Pick<ClusterImage, 'topics'>
  readonly replicas: Pick<Replicas, 'findById'>
  readonly states: Pick<ShareStates, 'summary' | 'read' | 'write'>
  readonly deadLetters: ShareDeadLetters
  readonly budget: SliceBudget
  readonly counters: ShareCounters
  /** Returns the same object until the metadata changes. */
  settingsOf(groupId: string): ShareSettings
}

/** A share partition under one leader epoch of this broker. */
export interface Leadership {
  readonly services: ShareServices
  readonly key: SharePartitionKey
  readonly replica: Replica
  readonly leaderEpoch: number
}

/** Names the share partition in the log. */
export function fieldsOf({ key, replica }: Leadership): { group: string; topic: string; partition: number } {
  return { group: key.groupId, topic: replica.topic, partition: key.partition }
}
