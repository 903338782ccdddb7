import { isSameRow, type Landmark, type Landmarks } from './landmarks.ts'

/** Finds rows by the columns of the mode. */
export interface RowFinder {
  /** The first or the last row, of all or of those up to the position. */
  edge(end: 'first' | 'last', among: 'all' | 'read'): Promise<Landmark | null>
  /** The rows with the same number and time. */
  at(landmark: Landmark): Promise<readonly Landmark[]>
}

/** Where reading goes on: at the position, at the beginning, or behind an earlier number. */
export interface Verdict {
  readonly goOn: 'position' | 'beginning' | 'number'
  readonly landmarks: Landmarks
}

export interface Checked {
  readonly identity: string | null
  readonly rows: RowFinder
  /** The position is only a number. */
  readonly isCounted: boolean
}

/** Finds out whether the position is valid in the table that has the name now. In doubt rows are read again. */
export async function checkTable(landmarks: Landmarks, { identity, rows, isCounted }: Checked): Promise<Verdict> {
  const { first, last } = landmarks
  const anew: Verdict = { goOn: 'beginning', landmarks: { identity, first: null, last: null } }
  if (first === null || last === null) return { goOn: 'position', landmarks: await adopted(identity, rows) }
  if (identity !== landmarks.identity) {
    const isCopy = (await stateOf(last, rows)) === 'same' && (await stateOf(first, rows)) !== 'other'
    if (!isCopy) return anew
  }
  const highest = isCounted ? await rows.edge('last', 'all') : last
  if (highest === null) return anew
  if (wholeOf(highest.number) >= wholeOf(last.number))
    return { goOn: 'position', landmarks: { ...landmarks, identity } }
  // The last rows are gone, and their numbers may be used again. If the table begins with another row, it was emptied.
  const lowest = await rows.edge('first', 'all')
  const isRefilled = wholeOf(lowest?.number ?? null) <= wholeOf(first.number) && (await stateOf(first, rows)) !== 'same'
  return isRefilled ? anew : { goOn: 'number', landmarks: { identity, first, last: highest } }
}

/** A position without landmarks counts for the table that is there. */
async function adopted(identity: string | null, rows: RowFinder): Promise<Landmarks> {
  const last = await rows.edge('last', 'read')
  return { identity, first: last === null ? null : ((await rows.edge('first', 'read')) ?? last), last }
}

async function stateOf(landmark: Landmark, rows: RowFinder): Promise<'same' | 'other' | 'gone'> {
  const found = await rows.at(landmark)
  if (found.length === 0) return 'gone'
  return found.some(({ digest }) => isSameRow(digest, landmark.digest)) ? 'same' : 'other'
}

function wholeOf(digits: string | null): bigint {
  return BigInt((digits ?? '0').replace(/\..*$/, ''))
}
