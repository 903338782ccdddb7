// A record with an old source log position is usually a duplicate, but not always. Some Connect workers keep producing
// after a record fails, so that record first arrives after newer ones. To tell late records from duplicates, a
// partition's checkpoint includes digests of its most recent changes.
import { crc32 } from 'node:zlib'
import type { SinkRecord } from '@millrace/connect'
import type { ParsedRecord } from './key-changes.ts'
import { isBefore, type LogPosition } from './source-position.ts'

/**
 * The digests of the last changes that the sink has received. Digests are added to `newer`, which replaces `older` when
 * it is full.
 */
export interface RecentChanges {
  /** The position after which every change has a digest. Null if the digests go back to the start of the partition. */
  readonly since: LogPosition | null
  readonly older: string
  /** The position of the last change in `older`. */
  readonly olderEnd: LogPosition | null
  readonly newer: string
}

export const NO_CHANGES: RecentChanges = { since: null, older: '', olderEnd: null, newer: '' }

const DIGEST_LENGTH = 7
/**
 * The length at which the `newer` digests replace the `older` ones. It is small because every transaction writes the
 * digests to the database.
 */
const GENERATION_LENGTH = 100 * DIGEST_LENGTH

export function withChange(
  recent: RecentChanges | undefined,
  { record, left }: ParsedRecord,
  position: LogPosition,
): RecentChanges {
  const known = recent ?? { ...NO_CHANGES, since: position, olderEnd: position }
  const newer = known.newer + digest(record, position) + (left === undefined ? '' : digest(left, position))
  if (newer.length < GENERATION_LENGTH) return { ...known, newer }
  return { since: known.olderEnd, older: newer, olderEnd: position, newer: '' }
}

/** Whether this change is known to be late: the sink has received later changes, but never this one. */
export function wasOvertaken(
  recent: RecentChanges | undefined,
  { record }: ParsedRecord,
  position: LogPosition,
): boolean {
  if (recent === undefined || (recent.since !== null && !isBefore(recent.since, position))) return false
  return !(recent.older + recent.newer).includes(digest(record, position))
}

/** Hashes a change's position and key. The key is needed because the rows of one statement may share a position. */
function digest({ key: { value } }: SinkRecord, { transaction, inner }: LogPosition): string {
  const key: readonly unknown[] = typeof value === 'object' && value !== null ? Object.values(value) : [value]
  return crc32([transaction, inner, ...key].join())
    .toString(36)
    .padStart(DIGEST_LENGTH, '0')
}
