import { appendTo, type Uuid } from '@millrace/base'
import type { PartitionImage } from '@millrace/metadata'
import type { DamagedLog } from '@millrace/storage'
import type { FoundLog } from './log-directory.ts'

/** Logs that were found on disk at startup, until a partition claims them. */
export class UnclaimedLogs {
  /** The logs, keyed by topic ID and partition. A partition can have logs in several directories. */
  private readonly logs = new Map<string, FoundLog[]>()

  add(found: FoundLog): void {
    const { topicId, partition } = found.log
    const key = toKey(topicId, partition)
    appendTo(this.logs, key, found)
  }

  /** Whether this log is quarantined and the same partition also has an intact log. */
  isQuarantinedBesideAnother({ topicId, partition, reason }: DamagedLog): boolean {
    const reasons = (this.logs.get(toKey(topicId, partition)) ?? []).map(({ log }) => log.quarantined)
    return reasons.includes(reason) && reasons.includes(null)
  }

  /**
   * Removes and returns a partition's log, preferring the one in the `assigned` directory. Any `others` stay unclaimed.
   */
  claim(
    { topicId, topic, partition }: PartitionImage,
    assigned: Uuid | null,
  ): { readonly claimed: FoundLog; readonly others: readonly FoundLog[] } | null {
    const key = toKey(topicId, partition)
    const found = this.logs.get(key)
    if (found === undefined) return null
    // Skip a log that has this topic ID but another topic's name, because we cannot tell whose records it holds.
    const named = found.filter(({ log }) => log.topic === topic)
    const claimed = named.find(({ directory }) => directory.directoryId === assigned) ?? named[0]
    if (claimed === undefined) return null
    found.splice(found.indexOf(claimed), 1)
    if (found.length === 0) this.logs.delete(key)
    return { claimed, others: found }
  }

  /** Removes and returns all logs for which `isWanted` is true. */
  take(isWanted: (found: FoundLog) => boolean): readonly FoundLog[] {
    const taken: FoundLog[] = []
    for (const [key, found] of this.logs) {
      if (!found.some(isWanted)) continue
      const kept = found.filter((entry) => !isWanted(entry))
      if (kept.length === 0) this.logs.delete(key)
      else this.logs.set(key, kept)
      for (const entry of found) if (!kept.includes(entry)) taken.push(entry)
    }
    return taken
  }
}

function toKey(topicId: Uuid, partition: number): string {
  return `${topicId}/${partition}`
}
