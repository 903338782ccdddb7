import { isInternalTopic, restoreCount, SCHEMAS_TOPIC, type Steps, withoutRestoreGaps } from '@millrace/base'
import type { LoweredOffset, RestoredPartition, RestoredTopic, RestoreReport } from '@millrace/client'
import { type ClusterImage, NO_TIER_HEAD, partitionIdKey, type TierHead } from '@millrace/metadata'
import { parseBoolean } from '@millrace/settings'
import type { Adoption, SavedGroupOffset } from '@millrace/tiering'
import { offsetGap } from './restore-log-writer.ts'
import { CLOCK_SKEW_MS, type PlannedTopic, type RestorePlan } from './restore-plan.ts'
import { tailBytes } from './restore-points.ts'
import { groupInSteps } from '../backup/saved-state.ts'

/** A group's restored offset. */
export interface RestoredOffset extends SavedGroupOffset {
  readonly topic: string
  /** The saved offset and the end of the restored records, if the group had read records that are lost. */
  readonly lowered?: Pick<LoweredOffset, 'from' | 'to'>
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
    const restored = { ...row, topic: topic.topic }
    if (adoption.emptyAt !== undefined) return { ...restored, offset: adoption.emptyAt }
    const end = uploadedEnd(adoption)
    if (row.offset < end) return restored
    const isLowered = withoutRestoreGaps(row.offset - end, Infinity) > 0
    return {
      ...restored,
      offset: headEndOffset(adoption.head),
      ...(isLowered && { lowered: { from: row.offset, to: end } }),
    }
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
    return gap === 0 ? [] : [{ ...row, topic: topic.topic, offset: row.offset + gap }]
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
      const endOffset = log?.endOffset ?? uploadedEnd({ head, lastSegment })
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
    loweredOffsets: offsets.flatMap(({ group, topic, partition, lowered }): LoweredOffset[] =>
      lowered === undefined ? [] : [{ group, topic, partition, ...lowered }],
    ),
    damage,
    notes,
  }
}

/** The end of a partition's uploaded records, before any offset gap. */
function uploadedEnd({ head, lastSegment }: Pick<Adoption, 'head' | 'lastSegment'>): number {
  return Math.min(headEndOffset(head), Math.max(head?.startOffset ?? 0, lastSegment?.endOffset ?? 0))
}

function headEndOffset(head: TierHead | null): number {
  const { startOffset, endOffset } = head ?? NO_TIER_HEAD
  return Math.max(startOffset, endOffset)
}
