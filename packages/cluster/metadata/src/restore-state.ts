import type { Uuid } from '@millrace/base'
import type { ClusterImage } from './image.ts'
import type { MetadataRecord } from './records.ts'
import { configRecord } from './snapshot.ts'

/** No client can read or change the settings of these resources, because they are not IDs of brokers. */
export const RESTORE = { kind: 'broker', name: 'restore' } as const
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

/**
 * One step of a restore. For a cluster, `begin` fences earlier attempts, and only `add` has records and topics. `topic` has those of a single
 * topic that is restored into a running cluster.
 */
export interface RestoreStep {
  readonly attempt: Uuid
  readonly step: 'begin' | 'add' | 'end' | 'topic'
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

/** The restore point of a restore that has not ended. Every later attempt must use the same. */
export interface ClusterSource {
  readonly point: string
  /** All its records are committed in this cluster. */
  readonly isLoaded: boolean
}

/** Null unless the cluster is being restored from a restore point. */
export function clusterSource(image: Settings): ClusterSource | null {
  return JSON.parse(image.configs(RESTORE).get('source') ?? 'null') as ClusterSource | null
}

/** Sets or removes what {@link clusterSource} returns. */
export function clusterSourceRecord(source: ClusterSource | null): MetadataRecord {
  return configRecord(RESTORE, 'source', source && JSON.stringify(source))
}

/** The topic of a restore point whose records a new topic gets. */
export interface TopicSource {
  readonly point: string
  readonly topic: string
}

const TOPIC_SOURCE = 'topic '

/** Null unless this single topic is being restored. */
export function topicSource(image: Settings, topicId: Uuid): TopicSource | null {
  return JSON.parse(image.configs(RESTORE).get(TOPIC_SOURCE + topicId) ?? 'null') as TopicSource | null
}

/** Sets or removes what {@link topicSource} returns. */
export function topicSourceRecord(topicId: Uuid, source: TopicSource | null): MetadataRecord {
  return configRecord(RESTORE, TOPIC_SOURCE + topicId, source && JSON.stringify(source))
}

/** Removes the sources of topics that were deleted before their restore ended. */
export function staleSourceRecords(image: ClusterImage): MetadataRecord[] {
  return [...image.configs(RESTORE).keys()]
    .filter((name) => name.startsWith(TOPIC_SOURCE) && !image.topics.has(name.slice(TOPIC_SOURCE.length)))
    .map((name) => configRecord(RESTORE, name, null))
}

/** Whether a restore is writing the logs of this topic. Nothing else may write, clean or coordinate them meanwhile. */
export function isLoading(image: ClusterImage, topic: string): boolean {
  if (image.configs(RESTORE).size === 0) return false
  return clusterSource(image)?.isLoaded === false || topicSource(image, image.topicByName(topic)?.id ?? '') !== null
}

/** Objects of a partition that a restore could not adopt. They may be the only copy of their records, so they are not garbage. */
export interface Hold {
  readonly belowEpoch: number
  readonly aboveVersion: number
}

/** One for each restore that has left objects of the partition behind. */
export function readHolds(image: Settings, topicId: Uuid, partition: number): readonly Hold[] {
  const stored = image.configs(HELD_OBJECTS).get(`${topicId}/${partition}`)
  return stored === undefined ? [] : (JSON.parse(stored) as Hold[])
}

/** Replaces the holds of a partition. */
export function holdsRecord(topicId: Uuid, partition: number, holds: readonly Hold[]): MetadataRecord {
  return configRecord(HELD_OBJECTS, `${topicId}/${partition}`, JSON.stringify(holds))
}
