// Remembers the names of deleted topics for as long as an undelete can bring them back with their groups' offsets. The
// same table has the times of restores, which also matter for `backup.retention.ms`.
import { restoreCount, type Uuid } from '@millrace/base'
import { brokerConfigValue, mergeLayers, parseInteger, type Properties } from '@millrace/settings'
import type { MachineContext } from '../context.ts'
import type { ClusterImage } from '../image/image.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'
import { coversAllTopics, isCovered } from './backup-coverage.ts'

/** How many more rows a request may remove than it adds. */
const EXTRA_REMOVALS = 1000

/** Whether the name is that of a topic which was deleted after `sinceMs`, in a cluster with a bucket, and is unused. */
export function isRecoverable(image: ClusterImage, name: string, sinceMs: number): boolean {
  const row = image.table('recoverableTopic').get(name)
  return row !== undefined && row.deletedMs > sinceMs && image.topicByName(name) === null
}

/** Returns the record that remembers a deletion, if the cluster can undo it. */
export function rememberDeletion(context: MachineContext, name: string, deletedMs: number): MetadataRecord[] {
  const { state } = context
  if (state.tierOwner === null || !isCovered(state, name, { coversAll: coversAllTopics(clusterProperties(context)) }))
    return []
  return [rowRecord('recoverableTopic', name, { deletedMs })]
}

/** Returns the record that remembers when a topic was restored, or the whole cluster if `topicId` is null. */
export function rememberRestore(image: ClusterImage, topicId: Uuid | null, restoredMs: number): MetadataRecord[] {
  return image.tierOwner !== null ? [rowRecord('recoverableTopic', restoreKey(topicId), { deletedMs: restoredMs })] : []
}

/**
 * Returns when a restore suspended the topic's `retention.ms`. Returns null if no recent restore is known, or the
 * setting has been changed since.
 */
export function retentionSuspendedMs(image: ClusterImage, name: string): number | null {
  const rows = image.table('recoverableTopic')
  const topic = rows.size === 0 ? null : image.topicByName(name)
  if (topic === null) return null
  const timeOf = (key: string): number => rows.get(key)?.deletedMs ?? -Infinity
  const clusterMs = restoreCount(topic) > 0 ? timeOf(restoreKey(null)) : -Infinity
  const restoredMs = Math.max(clusterMs, timeOf(restoreKey(topic.id)))
  return restoredMs === -Infinity || restoredMs === timeOf(resumeKey(topic.id)) ? null : restoredMs
}

/** Returns the record that ends the suspension of a topic's `retention.ms`, if there is one. */
export function resumeRetention(image: ClusterImage, name: string): MetadataRecord[] {
  const restoredMs = retentionSuspendedMs(image, name)
  const topic = image.topicByName(name)
  if (restoredMs === null || topic === null) return []
  return [rowRecord('recoverableTopic', resumeKey(topic.id), { deletedMs: restoredMs })]
}

/** Returns the records that forget deletions whose restore points have expired, except for the names just `deleted`. */
export function forgetDeletions(
  context: MachineContext,
  deleted: ReadonlySet<string>,
  nowMs: number,
): MetadataRecord[] {
  const sinceMs = nowMs - parseInteger(brokerConfigValue(clusterProperties(context), 'backup.retention.ms'))
  const records: MetadataRecord[] = []
  for (const [name, { deletedMs }] of context.state.table('recoverableTopic')) {
    if (records.length === deleted.size + EXTRA_REMOVALS) break
    if (deletedMs <= sinceMs && !deleted.has(name)) records.push(rowRecord('recoverableTopic', name, null))
  }
  return records
}

/** No topic name contains a slash, so the key is never taken for a deleted topic. */
function restoreKey(topicId: Uuid | null): string {
  return `restored/${topicId ?? ''}`
}

function resumeKey(topicId: Uuid): string {
  return `resumed/${topicId}`
}

function clusterProperties({ state, config }: MachineContext): Properties {
  return mergeLayers(state.configs({ kind: 'broker', name: '' }), config.properties)
}
