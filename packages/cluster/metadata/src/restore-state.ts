import type { Uuid } from '@millrace/base'
import type { ClusterImage } from './image.ts'
import type { MetadataRecord } from './records.ts'
import { configRecord } from './snapshot.ts'

/** No client can read or change the settings of these resources, because they are not IDs of brokers. */
const RESTORE = { kind: 'broker', name: 'restore' } as const
const HELD_OBJECTS = { kind: 'broker', name: 'held objects' } as const

type Settings = Pick<ClusterImage, 'configs'>

/** A topic that keeps its ID. `records` have its settings, heads and holds. */
export interface RestoredTopic {
  readonly topicId: Uuid
  readonly name: string
  readonly partitions: number
  readonly replicationFactor: number
  readonly leaderEpoch: number
  readonly records: readonly MetadataRecord[]
}

/** One step of a restore. `begin` fences earlier attempts, and only `add` has records and topics. */
export interface RestoreStep {
  readonly attempt: Uuid
  readonly step: 'begin' | 'add' | 'end'
  readonly records: readonly MetadataRecord[]
  readonly topics: readonly RestoredTopic[]
}

/** The latest attempt of a restore that has not ended, or null. Meanwhile the cluster serves no applications, and neither uploads nor sweeps. */
export function restoreAttempt(image: Settings): Uuid | null {
  return image.configs(RESTORE).get('attempt') ?? null
}

/** Null ends the restore. */
export function restoreAttemptRecord(attempt: Uuid | null): MetadataRecord {
  return configRecord(RESTORE, 'attempt', attempt)
}

/** Objects of a partition that a restore could not adopt. They may be the only copy of their records, so they are not garbage. */
export interface Hold {
  readonly belowEpoch: number
  readonly aboveVersion: number
}

/** One for each restore that has left objects of the partition behind. */
export function holdsOf(image: Settings, topicId: Uuid, partition: number): readonly Hold[] {
  const stored = image.configs(HELD_OBJECTS).get(`${topicId}/${partition}`)
  return stored === undefined ? [] : (JSON.parse(stored) as Hold[])
}

/** Replaces the holds of a partition. */
export function holdsRecord(topicId: Uuid, partition: number, holds: readonly Hold[]): MetadataRecord {
  return configRecord(HELD_OBJECTS, `${topicId}/${partition}`, JSON.stringify(holds))
}
