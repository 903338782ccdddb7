// Finds the erasures whose records a backup may have, so that no restore or undelete brings them back.
import { UNDELETE_GAP, type Uuid } from '@millrace/base'
import { type ClusterImage, type Erasure, erasuresIn } from '@millrace/metadata'
import { erasureHash } from '@millrace/storage'
import { type Bucket, damageIn, SavedErasures } from '@millrace/tiering'
import { refusal } from './restore-points.ts'

/**
 * Returns the erasures of both images and of the bucket that have not expired. Each that was requested after the
 * `backup` is repeated for the topic that had its topic's name then, if that was another one.
 */
export async function readErasures(
  bucket: Bucket,
  { known, backup }: Readonly<Record<'known' | 'backup', ClusterImage>>,
): Promise<ReadonlyMap<Uuid, Erasure>> {
  const saved = new SavedErasures(bucket)
  const erasures = new Map([backup, known].flatMap((image) => erasuresIn(image, 'logs', 'tiers', 'backup', 'done')))
  for (const id of (await saved.list()).filter((one) => !known.table('erasure').has(one)))
    try {
      erasures.set(id, await saved.get(id))
    } catch (error) {
      throw refusal(
        `An erasure cannot be read, so its records would return: ${damageIn(error)}.`,
        'Recover the object from an older version. Or delete it, run the restore again, and then repeat the erasure.',
      )
    }
  return new Map([...erasures, ...[...erasures.values()].flatMap((erasure) => forEarlierTopic(erasure, backup))])
}

function forEarlierTopic(erasure: Erasure, backup: ClusterImage): [Uuid, Erasure][] {
  const topic = backup.topicByName(erasure.topic)
  if (topic === null || topic.id === erasure.topicId) return []
  // A repeated erasure has another ID, but stems from the same request.
  const isSameRequest = ({ secret, requestedMs }: Erasure): boolean =>
    secret === erasure.secret && requestedMs === erasure.requestedMs
  if (backup.table('erasure').values().some(isSameRequest)) return []
  // The records that are written after a restore or undelete have at least this epoch.
  const ends = topic.partitions.map(({ leaderEpoch }) => ({ epoch: leaderEpoch + UNDELETE_GAP, endOffset: 0 }))
  const repeated = { ...erasure, topicId: topic.id, ends, before: [] }
  // Every attempt must find the same ID, and a leading dash would make it look like an option.
  return [[`A${erasureHash(erasure.secret, Buffer.from(JSON.stringify(repeated))).slice(1)}`, repeated]]
}
