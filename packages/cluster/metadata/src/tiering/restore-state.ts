import { type Uuid, RESTORE_COUNT_SETTING, restoreCount, deletedWith, ownerOf } from '@millrace/base'
import { mirrorSource, parseList } from '@millrace/settings'
import type { ClusterImage } from '../image/image.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'
import { ONLY_ROW } from '../records/table-records.ts'

type Tables = Pick<ClusterImage, 'table'>

/**
 * A topic to restore under its original ID. `records` recreate the topic's settings, the state of its remote tier, and
 * any {@link Hold} on its bucket objects.
 */
export interface RestoredTopic {
  readonly topicId: Uuid
  readonly name: string
  readonly partitions: number
  readonly replicationFactor: number
  readonly leaderEpoch: number
  readonly records: readonly MetadataRecord[]
}

/** The steps for deleting a topic after taking a restore point, and for undeleting it. */
export type UndeleteStep = 'check' | 'close' | 'reopen' | 'delete' | 'undelete' | 'open'

/**
 * One step of a restore. A cluster restore has the steps `begin`, `add` and `end`. `begin` fences off earlier restore
 * attempts. Of these three, only `add` uses `records` and `topics`.
 *
 * The `topic` step restores a single topic into a running cluster. See `undelete.ts` for the other steps.
 */
export interface RestoreStep {
  readonly attempt: Uuid
  readonly step: 'begin' | 'add' | 'end' | 'topic' | UndeleteStep
  readonly records: readonly MetadataRecord[]
  readonly topics: readonly RestoredTopic[]
  /** The controller's time, which the `delete` step records. */
  readonly nowMs?: number
}

/**
 * Returns the ID of the latest attempt of an unfinished restore, or null if there is none. During a restore, the
 * cluster serves no applications, uploads nothing to the bucket, and removes no unreferenced objects from it.
 */
export function restoreAttempt(image: Tables): Uuid | null {
  return image.table('restoreAttempt').get(ONLY_ROW)?.attempt ?? null
}

/** Builds the record that sets the current restore attempt. A null attempt ends the restore. */
export function restoreAttemptRecord(attempt: Uuid | null): MetadataRecord {
  return rowRecord('restoreAttempt', ONLY_ROW, attempt === null ? null : { attempt })
}

/** The restore point used by an unfinished restore. Every later attempt must use the same restore point. */
export interface ClusterSource {
  readonly point: string
  /** Whether all records of the restore point are committed in this cluster. */
  readonly isLoaded: boolean
}

/** Returns the restore point from which the cluster is being restored, or null. */
export function clusterSource(image: Tables): ClusterSource | null {
  return image.table('restoreSource').get(ONLY_ROW) ?? null
}

/** Sets or removes what {@link clusterSource} returns. */
export function clusterSourceRecord(source: ClusterSource | null): MetadataRecord {
  return rowRecord('restoreSource', ONLY_ROW, source)
}

/** A recovery from one node is a restore whose source is that node's logs, instead of a restore point. */
const SURVIVOR = 'survivor/'

/** Returns the survivor of a recovery that has yet to remove the clients of the former cluster, or null. */
export function recoveringNode(image: Tables): number | null {
  const point = clusterSource(image)?.point
  return point?.startsWith(SURVIVOR) === true ? Number(point.slice(SURVIVOR.length)) : null
}

/** Sets what {@link recoveringNode} returns. The step that ends a restore removes it. */
export function recoveringNodeRecord(nodeId: number): MetadataRecord {
  return clusterSourceRecord({ point: SURVIVOR + nodeId, isLoaded: true })
}

/** How many restores and recoveries have led to this cluster. */
export function clusterRestoreCount(image: Pick<ClusterImage, 'configs'>): number {
  return Number(image.configs({ kind: 'broker', name: '' }).get(RESTORE_COUNT_SETTING) ?? 0)
}

/** The cluster-wide setting that lists the cluster IDs and bucket tokens from before the cluster's recoveries. */
export const FORMER_CLUSTERS = 'restore.former.cluster.ids'

export function formerClusterIds(image: Pick<ClusterImage, 'configs'>): readonly string[] {
  return parseList(image.configs({ kind: 'broker', name: '' }).get(FORMER_CLUSTERS) ?? '')
}

