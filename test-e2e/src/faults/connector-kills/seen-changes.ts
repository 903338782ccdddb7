import type { SeenChange } from './judge.ts'

interface RowOfTable {
  readonly id: number
  readonly version: number
}

/** A change event, or a row of a journal. */
interface Value extends Partial<RowOfTable> {
  readonly op: string
  readonly before?: RowOfTable | null
  readonly after?: RowOfTable | null
}

/** The change that a record or a line of a file describes. */
export function parseChange(json: string): SeenChange {
  const { op, before, after, id, version } = JSON.parse(json) as Value
  if (id !== undefined && version !== undefined) return { id, version, isSnapshot: false }
  // A deletion counts as a new version of the row.
  if (after) return { id: after.id, version: after.version, isSnapshot: op === 'r' }
  if (before) return { id: before.id, version: before.version + 1, isSnapshot: false }
  throw new Error(`a record without a row: ${json.slice(0, 200)}`)
}
