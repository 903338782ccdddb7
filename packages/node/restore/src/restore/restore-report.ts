import { isInternalTopic, restoreCount, SCHEMAS_TOPIC, type Steps, withoutRestoreGaps } from '@millrace/base'
import type { LoweredOffset, RestoredPartition, RestoredTopic, RestoreReport } from '@millrace/client'
import { type ClusterImage, NO_TIER_HEAD, partitionIdKey, type TierHead } from '@millrace/metadata'
import { parseBoolean } from '@millrace/settings'
import type { SavedGroupOffset } from '@millrace/tiering'
import { offsetGap } from './restore-log-writer.ts'
import { CLOCK_SKEW_MS, type PlannedTopic, type RestorePlan } from './restore-plan.ts'
import { tailBytes } from './restore-points.ts'
import { groupInSteps } from '../backup/saved-state.ts'

/** A group's restored offset. `saved` is the original offset in the snapshot. */
export interface RestoredOffset extends SavedGroupOffset {
  readonly topic: string
  readonly saved: number
}

/**
 * Returns the committed group offsets for partitions that no restore point covers. Each offset is moved into
 * the restored log, because an offset outside it would make a consumer reset its position or skip new records.
 */
export function restoredOffsets({ snapshot, topics }: RestorePlan): readonly RestoredOffset[] {
  const byId = new Map(topics.map((topic) => [topic.topicId, topic]))
  return snapshot.offsets.flatMap((row) => {
    const topic = byId.get(row.topicId)
    const adoption = topic?.partitions[row.partition]
    if (topic === undefined || adoption === undefined || adoption.log !== undefined) return []
    return [
      {
        ...row,
        topic: topic.topic,
        saved: row.offset,
        offset: adoption.emptyAt ?? Math.min(row.offset, headEndOffset(adoption.head)),
      },
    ]
  })
}

/**
 * Moves the offsets at the end of a restored log past its gap. Some clients commit only after a record, so Kafka's
 * tools would show the gap as lag. An offset with metadata stays, because the metadata may refer to it.
 */
export function offsetsAfterGaps(
  { snapshot, topics, point }: RestorePlan,
  image: ClusterImage,
): readonly RestoredOffset[] {
  if (point === null) return []
  const byId = new Map(topics.map((topic) => [topic.topicId, topic]))
  return snapshot.offsets.flatMap((row) => {
    const topic = byId.get(row.topicId)
    if (topic === undefined || row.metadata !== '' || row.offset !== topic.partitions[row.partition]?.log?.endOffset)
      return []
    const gap = offsetGap(point.image, image, row.topicId)
    return gap === 0 ? [] : [{ ...row, topic: topic.topic, saved: row.offset, offset: row.offset + gap }]
  })
}

export function* buildReport(plan: RestorePlan, { isDryRun }: { readonly isDryRun: boolean }): Steps<RestoreReport> {
  const { snapshot, url, damage, notes } = plan
  const { image } = snapshot
  const ends = yield* groupInSteps(snapshot.ends, partitionIdKey)
  const offsets = restoredOffsets(plan)
  const damaged = new Set(damage.map((text) => text.split(':')[0]))
  const describe = ({ topic, topicId, replicationFactor, settings, partitions }: PlannedTopic): RestoredTopic => ({
    name: topic,
    topicId,
    isInPoint: partitions.some(({ log }) => log !== undefined),
    isTiered: parseBoolean(settings.get('remote.storage.enable') ?? 'false'),
    replicationFactor,
    restores: restoreCount(image.topics.get(topicId)),
    bytes: partitions.reduce(
      (sum, { head, log }) => sum + (log === undefined ? 0 : tailBytes(log)) + (head?.bytes ?? 0),
      0,
    ),
    partitions: partitions.map(({ head, lastSegment, log }, partition): RestoredPartition => {
      const [seen] = ends.get(partitionIdKey({ topicId, partition })) ?? []
      const { maxTimestamp = -1, uploadedMs = 0 } = lastSegment ?? {}
      const endOffset = log?.endOffset ?? headEndOffset(head)
      return {
        partition,
        startOffset: log?.startOffset ?? head?.startOffset ?? 0,
        endOffset,
        missing: withoutRestoreGaps(
          Math.max(0, (seen?.offset ?? 0) - endOffset),
          restoreCount(image.topics.get(topicId)) + plan.laterOwners - 1,
        ),
        countedAt: log === undefined ? (seen?.readMs ?? null) : Math.max(seen?.readMs ?? 0, snapshot.takenMs),
        lastTimestamp: maxTimestamp < 0 || maxTimestamp > uploadedMs + CLOCK_SKEW_MS ? null : maxTimestamp,
        isDamaged: damaged.has(`${topic}-${partition}`),
      }
    }),
  })
  return {
    url,
    isDryRun,
    pointAt: plan.point?.takenMs ?? null,
    lastSeenAt: plan.lastSeenMs === null ? null : Math.max(plan.lastSeenMs, snapshot.takenMs),
    snapshotAt: snapshot.takenMs || null,
    groupsAt: snapshot.groupsMs || null,
    schemasAt: snapshot.schemasMs || null,
    counts: {
      acls: [...image.acls].length,
      users: image.scramUsers.size,
      quotas: image.quotas.size,
      groups: new Set((plan.point === null ? offsets : snapshot.offsets).map(({ group }) => group)).size,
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

function headEndOffset(head: TierHead | null): number {
  const { startOffset, endOffset } = head ?? NO_TIER_HEAD
  return Math.max(startOffset, endOffset)
}
