import { isSameRow, isSameTable, type Landmark, type Landmarks, NO_LANDMARKS } from './landmarks.ts'

/** Looks up rows by their incrementing and timestamp columns. */
export interface RowFinder {
  /**
   * Returns the first or last row, after skipping `skipped` rows. `among` selects the whole table or only the rows
   * already read.
   */
  edge(end: 'first' | 'last', among: 'all' | 'read', skipped?: number): Promise<Landmark | null>
  /** Whether the table has this row, unchanged. */
  has(landmark: Landmark): Promise<boolean>
}

/** Where reading resumes: at the stored position, at the start of the table, or after the last landmark. */
export interface Verdict {
  readonly goOn: 'position' | 'beginning' | 'landmark'
  readonly landmarks: Landmarks
}

export interface CheckContext {
  readonly identity: string | null
  readonly rows: RowFinder
  /** Whether the position is an incrementing value only, without a timestamp. */
  readonly isCounted: boolean
  /** Fresh landmarks, looked up before the table's identity was read. Null if the lookup was skipped. */
  readonly current: Landmarks | null
}

/**
 * The positions of the additional landmarks, counted in rows back from the last row read. They are spread out because
 * the newest rows are the most likely to change.
 */
const DISTANCES = [1, 16, 256]

/**
 * Looks up fresh landmarks among the rows already read. The old landmarks may be stale, because rows can be updated.
 */
export async function currentLandmarks(rows: RowFinder): Promise<Landmarks> {
  const last = await rows.edge('last', 'read')
  if (last === null) return NO_LANDMARKS
  const earlier: Landmark[] = []
  for (const distance of DISTANCES) {
    const found = await rows.edge('last', 'read', distance)
    if (found === null) break
    earlier.push(found)
  }
  return { identity: null, first: (await rows.edge('first', 'read')) ?? last, last, earlier }
}

/** Updates the landmarks with the last two rows that were read. */
export function landmarksAfter(landmarks: Landmarks, before: Landmark | null, last: Landmark): Landmarks {
  const earlier = before === null ? landmarks.earlier : [before, ...landmarks.earlier.slice(1 - DISTANCES.length)]
  return { ...landmarks, first: landmarks.first ?? last, last, earlier }
}

/**
 * Checks whether the position is still valid, in case the table was replaced or emptied. If in doubt, rows are read
 * again.
 */
export async function checkTable(landmarks: Landmarks, checked: CheckContext): Promise<Verdict> {
  const { identity, rows, isCounted, current } = checked
  const { first, last, earlier } = landmarks
  const valid: Verdict = { goOn: 'position', landmarks: { ...(current?.last ? current : landmarks), identity } }
  // Without landmarks there is nothing to compare, so assume that the position is valid.
  if (first === null || last === null) return valid
  const fromStart: Verdict = { goOn: 'beginning', landmarks: { ...NO_LANDMARKS, identity } }
  const behind = (row: Landmark): Verdict => ({
    goOn: 'landmark',
    landmarks: { identity, first, last: row, earlier: [] },
  })
  if (!isSameTable(identity, landmarks.identity)) {
    if (await rows.has(last)) return valid
    const unchanged = await firstUnchanged(earlier, rows)
    return unchanged === null ? fromStart : behind(unchanged)
  }
  const highest = isCounted ? await rows.edge('last', 'all') : last
  if (highest === null) return fromStart
  if (wholeOf(highest) >= wholeOf(last)) return valid
  // The last rows that were read have been deleted, so new rows may reuse their incrementing values. If the lowest
  // values have already been reused by different rows, the table was emptied and refilled, and must be read from the
  // start.
  const lowest = await rows.edge('first', 'all')
  const isRefilled = wholeOf(lowest) <= wholeOf(first) && (await firstUnchanged([first, ...earlier], rows)) === null
  return isRefilled ? fromStart : behind(highest)
}

/**
 * Whether there are unread rows before the position: the table begins earlier than it did, or it begins at the same
 * place and all landmarks have changed. An UPDATE of all rows looks the same, so this is no reason to read them again.
 */
export async function hasUnreadRows(known: Landmarks, current: Landmarks, rows: RowFinder): Promise<boolean> {
  const [{ first, last, earlier }, now] = [known, current.first]
  if (first === null || last === null || now === null || (first.time === null) !== (now.time === null)) return false
  // Fractions of a second are ignored, because a migration can round them.
  const place = (row: Landmark): string | bigint => row.time?.slice(0, 19) ?? wholeOf(row)
  if (place(now) !== place(first)) return place(now) < place(first)
  // In a table with only a few rows, ordinary updates change them all.
  if (isSameRow(now.digest, first.digest) || current.earlier.length < 2) return false
  return (await firstUnchanged([last, ...earlier, first], rows)) === null
}

async function firstUnchanged(landmarks: readonly Landmark[], rows: RowFinder): Promise<Landmark | null> {
  for (const landmark of landmarks) if (await rows.has(landmark)) return landmark
  return null
}

function wholeOf(landmark: Landmark | null): bigint {
  return BigInt((landmark?.number ?? '0').replace(/\..*$/, ''))
}
