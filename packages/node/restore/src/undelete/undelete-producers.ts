import { ReplicaProducers } from '@millrace/broker'
import { baseOffset, nextOffset, splitBatches } from '@millrace/records'
import { type Bucket, firstUploadedSince, readTier, type RestorePoint, type SavedLog } from '@millrace/tiering'
import { tieredPartition } from '../restore/restore-points.ts'

/**
 * How far back to look for batches that producers may still retry. By default, Java's producer retries for two minutes,
 * and librdkafka for five.
 */
const RETRY_WINDOW_MS = 15 * 60_000

/**
 * Rebuilds a log's producer state by replaying its newest tiered segments, because the bucket has no producer snapshot.
 * The result is the state as of `log.tailOffset`, where the log's untiered records begin. Resolves with null if the
 * segments have no producers. `pace` is called after each download.
 */
export async function readTieredProducers(
  bucket: Bucket,
  point: RestorePoint,
  log: SavedLog,
  pace: (bytes: number) => Promise<void>,
): Promise<Uint8Array | null> {
  if (log.head === null) return null
  const partition = tieredPartition(point, log)
  const startOffset = await firstUploadedSince(bucket, partition, log.head, point.takenMs - RETRY_WINDOW_MS)
  const producers = new ReplicaProducers()
  let end = -1
  for await (const { batches } of readTier(bucket, partition, { ...log.head, startOffset })) {
    // If offsets are missing before these batches, discard the state built so far. Its sequence numbers may be out of
    // date, which would make the broker reject the producers' next batches.
    if (baseOffset(batches, 0) !== end) producers.load(null, baseOffset(batches, 0))
    for (const batch of splitBatches(batches)) {
      producers.replay(batch, 0)
      end = nextOffset(batch, 0)
    }
    producers.offsetsAdvanced(end, startOffset, end)
    await pace(batches.length)
  }
  return end === log.tailOffset && producers.size > 0 ? producers.snapshotBelow(end) : null
}
