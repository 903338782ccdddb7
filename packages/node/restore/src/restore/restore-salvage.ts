import { NO_TIER_HEAD } from '@millrace/metadata'
import {
  checkTier,
  encodeManifest,
  intactSegments,
  manifestExtent,
  mapConcurrently,
  newObjectName,
  objectKey,
  type TieredPartition,
} from '@millrace/tiering'
import type { PlannedPartition, PlannedTopic, RestorePlan } from './restore-plan.ts'
import type { RestoreContext } from './restore-tasks.ts'

/**
 * For each partition whose tiered data is damaged, writes a new manifest that lists only the intact segments, so that
 * reads and uploads can continue.
 */
export async function salvageTiers(context: RestoreContext, plan: RestorePlan): Promise<RestorePlan> {
  if (plan.point === null || plan.damage.length === 0) return plan
  const topics: PlannedTopic[] = []
  for (const planned of plan.topics) {
    const { topic, topicId } = planned
    const partitions = await mapConcurrently([...planned.partitions.entries()], ([partition, one]) =>
      salvage(context, { topic, topicId, partition }, one),
    )
    topics.push({ ...planned, partitions })
  }
  return { ...plan, topics }
}

async function salvage(
  { bucket, node }: RestoreContext,
  partition: TieredPartition,
  planned: PlannedPartition,
): Promise<PlannedPartition> {
  const { head, leaderEpoch, log } = planned
  if (log === undefined || head === null || (await checkTier(bucket, partition, head)) === null) return planned
  const { version, startOffset } = head
  const segments = await intactSegments(bucket, partition, head)
  // The segments that the new manifest omits may hold the only copy of their records. Count them, because a nonzero
  // count stops the bucket cleanup from deleting them.
  const unlisted = { segments: Math.max(0, head.segments - segments.length), version: 0 }
  const last = segments.at(-1)
  if (last === undefined) return { ...planned, unlisted, head: { ...NO_TIER_HEAD, version, startOffset } }
  const { endOffset, lastEpoch } = last
  const manifest = { ...partition, leaderEpoch, version, startOffset, endOffset, lastEpoch, pages: [], segments }
  const name = newObjectName('manifest', manifest, node.broker.context.world.random)
  await bucket.put(objectKey(partition, name), encodeManifest(manifest))
  return { ...planned, unlisted, head: { ...manifestExtent(manifest, name), version, startOffset } }
}
