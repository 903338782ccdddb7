import type { Change, ChangeRecord } from '@millrace/kafka-api'

/** The maximum number of partitions in one audit record, so that the record stays within the batch size limit. */
const MAX_PARTS = 1_000
/** The maximum number of changes that may wait to be written. */
const MAX_WAITING = 20_000
/** The maximum total size of the waiting changes, so that large ones cannot exhaust a node's memory. */
const MAX_CHARACTERS = 64 * 1024 * 1024

/** A record for the topic `__changes`. */
export interface WrittenChange extends Pick<ChangeRecord, 'time' | 'user'> {
  /** What has changed, such as `topic orders`. */
  readonly key: string
  /** The whole record as JSON. */
  readonly value: string
}

/** Returns the audit records for one request: one per change, or several if the change affects many partitions. */
export function toAuditRecords(record: ChangeRecord): readonly WrittenChange[] {
  const { time, user } = record
  return record.changes.flatMap(splitChange).map((change) => {
    const value = JSON.stringify({ ...record, changes: [change] })
    return { time, user, key: `${change.type} ${change.name}`, value }
  })
}

function splitChange(change: Change): readonly Change[] {
  const { partitions = [] } = change
  if (partitions.length <= MAX_PARTS) return [change]
  const count = Math.ceil(partitions.length / MAX_PARTS)
  return Array.from({ length: count }, (_, at) => ({
    ...change,
    partitions: partitions.slice(at * MAX_PARTS, (at + 1) * MAX_PARTS),
  }))
}

/** Returns how many of the oldest changes must be dropped to stay within the memory limits. */
export function countOverflow(waiting: readonly WrittenChange[]): number {
  let characters = 0
  const newest = waiting.findLastIndex(({ value }, at) => {
    characters += value.length
    return waiting.length - at > MAX_WAITING || characters > MAX_CHARACTERS
  })
  return newest + 1
}
