// The rules that decide whether a record was applied before.
import type { SinkRecord } from '@millrace/connect'
import { isFromMillrace } from './change-event.ts'
import type { ParsedRecord } from './key-changes.ts'
import { NO_CHANGES, type RecentChanges, upgraded } from './recent-changes.ts'
import { advancePosition, isBefore, isSamePosition, type LogPosition } from './source-position.ts'

/** How far a partition has been applied to the database. */
export interface Applied {
  readonly topicId: string
  /** The value of `TopicDescription.restores` when the checkpoint was written. */
  readonly restores?: number | undefined
  /** The value of `SinkContext.lastReset` when the checkpoint was written. */
  readonly lastReset?: string | undefined
  /** The offset after the last record. */
  readonly next: number
  /** The leader epoch of the last record, and the first offset that was seen with it. */
  readonly epoch?: { readonly number: number; readonly start: number } | undefined
  /** The highest record timestamp so far. A record with an old offset but a later timestamp is new, not a duplicate. */
  readonly timestamp: number
  /**
   * The source log position of the last applied change. Its `ms` field is the highest timestamp of any change so far.
   */
  readonly position: LogPosition | null
  /** The position that was reached before a late change. The changes up to it are applied a second time. */
  readonly replayEnd?: LogPosition | undefined
  /** The `rowNumber` of the last applied change. */
  readonly appliedRow?: number | undefined
  /** The `rowNumber` of the last change at `position` that was read. Absent once the source has gone back. */
  readonly row?: number | undefined
  readonly recent: RecentChanges
  /** Whether the last record was a duplicate. Its tombstones have no log position, and must be skipped as well. */
  readonly skipsTombstone: boolean
}

export const BEGINNING = { next: 0, timestamp: -1, position: null, recent: NO_CHANGES, skipsTombstone: false } as const

export function formatApplied(applied: Applied): string {
  return JSON.stringify({ ...applied, epochEnd: applied.next })
}

export function parseApplied(text: string): Applied {
  const { epochEnd, ...applied } = JSON.parse(text) as Applied & { readonly epochEnd?: number }
  // After a rollback, version 0.2 advances the offset and copies the epoch, which then belongs to an earlier record.
  const epoch = epochEnd === applied.next ? applied.epoch : undefined
  return { ...applied, epoch, recent: upgraded(applied.recent, applied.position) }
}

/** Whether this very record was read before, as opposed to a lost one at the same offset. */
export function wasRead({ next, timestamp, epoch }: Applied, record: SinkRecord): boolean {
  const { offset, leaderEpoch } = record
  if (offset >= next || record.timestamp > timestamp) return false
  if (epoch === undefined || leaderEpoch === undefined) return true
  return offset < epoch.start ? leaderEpoch <= epoch.number : leaderEpoch === epoch.number
}

/** Moves past a record that leaves the source log position unchanged. */
export function withRecord(
  last: Applied,
  record: SinkRecord,
  { skipsTombstone }: Pick<Applied, 'skipsTombstone'>,
): Applied {
  const { offset, timestamp, leaderEpoch: number } = record
  const epoch =
    number === last.epoch?.number ? last.epoch : number === undefined ? undefined : { number, start: offset }
  return { ...last, next: offset + 1, epoch, timestamp: Math.max(last.timestamp, timestamp), skipsTombstone }
}

/**
 * Moves past a record that is applied. If its change is late, the position moves backwards. That is intended: the late
 * change may overwrite newer data, so the newer changes must be applied again when they are redelivered.
 */
export function withChange(last: Applied, step: ParsedRecord, found: LogPosition | null): Applied {
  const read = withRecord(last, step.record, BEGINNING)
  const end = last.replayEnd ?? last.position
  const isReplayed =
    end !== null && (found === null || isBefore(found, end) || (end === last.replayEnd && isSamePosition(found, end)))
  const position = advancePosition(found, last.position)
  const row = rowNumber(step, found, last)
  return { ...read, position, row, appliedRow: row, replayEnd: isReplayed ? end : undefined }
}

/**
 * Returns the number of a change without a key among those at its position. Millrace's connectors number the rows of
 * a binlog event, and give each such change in the WAL a position of its own. Others can only be counted.
 * In the WAL, only inserts share a position.
 */
export function rowNumber(
  { record, event }: ParsedRecord,
  found: LogPosition | null,
  last: Applied,
): number | undefined {
  if (found === null || (record.key.value ?? null) !== null) return undefined
  if (isFromMillrace(record)) return Number(event.source?.['row'] ?? 0)
  const isFirst = !isSamePosition(found, last.position) || (event.hasOldRow && 'lsn' in (event.source ?? {}))
  return isFirst ? 0 : (last.row ?? -1) + 1
}

/** Whether a change without a key repeats one at the last position. It has no row that could show this. */
export function repeatsLastChange(step: ParsedRecord, found: LogPosition | null, last: Applied): boolean {
  const { position, appliedRow = -1 } = last
  if (!isSamePosition(found, position) || (found?.ms ?? 0) > (position?.ms ?? 0)) return false
  return (rowNumber(step, found, last) ?? Infinity) <= appliedRow
}

/** Whether a change creates a row that an earlier copy of it may have created. */
export function mayBeDuplicate({ event }: ParsedRecord, last: Applied, { position, replayEnd }: Applied): boolean {
  return (
    event.before === null && position !== null && (replayEnd !== undefined || isSamePosition(position, last.position))
  )
}
