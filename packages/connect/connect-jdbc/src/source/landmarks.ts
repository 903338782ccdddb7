// A position is valid only in the table in which it was reached, or in a copy of it. A new identity triggers a check, and a few rows show which case applies:
// online schema changes, restores and VACUUM FULL give the same rows another identity.
import { hash } from 'node:crypto'
import type { SourceMap } from '@millrace/connect'
import type { Column, ReadValue } from '../database/database.ts'

/** A row that was read. */
export interface Landmark {
  /** Its number and time, as the database has written them. */
  readonly number: string | null
  readonly time: string | null
  /** A hash of the name and one of the value, for each column. */
  readonly digest: string
}

/** What is known of the table in which a position was reached. */
export interface Landmarks {
  readonly identity: string | null
  readonly first: Landmark | null
  readonly last: Landmark | null
  /** Some rows before the last one, the latest first. */
  readonly earlier: readonly Landmark[]
}

export const NO_LANDMARKS: Landmarks = { identity: null, first: null, last: null, earlier: [] }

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

/** Whether the columns that both rows have are equal. */
export function isSameRow(digest: string, other: string): boolean {
  const parts = new Set(digest.split(' '))
  const names = new Set(Array.from(parts, (part) => part.slice(0, NAME_LENGTH)))
  const shared = other.split(' ').filter((part) => names.has(part.slice(0, NAME_LENGTH)))
  return shared.length > 0 && shared.every((part) => parts.has(part))
}

/** The part of an offset that the Java connector and earlier versions do not have, and ignore. */
export function landmarksOffset(landmarks: Landmarks): SourceMap {
  return landmarks.last === null ? {} : { landmarks: JSON.stringify(landmarks) }
}

/** Throws if the offset has something else under their name. */
export function parseLandmarks({ landmarks }: SourceMap): Landmarks {
  if (landmarks === undefined || landmarks === null) return NO_LANDMARKS
  try {
    const found = { ...NO_LANDMARKS, ...(JSON.parse(String(landmarks)) as Partial<Landmarks>) }
    if ([found.first, found.last, ...found.earlier].every(isLandmark)) return found
  } catch {}
  throw new Error('The field "landmarks" of the offset is invalid. Omit it.')
}

function isLandmark(one: Landmark | null): boolean {
  return one !== null && typeof one.digest === 'string' && (one.number === null || /^-?[\d.]+$/.test(one.number))
}
