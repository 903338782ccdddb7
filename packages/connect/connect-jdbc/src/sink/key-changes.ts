// CDC sources write a primary key change as three records, marked by headers: a delete, a tombstone and a create event.
// The sink merges them into one update of the key. Deleting and reinserting the row would lose its child rows, and any
// large values that the records omit.
import { isDeepStrictEqual } from 'node:util'
import { isNewKeyHalf, isOldKeyHalf, type SinkRecord, type TopicPartition } from '@millrace/connect'
import { type ChangeEvent, changeEvent } from './change-event.ts'
import { isBefore, type LogPosition, parseLogPosition } from './source-position.ts'

export interface ParsedRecord {
  readonly record: SinkRecord
  readonly event: ChangeEvent
  /** For a key change, the record that deletes the old key. */
  readonly left?: SinkRecord | undefined
  /**
   * Whether the record may be a duplicate, because it creates a row at the same source log position as the previous
   * change.
   */
  readonly mayBeDuplicate?: boolean
}

/** The records that make up one change. */
export type ChangeRecords = Pick<ParsedRecord, 'record' | 'left'>

/** Joins the records of each key change within a partition. `whole` lists the partitions of single-partition topics. */
export function joinKeyChanges(
  steps: readonly ParsedRecord[],
  whole: ReadonlySet<TopicPartition>,
): readonly ParsedRecord[] {
  const open = new Map<TopicPartition, ParsedRecord[]>()
  const joined: ParsedRecord[] = []
  const needless = new Set<ParsedRecord>()
  for (const step of steps) {
    const { record, event } = step
    const halves = open.get(record.source) ?? []
    const [first] = halves
    const isTombstone =
      isOldKeyHalf(record) && event.source === null && isDeepStrictEqual(record.key, first?.record.key)
    const isPair =
      first !== undefined && isNewKeyHalf(record) && (whole.has(record.source) || isSameChange(first, step))
    // Detect a repeated delete. If the source restarts in the middle of a key change, it sends that key change again
    // from its first record.
    const isRedelivered = first !== undefined && isOldKeyHalf(record) && isSameChange(first, step)
    if (
      isPair ||
      isRedelivered ||
      (first !== undefined && isBefore(parseLogPosition(event), parseLogPosition(first.event)))
    )
      for (const half of halves) needless.add(half)
    if (isTombstone) halves.push(step)
    else open.set(record.source, isOldKeyHalf(record) ? [step] : [])
    joined.push(isPair ? { ...step, left: first.record } : step)
  }
  return joined.filter((step) => !needless.has(step))
}

/**
 * Joins a key change's delete and create events when they are in different partitions. Both must still be unapplied,
 * and no record between them may have the old or new key.
 */
export function joinAcross(steps: readonly ParsedRecord[]): readonly ParsedRecord[] {
  const deletions = Map.groupBy(
    steps.filter(({ record }) => isOldKeyHalf(record)),
    ({ event }) => changeName(event),
  )
  if (deletions.size === 0) return steps
  const needless = new Set<ParsedRecord>()
  const joined = steps.map((step, at) => {
    const { record, event, left } = step
    if (left !== undefined || event.source === null || !isNewKeyHalf(record)) return step
    const [first, other] = deletions.get(changeName(event)) ?? []
    if (first === undefined || other !== undefined || first.record.topic !== record.topic) return step
    const from = steps.indexOf(first)
    const keys = [record.key.value, first.record.key.value]
    const between = steps
      .slice(Math.min(from, at) + 1, Math.max(from, at))
      .filter((middle) => keys.some((key) => isDeepStrictEqual(middle.record.key.value, key)))
    if (between.some((middle) => middle.event.source !== null || !isOldKeyHalf(middle.record))) return step
    for (const half of [first, ...between]) needless.add(half)
    return { ...step, left: first.record }
  })
  return joined.filter((step) => !needless.has(step))
}

function changeName({ source }: ChangeEvent): string {
  return Object.values(source ?? {}).join()
}

function isSameChange(one: ParsedRecord, other: ParsedRecord): boolean {
  if (isOldKeyHalf(other.record) && !isDeepStrictEqual(one.record.key.value, other.record.key.value)) return false
  return one.event.source !== null && isDeepStrictEqual(one.event.source, other.event.source)
}

/** Returns the trailing records of each partition that belong to an unfinished key change. */
export function incompleteKeyChanges(
  records: readonly SinkRecord[],
  whole: ReadonlySet<TopicPartition>,
): readonly SinkRecord[] {
  return [...whole].flatMap((source) => {
    const own = records.filter((record) => record.source === source)
    const halves = own.slice(own.findLastIndex((record) => !isOldKeyHalf(record)) + 1)
    const key = halves.at(-1)?.key.value
    const start = halves.findLastIndex((half) => !isDeepStrictEqual(half.key.value, key)) + 1
    // Also hold back an earlier delete if its log position is higher than the last delete's. This means that the source
    // restarted in the middle of a key change and went back in its log. The earlier delete must then be dropped, which
    // `joinKeyChanges` can do only if both deletes are in one batch.
    const positions = halves.map(tryParsePosition)
    const last = positions.findLast((position) => position !== null) ?? null
    return halves.slice(positions.findIndex((position, at) => at === start || isBefore(last, position)))
  })
}

/**
 * Returns a record's source log position, or null if it cannot be parsed. A malformed record is rejected later, when
 * its batch is stored.
 */
function tryParsePosition({ value }: SinkRecord): LogPosition | null {
  try {
    return parseLogPosition(changeEvent(value))
  } catch {
    return null
  }
}
