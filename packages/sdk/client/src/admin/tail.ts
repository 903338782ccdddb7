import { type OffsetSpan, RESTORE_OFFSET_GAP } from '@millrace/base'
import type { TopicPartition } from '../records/topic-partition.ts'
import type { Admin } from './admin.ts'
import type { CallOptions } from './calls.ts'

/**
 * Returns where the last `count` offsets of a range start, not counting the gaps of cluster restores. It sends requests
 * only if the range is long enough to contain a gap, and then needs read permission on the topic.
 */
export async function tailStart(
  admin: Admin,
  { topic, partition, start, end, restores }: TopicPartition & OffsetSpan,
  { count, ...options }: CallOptions & { readonly count: number },
): Promise<number> {
  let from = end - count
  for (let gaps = 1; gaps <= restores && from > start; gaps++) {
    // If the tail reaches into a gap, no record lies between this offset and the start of the tail.
    const offset = end - gaps * RESTORE_OFFSET_GAP
    if (offset < start) break
    const [first] = await admin.firstRecords([{ topic, partition, offset }], options)
    if (first === undefined || first.offset <= from) break
    from -= RESTORE_OFFSET_GAP
  }
  return Math.max(start, from)
}
