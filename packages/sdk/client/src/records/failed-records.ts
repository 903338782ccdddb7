import type { TopicPartition } from './topic-partition.ts'

/** The record at which a consumer failed, or the records of one partition that it was handling together. */
export interface FailedRecords extends TopicPartition {
  readonly offset: number
  /** The offset of the last record, if there may be several. */
  readonly lastOffset?: number
}

/** Returns the span of consecutive records, or null if there are none. */
export function failedRecords(
  records: readonly (TopicPartition & { readonly offset: number })[],
): FailedRecords | null {
  const [first, last] = [records[0], records.at(-1)]
  if (first === undefined || last === undefined) return null
  return { topic: first.topic, partition: first.partition, offset: first.offset, lastOffset: last.offset }
}
