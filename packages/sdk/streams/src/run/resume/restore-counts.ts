// A cluster that is restored from a backup keeps its topic IDs, and reuses the offsets after the restore point for
// other records. Even an offset before that point can belong to a transaction that the restore has aborted. So nothing
// that was derived from the cluster before a restore is used after it.
import { restoreCount } from '@millrace/base'
import type { TopicMetadata } from '@millrace/client'

/** The `restoreCount` of each topic, keyed by topic ID. */
export type RestoreCounts = Readonly<Record<string, number>>

export function restoreCounts(topics: readonly TopicMetadata[]): RestoreCounts {
  return Object.fromEntries(topics.map((topic) => [topic.topicId, restoreCount(topic)]))
}

/**
 * Whether the cluster was restored since a copy of its data was made. Copies of earlier releases have only topic IDs,
 * and count as made before any restore.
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
