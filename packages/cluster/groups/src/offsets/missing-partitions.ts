import { type Uuid, ZERO_UUID } from '@millrace/base'
import type { GroupDecisionBuilder } from '../decision.ts'
import type { GroupRegistry } from '../registry.ts'
import type { MissingPartitions } from '../shard-interface.ts'

/** The partition for which an offset was committed. */
interface OffsetPartition {
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: number
}

/** Removes the offsets of partitions that do not exist, and returns the affected groups. */
export function removeMissing(
  registry: GroupRegistry,
  gone: readonly MissingPartitions[],
  out: GroupDecisionBuilder,
): ReadonlySet<string> {
  const missing = new Missing(gone)
  const changed = new Set<string>()
  const remove = (groupId: string, { topic, partition }: OffsetPartition): void => {
    out.record({ name: 'offsetCommit', key: { groupId, topic, partition }, value: null })
    changed.add(groupId)
  }
  for (const [groupId, offsets] of registry.allOffsets())
    for (const [topic, commits] of offsets.byTopic()) {
      if (!missing.names.has(topic)) continue
      for (const commit of commits.values())
        // Keep the old offset if the topic was recreated and a transaction has a pending offset for the new topic. Both
        // offsets have the same key, so the tombstone would cancel the pending offset too.
        if (
          missing.has(commit) &&
          registry.pending.at(groupId, topic, commit.partition).every((offset) => missing.has(offset))
        )
          remove(groupId, commit)
    }
  for (const groupId of registry.pending.groupIds())
    for (const partitions of registry.pending.of(groupId))
      if (partitions.every((offset) => missing.has(offset))) remove(groupId, partitions[0] as OffsetPartition)
  return changed
}

class Missing {
  readonly names = new Map<string, MissingPartitions[]>()

  constructor(gone: readonly MissingPartitions[]) {
    for (const entry of gone) this.names.set(entry.topic, [...(this.names.get(entry.topic) ?? []), entry])
  }

  has({ topic, topicId, partition }: OffsetPartition): boolean {
    const gone = this.names.get(topic) ?? []
    return gone.some(
      ({ from, topicId: id = topicId }) => partition >= from && (topicId === ZERO_UUID || topicId === id),
    )
  }
}
