import { type Uuid, restoreCount, deletedWith, ownerOf } from '@millrace/base'
import { mirrorSource } from '@millrace/settings'
import type { ClusterImage } from '../image/image.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'
import { ONLY_ROW } from '../records/table-records.ts'

type Tables = Pick<ClusterImage, 'table'>

/** A topic that keeps its ID. `records` have its settings, heads and holds. */
export interface RestoredTopic {
  readonly topicId: Uuid
  readonly name: string
  readonly partitions: number
  readonly replicationFactor: number
  readonly leaderEpoch: number
  readonly records: readonly MetadataRecord[]
}

/** The steps of a deletion with a restore point, and those of an undelete. */
export type UndeleteStep = 'close' | 'reopen' | 'delete' | 'undelete' | 'open'

/**
 * One step of a restore. For a cluster, `begin` fences earlier attempts, and only `add` has records and topics. `topic` has those of a single
 * topic that is restored into a running cluster. `undelete.ts` describes the other steps.
 */
export interface RestoreStep {
  readonly attempt: Uuid
  readonly step: 'begin' | 'add' | 'end' | 'topic' | UndeleteStep
  readonly records: readonly MetadataRecord[]
  readonly topics: readonly RestoredTopic[]
}

/** The latest attempt of a restore that has not ended, or null. Meanwhile the cluster serves no applications, and neither uploads nor sweeps. */
export function restoreAttempt(image: Tables): Uuid | null {
  return image.table('restoreAttempt').get(ONLY_ROW)?.attempt ?? null
}

/** Null ends the restore. */
export function restoreAttemptRecord(attempt: Uuid | null): MetadataRecord {
  return rowRecord('restoreAttempt', ONLY_ROW, attempt === null ? null : { attempt })
}

/** The restore point of a restore that has not ended. Every later attempt must use the same. */
export interface ClusterSource {
  readonly point: string
  /** All its records are committed in this cluster. */
  readonly isLoaded: boolean
}

/** Null unless the cluster is being restored from a restore point. */
export function clusterSource(image: Tables): ClusterSource | null {
  return image.table('restoreSource').get(ONLY_ROW) ?? null
}

/** Sets or removes what {@link clusterSource} returns. */
export function clusterSourceRecord(source: ClusterSource | null): MetadataRecord {
  return rowRecord('restoreSource', ONLY_ROW, source)
}

/** The topic of a restore point whose records a new topic gets. */
export interface TopicSource {
  readonly point: string
  readonly topic: string
}

/** Null unless this single topic is being restored. */
export function topicSource(image: Tables, topicId: Uuid): TopicSource | null {
  return image.table('restoreTopicSource').get(topicId) ?? null
}

/** Sets or removes what {@link topicSource} returns. */
export function topicSourceRecord(topicId: Uuid, source: TopicSource | null): MetadataRecord {
  return rowRecord('restoreTopicSource', topicId, source)
}

/** Removes the sources of topics that were deleted before their restore ended. */
export function staleSourceRecords(image: ClusterImage): MetadataRecord[] {
  return [...image.table('restoreTopicSource').keys()]
    .filter((topicId) => !image.topics.has(topicId))
    .map((topicId) => topicSourceRecord(topicId, null))
}

/** Whether a restore is writing the logs of this topic. Nothing else may write, clean or coordinate them meanwhile. */
export function isLoading(image: ClusterImage, topic: string): boolean {
  if (clusterSource(image)?.isLoaded === false) return true
  const sources = image.table('restoreTopicSource')
  return sources.size > 0 && sources.has(image.topicByName(topic)?.id ?? '')
}

/** Whether a mirror or a restore writes the logs of this topic, so that they accept nothing from producers. */
export function isBeingCopied(image: ClusterImage, topic: string): boolean {
  return isLoading(image, topic) || mirrorSource(image.configs({ kind: 'topic', name: topic })) !== null
}

/** Whether the logs of this topic began with the records of a restore point. */
export function wasRestored(image: ClusterImage, name: string): boolean {
  const topic = image.topicByName(name)
  return topic !== null && (restoreCount(topic) > 0 || topicIncarnation(image, topic.id) > 0)
}

/** The first leader epoch after the last undelete of a topic; 0 if there was none. It outlasts another deletion. */
export function topicIncarnation(image: Tables, topicId: Uuid): number {
  return image.table('undeletedTopic').get(topicId)?.incarnation ?? 0
}

/** Why clients can neither write nor read a topic. */
export type TopicClosure = 'deleting' | 'undeleting'

/** Null for a topic that is open. The companions that would be deleted with a topic are closed with it. */
export function topicClosure(image: ClusterImage, name: string): TopicClosure | null {
  const deletions = image.table('topicDeletion')
  if (deletions.size === 0 && image.table('restoreTopicSource').size === 0) return null
  const idOf = (topic: string): Uuid => image.topicByName(topic)?.id ?? ''
  if (topicIncarnation(image, idOf(name)) > 0 && topicSource(image, idOf(name)) !== null) return 'undeleting'
  const owner = ownerOf(name)
  const causes = owner !== null && deletedWith(owner).includes(name) ? [name, owner] : [name]
  return causes.some((topic) => deletions.get(idOf(topic))?.point === null) ? 'deleting' : null
}

/** Objects of a partition that a restore could not adopt. They may be the only copy of their records, so they are not garbage. */
export interface Hold {
  readonly belowEpoch: number
  readonly aboveVersion: number
}

/** One for each restore that has left objects of the partition behind. */
export function readHolds(image: Tables, topicId: Uuid, partition: number): readonly Hold[] {
  return image.table('tierHolds').get(`${topicId}/${partition}`)?.holds ?? []
}

/** Replaces the holds of a partition. */
export function holdsRecord(topicId: Uuid, partition: number, holds: readonly Hold[]): MetadataRecord {
  return rowRecord('tierHolds', `${topicId}/${partition}`, { holds })
}
