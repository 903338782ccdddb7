import { withoutRestoreGaps } from '@millrace/base'
import type { TopicState } from '@millrace/diagnostics'

/** Returns the number of offsets in a topic, or null if any partition's offsets are unknown. */
export function countRecords({ partitions, restores = 0 }: Pick<TopicState, 'partitions' | 'restores'>): number | null {
  let count = 0
  for (const { startOffset, endOffset } of partitions) {
    if (startOffset === null || endOffset === null) return null
    count += withoutRestoreGaps(endOffset - startOffset, restores)
  }
  return count
}
