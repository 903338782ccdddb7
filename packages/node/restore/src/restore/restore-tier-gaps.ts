import { type Random, RESTORE_GAP, RESTORE_OFFSET_GAP } from '@millrace/base'
import type { TierHead } from '@millrace/metadata'
import { encodeGap } from '@millrace/records'
import {
  type Bucket,
  decodeManifest,
  encodeManifest,
  manifestExtent,
  mapConcurrently,
  newObjectName,
  objectKey,
  SegmentObjectWriter,
  type TieredPartition,
} from '@millrace/tiering'
import type { RestoreContext } from './restore-tasks.ts'
import { getsGap } from './restore-log-writer.ts'
import type { PlannedTopic, RestorePlan } from './restore-plan.ts'
import { firstEpoch } from './restore-steps.ts'

/**
 * Appends the offset gap to each remote tier that no saved log continues. Its leader starts where the tier ends, so the
 * gap must be a segment in the bucket.
 */
export async function appendTierGaps({ bucket, node }: RestoreContext, plan: RestorePlan): Promise<RestorePlan> {
  const { image } = plan.snapshot
  const { random, clock } = node.broker.context.world
  const topics: PlannedTopic[] = []
  for (const planned of plan.topics) {
    const { topic, topicId } = planned
    const epoch = firstEpoch(planned, plan.laterOwners * RESTORE_GAP)
    const partitions = await mapConcurrently([...planned.partitions.entries()], async ([partition, entry]) => {
      const { head, log, emptyAt } = entry
      if (!getsGap(image, topic) || head === null || log !== undefined || emptyAt !== undefined) return entry
      const gap = { head, epoch, random, nowMs: clock.wallMs() }
      return { ...entry, head: await appendGap(bucket, { topic, topicId, partition }, gap) }
    })
    topics.push({ ...planned, partitions })
  }
  return { ...plan, topics }
}

interface TierGap {
  readonly head: TierHead
  /** The first leader epoch after the restore. */
  readonly epoch: number
  readonly random: Random
  readonly nowMs: number
}

/** Adds one gap for each restore since the tier's last batch, and so none if an earlier attempt has added them. */
async function appendGap(
  bucket: Bucket,
  partition: TieredPartition,
  { head, epoch, random, nowMs }: TierGap,
): Promise<TierHead> {
  const gaps = Math.floor(epoch / RESTORE_GAP) - Math.floor(head.lastEpoch / RESTORE_GAP)
  if (gaps === 0 || head.manifest === null) return head
  // The new objects get the leader epoch and version of the old manifest. A later restore thus finds them wherever it
  // would have found that manifest, and prefers anything that this cluster uploads.
  const old = decodeManifest(await bucket.get(objectKey(partition, head.manifest)), head.manifest)
  const batches = Array.from({ length: gaps }, (_, at) => {
    const baseOffset = head.endOffset + at * RESTORE_OFFSET_GAP
    return encodeGap({ baseOffset, lastOffset: baseOffset + RESTORE_OFFSET_GAP - 1, leaderEpoch: epoch })
  })
  const writer = new SegmentObjectWriter(partition)
  writer.add(batches)
  const { trailer, segment: fields } = writer.finish([])
  const segment = { name: newObjectName('segment', old, random), ...fields, uploadedMs: nowMs }
  await bucket.put(objectKey(partition, segment.name), Buffer.concat([...batches, trailer]))
  const extent = { startOffset: head.startOffset, endOffset: segment.endOffset, lastEpoch: epoch }
  const manifest = { ...old, ...extent, segments: [...old.segments, segment] }
  const name = newObjectName('manifest', old, random)
  await bucket.put(objectKey(partition, name), encodeManifest(manifest))
  return { ...head, ...manifestExtent(manifest, name) }
}
