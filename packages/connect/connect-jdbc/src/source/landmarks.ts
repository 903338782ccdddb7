// A read position is valid only for the table that it came from, or for a copy of that table. A replaced table gets a
// new identity in the database, but so does the same table after an online schema change, a restore or VACUUM FULL. To
// tell these cases apart, the source remembers a few rows (landmarks), and checks whether they still exist when the
// identity changes.
import { hash } from 'node:crypto'
import type { SourceMap } from '@millrace/connect'
import type { Column, ReadValue } from '../database/database.ts'

/** A row that was read, remembered in order to recognize its table later. */
export interface Landmark {
  /** The row's incrementing value and timestamp, in the database's text format. */
  readonly number: string | null
  readonly time: string | null
  /** A hash of each column's name and a hash of its value. */
  readonly digest: string
}

/** The identity and sample rows of the table that a position belongs to. */
export interface Landmarks {
  readonly identity: string | null
  readonly first: Landmark | null
  readonly last: Landmark | null
  /** A few rows before the last row read, newest first. */
  readonly earlier: readonly Landmark[]
}

export const NO_LANDMARKS: Landmarks = { identity: null, first: null, last: null, earlier: [] }

/**
 * Whether two identities belong to a table that was neither replaced nor emptied in between. Its partitions may have
 * been rotated: some of those that had rows still have rows, and each of those has kept its file.
 */
export function isSameTable(identity: string | null, earlier: string | null): boolean {
  // The table's own part can contain a space, as MySQL's creation time does.
  const parts = (text: string | null): readonly string[] => text?.split(/ (?=\S+=)/) ?? []
  const [[table, ...partitions], [earlierTable, ...filled]] = [parts(identity), parts(earlier)]
  if (filled.length === 0) return table === earlierTable
  const name = (partition: string): string => partition.slice(0, partition.lastIndexOf('='))
  const remaining = partitions.filter((partition) => filled.map(name).includes(name(partition)))
  return remaining.length > 0 && remaining.every((partition) => filled.includes(partition))
}

const MAX_COLUMNS = 24
const NAME_LENGTH = 3
const VALUE_LENGTH = 6

export function rowDigest(columns: readonly Column[], values: readonly ReadValue[]): string {
  const short = (data: string | Uint8Array, length: number): string =>
    hash('sha256', data, 'base64url').slice(0, length)
  const parts = columns.slice(0, MAX_COLUMNS).map(({ name }, at) => {
    const value = values[at]
    return short(name, NAME_LENGTH) + short(value instanceof Uint8Array ? value : JSON.stringify(value), VALUE_LENGTH)
  })
  return parts.join(' ')
}

/** Whether two row digests agree on all columns that they have in common. */
export function isSameRow(digest: string, other: string): boolean {
  const parts = new Set(digest.split(' '))
  const names = new Set(Array.from(parts, (part) => part.slice(0, NAME_LENGTH)))
  const shared = other.split(' ').filter((part) => names.has(part.slice(0, NAME_LENGTH)))
  return shared.length > 0 && shared.every((part) => parts.has(part))
}

/**
 * Returns the offset field that stores the landmarks. The Java connector and earlier releases of this connector ignore
 * the field.
 */
export function landmarksOffset(landmarks: Landmarks): SourceMap {
  return landmarks.last === null ? {} : { landmarks: JSON.stringify(landmarks) }
}

/** Parses the `landmarks` field of an offset. Throws if it is malformed. */
export function parseLandmarks({ landmarks }: SourceMap): Landmarks {
  if (landmarks === undefined || landmarks === null) return NO_LANDMARKS
  try {
    const found = { ...NO_LANDMARKS, ...(JSON.parse(String(landmarks)) as Partial<Landmarks>) }
    if ([found.first, found.last, ...found.earlier].every(isLandmark)) return found
  } catch {}
  throw new Error('The field "landmarks" of the offset is invalid. Omit it.')
}

function isLandmark(candidate: Landmark | null): boolean {
  return (
    candidate !== null &&
    typeof candidate.digest === 'string' &&
    (candidate.number === null || /^-?[\d.]+$/.test(candidate.number))
  )
}
