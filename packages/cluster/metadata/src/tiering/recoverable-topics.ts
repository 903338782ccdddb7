// Remembers the names of deleted topics for as long as an undelete can bring them back with their groups' offsets.
import { brokerConfigValue, mergeLayers, parseInteger } from '@millrace/settings'
import type { MachineContext } from '../context.ts'
import type { ClusterImage } from '../image/image.ts'
import { metadataLevel, supports } from '../records/levels.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'

/** How many more rows a request may remove than it adds. */
const EXTRA_REMOVALS = 1000

/** Whether the name is that of a topic which was deleted after `sinceMs`, in a cluster with a bucket, and is unused. */
export function isRecoverable(image: ClusterImage, name: string, sinceMs: number): boolean {
  const row = image.table('recoverableTopic').get(name)
  return row !== undefined && row.deletedMs > sinceMs && image.topicByName(name) === null
}

/** Returns the record that remembers a deletion, if the cluster can undo it. */
export function rememberDeletion(image: ClusterImage, name: string, deletedMs: number): MetadataRecord[] {
  if (image.tierOwner === null || !supports(metadataLevel(image), 'deletionGuards')) return []
  return [rowRecord('recoverableTopic', name, { deletedMs })]
}

/** Returns the records that forget deletions whose restore points have expired, except for the names just `deleted`. */
export function forgetDeletions(
  { state, config }: MachineContext,
  deleted: ReadonlySet<string>,
  nowMs: number,
): MetadataRecord[] {
  const properties = mergeLayers(state.configs({ kind: 'broker', name: '' }), config.properties)
  const sinceMs = nowMs - parseInteger(brokerConfigValue(properties, 'backup.retention.ms'))
  const records: MetadataRecord[] = []
  for (const [name, { deletedMs }] of state.table('recoverableTopic')) {
    if (records.length === deleted.size + EXTRA_REMOVALS) break
    if (deletedMs <= sinceMs && !deleted.has(name)) records.push(rowRecord('recoverableTopic', name, null))
  }
  return records
}
