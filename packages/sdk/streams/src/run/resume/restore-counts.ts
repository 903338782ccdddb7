// Detects that the cluster was restored from a backup. Topic IDs do not reveal a restore, because they stay the same.
// Yet offsets after the restore point are reused for different records, and even an earlier offset can belong to a
// transaction that the restore aborted. Any data that was derived from the cluster before the restore must therefore be
// discarded.
import { restoreCount } from '@millrace/base'
import type { TopicMetadata } from '@millrace/client'

/** The `restoreCount` of each topic, keyed by topic ID. */
export type RestoreCounts = Readonly<Record<string, number>>

export function restoreCounts(topics: readonly TopicMetadata[]): RestoreCounts {
  return Object.fromEntries(topics.map((topic) => [topic.topicId, restoreCount(topic)]))
}

/**
 * Whether the cluster was restored from a backup after `copy` (local state or a snapshot) was written. Earlier library
 * releases did not record restore counts, so their copies are assumed to predate every restore.
 */
export function predatesRestore(
  copy: { readonly restores?: RestoreCounts; readonly topicIds?: Readonly<Record<string, string>> },
  present: RestoreCounts,
): boolean {
  const ids = Object.values(copy.topicIds ?? {})
  return Object.entries(present).some(
    ([id, count]) => count !== (copy.restores?.[id] ?? (ids.includes(id) ? 0 : count)),
  )
}