/** The restore point and topic from which a restored topic gets its records. */
export interface TopicSource {
  readonly point: string
  readonly topic: string
}

/** Returns the source of a single-topic restore, or null if this topic is not being restored on its own. */
export function topicSource(image: Tables, topicId: Uuid): TopicSource | null {
  return image.table('restoreTopicSource').get(topicId) ?? null
}

/** Sets or removes what {@link topicSource} returns. */
export function topicSourceRecord(topicId: Uuid, source: TopicSource | null): MetadataRecord {
  return rowRecord('restoreTopicSource', topicId, source)
}

/**
 * Returns the records that remove leftover `restoreTopicSource` rows. A row is left over if its topic was deleted
 * before the restore finished.
 */
export function staleSourceRecords(image: ClusterImage): MetadataRecord[] {
  return [...image.table('restoreTopicSource').keys()]
    .filter((topicId) => !image.topics.has(topicId))
    .map((topicId) => topicSourceRecord(topicId, null))
}

/**
 * Whether a restore is writing this topic's logs. Until it finishes, nothing else may write to or clean those logs, and
 * no coordinator may use them.
 */
export function isLoading(image: ClusterImage, topic: string): boolean {
  if (clusterSource(image)?.isLoaded === false) return true
  const sources = image.table('restoreTopicSource')
  return sources.size > 0 && sources.has(image.topicByName(topic)?.id ?? '')
}

/** Whether this topic is being written by a mirror or a restore. Such a topic accepts no records from producers. */
export function isBeingCopied(image: ClusterImage, topic: string): boolean {
  return isLoading(image, topic) || mirrorSource(image.configs({ kind: 'topic', name: topic })) !== null
}

/** Whether the logs of this topic began with the records of a restore point. */
export function wasRestored(image: ClusterImage, name: string): boolean {
  const topic = image.topicByName(name)
  return topic !== null && (restoreCount(topic) > 0 || topicIncarnation(image, topic.id) > 0)
}

/**
 * Returns the leader epoch at which the topic's partitions restarted when it was last undeleted, or 0 if it was never
 * undeleted. The value is kept even if the topic is deleted again.
 */
export function topicIncarnation(image: Tables, topicId: Uuid): number {
  return image.table('undeletedTopic').get(topicId)?.incarnation ?? 0
}

/** Why clients can neither write nor read a topic. */
export type TopicClosure = 'deleting' | 'undeleting'

/**
 * Returns why a topic is closed to clients, or null if it is open. Closing a topic also closes any topic that would be
 * deleted with it (see `deletedWith`).
 */
export function topicClosure(image: ClusterImage, name: string): TopicClosure | null {
  const deletions = image.table('topicDeletion')
  if (deletions.size === 0 && image.table('restoreTopicSource').size === 0) return null
  const idOf = (topic: string): Uuid => image.topicByName(topic)?.id ?? ''
  if (topicIncarnation(image, idOf(name)) > 0 && topicSource(image, idOf(name)) !== null) return 'undeleting'
  const owner = ownerOf(name)
  const causes = owner !== null && deletedWith(owner).includes(name) ? [name, owner] : [name]
  return causes.some((topic) => deletions.get(idOf(topic))?.point === null) ? 'deleting' : null
}

/**
 * Protects objects that a restore found in the bucket but could not add to the partition's log. Unreferenced objects
 * are normally deleted, but these may be the only copy of their records.
 */
export interface Hold {
  readonly belowEpoch: number
  readonly aboveVersion: number
}

/**
 * Returns the holds that keep a partition's unreferenced bucket objects from being deleted. There is one hold for each
 * restore that left objects behind.
 */
export function readHolds(image: Tables, topicId: Uuid, partition: number): readonly Hold[] {
  return image.table('tierHolds').get(`${topicId}/${partition}`)?.holds ?? []
}

/** Replaces the holds of a partition. */
export function holdsRecord(topicId: Uuid, partition: number, holds: readonly Hold[]): MetadataRecord {
  return rowRecord('tierHolds', `${topicId}/${partition}`, { holds })
}
