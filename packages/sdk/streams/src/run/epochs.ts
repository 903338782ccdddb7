// A cluster that is restored from a backup keeps its topic IDs, and reuses the offsets after the restore point for other records. Even an offset before
// that point can belong to a transaction that the restore has aborted. So nothing that was derived from the cluster before a restore is used after it.
import type { TopicMetadata } from '@millrace/client'

/** By topic ID: the leader epoch of its first partition. */
export type Epochs = Readonly<Record<string, number>>

/** An election adds 1 to a leader epoch. A restore adds at least 100,000 to that of the restore point, which can be some elections old. */
const RESTORE_GAP = 50_000

export function leaderEpochs(topics: readonly TopicMetadata[]): Epochs {
  return Object.fromEntries(topics.map(({ topicId, partitions }) => [topicId, partitions[0]?.leaderEpoch ?? 0]))
}

/** Whether the cluster was restored since a copy of its data was made. Copies of earlier releases have only topic IDs, and count as made in epoch 0. */
export function predatesRestore(
  copy: { readonly epochs?: Epochs; readonly topicIds?: Readonly<Record<string, string>> },
  present: Epochs,
): boolean {
  const ids = Object.values(copy.topicIds ?? {})
  return Object.entries(present).some(([id, epoch]) => {
    const before = copy.epochs?.[id] ?? (ids.includes(id) ? 0 : epoch)
    return Math.abs(epoch - before) >= RESTORE_GAP
  })
}
