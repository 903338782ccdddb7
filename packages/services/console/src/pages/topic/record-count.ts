import type { TopicState } from '@millrace/diagnostics'

/** The number of offsets in a topic; null if those of a partition are unknown. */
export function countRecords({ partitions }: Pick<TopicState, 'partitions'>): number | null {
  let count = 0
  for (const { startOffset, endOffset } of partitions) {
    if (startOffset === null || endOffset === null) return null
    count += endOffset - startOffset
  }
  return count
}
