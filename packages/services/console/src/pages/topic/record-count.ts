import type { TopicState } from '@millrace/diagnostics'

/** Returns the number of offsets in a topic, or null if any partition's offsets are unknown. */
export function countRecords({ partitions }: Pick<TopicState, 'partitions'>): number | null {
  let count = 0
  for (const { startOffset, endOffset } of partitions) {
    if (startOffset === null || endOffset === null) return null
    count += endOffset - startOffset
  }
  return count
}
