// A record with an old source log position is usually a duplicate, but not always. Compaction may have removed its
// first copy, its producer may have written past it, or a restored database may use the position again. A change
// therefore counts as a duplicate only if the sink has its digest. The newest digests are in the partition's
// checkpoint, and the others in the pages of its `ChangeHistory`.
import { crc32 } from 'node:zlib'
import type { SinkRecord } from '@millrace/connect'
import { isBefore, isSamePosition, type LogPosition } from './source-position.ts'

/**
 * The digests of the last changes that the sink has received. Digests are added to `newer`, which replaces `older` when
 * it is full.
 */
export interface RecentChanges {
  /** The position after which every change is in `older` or `newer`. Null if there are no earlier changes. */
  readonly since: LogPosition | null
  readonly older: string
  /** The position of the last change in `older`. */
  readonly olderEnd: LogPosition | null
  readonly newer: string
  /** How many pages of earlier digests were written. Absent if version 0.2 has discarded digests since then. */
  readonly pages?: number
  /** The position up to which a version before 0.3 has applied the changes without keeping their digests. */
  readonly unlisted?: LogPosition | undefined
  /** The position up to which the digests may have been overwritten. */
  readonly expired?: LogPosition | undefined
  /** The position that replaces `expired` when the next half of the pages is full. */
  readonly expiresNext?: LogPosition | undefined
}

export const NO_CHANGES: RecentChanges = { since: null, older: '', olderEnd: null, newer: '', pages: 0 }

/** The length of a digest without its time, which is all that version 0.2 writes and looks for. */
export const HASH_LENGTH = 7
const TIME_MARK = ':'
const TIME_RANGE = 36 ** 3
/**
 * The length at which the `newer` digests replace the `older` ones. It is small because every transaction writes the
 * digests to the database.
 */
export const GENERATION_LENGTH = 700

/** Converts what an earlier version has stored. `position` is that of the checkpoint. */
export function upgraded(recent: RecentChanges | undefined, position: LogPosition | null): RecentChanges {
  if (recent?.pages !== undefined) return recent
  const known = recent ?? { ...NO_CHANGES, since: position, olderEnd: position }
  const unlisted = known.since === null ? undefined : { ...known.since, ms: position?.ms ?? known.since.ms }
  return { ...known, pages: 0, unlisted }
}

export function isUpTo(position: LogPosition, end: LogPosition | undefined): boolean {
  return end !== undefined && (isBefore(position, end) || isSamePosition(position, end))
}

/**
 * Hashes a change's position and key, and appends a part of its time. The key is needed because the rows of one
 * statement may share a position, and the time because a restored database reuses positions.
 */
export function digestOf({ key: { value } }: SinkRecord, { transaction, inner, ms }: LogPosition): string {
  const key: readonly unknown[] = typeof value === 'object' && value !== null ? Object.values(value) : [value]
  const hash = crc32([transaction, inner, ...key].join()).toString(36)
  return hash.padStart(HASH_LENGTH, '0') + TIME_MARK + (ms % TIME_RANGE).toString(36).padStart(3, '0')
}

export function hasDigest(digests: string, digest: string): boolean {
  if (digests.includes(digest)) return true
  const at = digests.indexOf(digest.slice(0, HASH_LENGTH))
  return at >= 0 && digests[at + HASH_LENGTH] !== TIME_MARK
}
