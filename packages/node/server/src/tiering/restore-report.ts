import { isInternalTopic, SCHEMAS_TOPIC, type Steps } from '@millrace/base'
import type { LoweredOffset, RestoredPartition, RestoredTopic, RestoreReport } from '@millrace/client'
import { NO_TIER_HEAD, partitionKey, type TierHead } from '@millrace/metadata'
import { parseBoolean } from '@millrace/settings'
import type { SavedGroupOffset } from '@millrace/tiering'
import { CLOCK_SKEW_MS, type PlannedTopic, type RestorePlan } from './restore-plan.ts'
import { grouped } from './saved-state.ts'

/** A group's offset as it is restored. `saved` is the one in the snapshot. */
export interface RestoredOffset extends SavedGroupOffset {
  readonly topic: string
  readonly saved: number
}

/** The offsets of restored partitions. Above the end, a consumer would reset its position or skip new records. */
export function restoredOffsets({ snapshot, topics }: RestorePlan): readonly RestoredOffset[] {
  const byId = new Map(topics.map((topic) => [topic.topicId, topic]))
  return snapshot.offsets.flatMap((row) => {
    const topic = byId.get(row.topicId)
    const adoption = topic?.partitions[row.partition]
    if (topic === undefined || adoption === undefined) return []
    return [{ ...row, topic: topic.topic, saved: row.offset, offset: Math.min(row.offset, endOf(adoption.head)) }]
  })
}

export function* reportOf(plan: RestorePlan, { isDryRun }: { readonly isDryRun: boolean }): Steps<RestoreReport> {
  const { snapshot, url, damage, notes } = plan
  const { image } = snapshot
  const ends = yield* grouped(snapshot.ends, partitionKey)
  const offsets = restoredOffsets(plan)
  const describe = ({ topic, topicId, replicationFactor, settings, partitions }: PlannedTopic): RestoredTopic => ({
    name: topic,
    topicId,
    isTiered: parseBoolean(settings.get('remote.storage.enable') ?? 'false'),
    replicationFactor,
    bytes: partitions.reduce((sum, { head }) => sum + (head?.bytes ?? 0), 0),
    partitions: partitions.map(({ head, lastSegment, damage: problems }, partition): RestoredPartition => {
      const [seen] = ends.get(partitionKey({ topicId, partition })) ?? []
      const { maxTimestamp = -1, uploadedMs = 0 } = lastSegment ?? {}
      return {
        partition,
        startOffset: head?.startOffset ?? 0,
        endOffset: endOf(head),
        missing: Math.max(0, (seen?.offset ?? 0) - endOf(head)),
        countedAt: seen?.readMs ?? null,
        lastTimestamp: maxTimestamp < 0 || maxTimestamp > uploadedMs + CLOCK_SKEW_MS ? null : maxTimestamp,
        isDamaged: problems.length > 0,
      }
    }),
  })
  return {
    url,
    isDryRun,
    lastSeenAt: plan.lastSeenMs === null ? null : Math.max(plan.lastSeenMs, snapshot.takenMs),
    snapshotAt: snapshot.takenMs || null,
    groupsAt: snapshot.groupsMs || null,
    schemasAt: snapshot.schemasMs || null,
    counts: {
      acls: [...image.acls].length,
      users: image.scramUsers.size,
      quotas: image.quotas.size,
      groups: new Set(offsets.map(({ group }) => group)).size,
      schemaRecords: snapshot.schemas.length,
    },
    topics: plan.topics.filter(({ topic }) => !isInternalTopic(topic) && topic !== SCHEMAS_TOPIC).map(describe),
    loweredOffsets: offsets.flatMap(({ group, topic, partition, saved, offset }): LoweredOffset[] =>
      offset < saved ? [{ group, topic, partition, from: saved, to: offset }] : [],
    ),
    damage,
    notes,
  }
}

function endOf(head: TierHead | null): number {
  const { startOffset, endOffset } = head ?? NO_TIER_HEAD
  return Math.max(startOffset, endOffset)
}
