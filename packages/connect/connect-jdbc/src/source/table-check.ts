import { type Landmark, type Landmarks, NO_LANDMARKS } from './landmarks.ts'

/** Finds rows by the columns of the mode. */
export interface RowFinder {
  /** The first or the last row, of all or of those up to the position, after skipping some. */
  edge(end: 'first' | 'last', among: 'all' | 'read', skipped?: number): Promise<Landmark | null>
  /** Whether the table has this row, unchanged. */
  has(landmark: Landmark): Promise<boolean>
}

/** Where reading resumes: at the position, at the beginning, or after the last of the landmarks. */
export interface Verdict {
  readonly goOn: 'position' | 'beginning' | 'landmark'
  readonly landmarks: Landmarks
}

export interface CheckContext {
  readonly identity: string | null
  readonly rows: RowFinder
  /** The position is only a number. */
  readonly isCounted: boolean
  /** The landmarks as the table had them before its identity was read; null if they were not looked up. */
  readonly current: Landmarks | null
}

/** How far the earlier landmarks are from the last one. The newest rows are the ones that change most. */
const DISTANCES = [1, 16, 256]

/** The landmarks of the rows up to the position, as they are now. Rows change after they were read. */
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

/** The landmarks after two more rows were read. */
export function landmarksAfter(landmarks: Landmarks, before: Landmark | null, last: Landmark): Landmarks {
  const earlier = before === null ? landmarks.earlier : [before, ...landmarks.earlier.slice(1 - DISTANCES.length)]
  return { ...landmarks, first: landmarks.first ?? last, last, earlier }
}

/** Checks whether the position is valid in the table that currently has the name. If in doubt, rows are read again. */
export async function checkTable(landmarks: Landmarks, checked: CheckContext): Promise<Verdict> {
  const { identity, rows, isCounted, current } = checked
  const { first, last, earlier } = landmarks
  const valid: Verdict = { goOn: 'position', landmarks: { ...(current?.last ? current : landmarks), identity } }
  // A position without landmarks applies to the current table.
  if (first === null || last === null) return valid
  const fromStart: Verdict = { goOn: 'beginning', landmarks: { ...NO_LANDMARKS, identity } }
  const behind = (row: Landmark): Verdict => ({
    goOn: 'landmark',
    landmarks: { identity, first, last: row, earlier: [] },
  })
  if (identity !== landmarks.identity) {
    if (await rows.has(last)) return valid
    const unchanged = await firstUnchanged(earlier, rows)
    return unchanged === null ? fromStart : behind(unchanged)
  }
  const highest = isCounted ? await rows.edge('last', 'all') : last
  if (highest === null) return fromStart
  if (wholeOf(highest) >= wholeOf(last)) return valid
  // The last rows are gone, and their numbers may be used again. If the table begins as low with other rows, it was emptied.
  const lowest = await rows.edge('first', 'all')
  const isRefilled = wholeOf(lowest) <= wholeOf(first) && (await firstUnchanged([first, ...earlier], rows)) === null
  return isRefilled ? fromStart : behind(highest)
}

async function firstUnchanged(landmarks: readonly Landmark[], rows: RowFinder): Promise<Landmark | null> {
  for (const landmark of landmarks) if (await rows.has(landmark)) return landmark
  return null
}

function wholeOf(landmark: Landmark | null): bigint {
  return BigInt((landmark?.number ?? '0').replace(/\..*$/, ''))
}
