import type { Change, ChangeRecord } from '@millrace/kafka-api'

/** A record with more partitions could be larger than a batch may be. */
const MAX_PARTS = 1_000
/** As many as a request can name. */
const MAX_WAITING = 20_000
/** A size limit in addition to the count, so that large changes cannot exhaust the memory of a node. */
const MAX_CHARACTERS = 64 * 1024 * 1024

/** A record for the topic `__changes`. */
export interface WrittenChange extends Pick<ChangeRecord, 'time' | 'user'> {
  /** What has changed, such as `topic orders`. */
  readonly key: string
  /** The whole record as JSON. */
  readonly value: string
}

/** What is written for one request: a record for each change, and several for a change of many partitions. */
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

/** How many of these changes, the oldest ones, are too many to be kept in memory. */
export function countOverflow(waiting: readonly WrittenChange[]): number {
  let characters = 0
  const newest = waiting.findLastIndex(({ value }, at) => {
    characters += value.length
    return waiting.length - at > MAX_WAITING || characters > MAX_CHARACTERS
  })
  return newest + 1
}
