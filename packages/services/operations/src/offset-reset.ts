import type { Admin, NewOffset, StartPosition, TopicPartition } from '@millrace/client'

/** A group's position in a partition after a reset. `offset` lies between `start` and `end`. */
export interface PlannedOffset extends NewOffset {
  readonly start: number
  readonly end: number
  /**
   * The requested offset, which may be out of range. Null if there is no record at or after the requested timestamp.
   */
  readonly wanted: number | null
}

/**
 * Computes the offsets for a reset without committing them. `to` is one position for all partitions, or an offset for
 * each. The result is null for a partition without a leader.
 */
export async function planOffsets(
  admin: Admin,
  partitions: readonly TopicPartition[],
  to: StartPosition | { readonly offsets: readonly number[] },
): Promise<readonly (PlannedOffset | null)[]> {
  const atTime = async (): Promise<readonly (number | null)[]> =>
    typeof to === 'object' && 'timestamp' in to ? admin.partitionOffsets(partitions, to) : []
  // A timestamp lookup returns null if there is no later record, but also if the partition has no leader. So a null
  // result is trusted only if the start and end offsets can be fetched (proving that there is a leader), and a second
  // lookup then returns null too.
  const found = await atTime()
  const [starts, ends] = await Promise.all([
    admin.partitionOffsets(partitions, 'earliest'),
    admin.partitionOffsets(partitions, 'latest'),
  ])
  const again = found.includes(null) ? await atTime() : []
  const wantedAt = (at: number): number | null | undefined => {
    if (typeof to === 'string') return (to === 'earliest' ? starts : ends)[at]
    return 'offset' in to ? to.offset : 'offsets' in to ? to.offsets[at] : (found[at] ?? again[at])
  }
  return partitions.map(({ topic, partition }, at) => {
    const [start, end, wanted] = [starts[at] ?? null, ends[at] ?? null, wantedAt(at) ?? null]
    if (start === null || end === null) return null
    return { topic, partition, start, end, wanted, offset: Math.min(end, Math.max(start, wanted ?? end)) }
  })
}
