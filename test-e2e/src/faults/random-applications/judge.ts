// Compares the changes that a database has committed with those that a topic or a sink has.
import { range } from '../../harness/batches.ts'

/** A change to a row. Versions start at 1, and keep counting if the row is deleted and reinserted. */
export interface Change {
  readonly id: number
  readonly version: number
}

export interface CommittedChange extends Change {
  readonly isDeletion: boolean
}

export interface SeenChange extends Change {
  /** Whether this record came from a snapshot. A snapshot record stands in for all earlier changes to its row. */
  readonly isSnapshot: boolean
}

export interface Verdict {
  readonly lost: readonly string[]
  readonly outOfOrder: readonly string[]
  /** Changes that the database has not committed. */
  readonly invented: readonly string[]
  /** The number of duplicate changes, excluding rows from a repeated snapshot. */
  readonly repeated: number
}

/** Returns the last version of each row, by ID. */
function lastVersions(changes: readonly Change[]): Map<number, number> {
  const last = new Map<number, number>()
  for (const { id, version } of changes) last.set(id, Math.max(version, last.get(id) ?? 0))
  return last
}

/**
 * Compares the changes that the database committed (in commit order) with the changes that were read (in read order).
 * After a restart, a connector may repeat a change, but must then repeat all later changes too.
 */
export function judge(committed: readonly CommittedChange[], seen: readonly SeenChange[]): Verdict {
  const last = lastVersions(committed)
  const start = startOfStream(committed, seen)
  const atStart = new Map(committed.slice(0, start).map((change) => [change.id, change]))
  const deleted = new Set(committed.slice(start).flatMap(({ id, isDeletion }) => (isDeletion ? [id] : [])))
  const byRow = Map.groupBy(seen, ({ id }) => id)
  const rows = [...new Set([...last.keys(), ...byRow.keys()])]
  const verdicts = rows.map((id) => {
    const row = { id, last: last.get(id) ?? 0, atStart: atStart.get(id) ?? null, isDeletedLater: deleted.has(id) }
    return judgeRow(row, byRow.get(id) ?? [])
  })
  return {
    lost: verdicts.flatMap(({ lost }) => lost),
    outOfOrder: verdicts.flatMap(({ outOfOrder }) => outOfOrder),
    invented: verdicts.flatMap(({ invented }) => invented),
    repeated: verdicts.reduce((sum, { repeated }) => sum + repeated, 0),
  }
}

/** Returns how many changes were committed before streaming began. Only the snapshot covers those changes. */
function startOfStream(committed: readonly CommittedChange[], seen: readonly SeenChange[]): number {
  if (!seen.some(({ isSnapshot }) => isSnapshot)) return 0
  const nameOf = ({ id, version }: Change): string => `${id}:${version}`
  const streamed = new Set(seen.filter(({ isSnapshot }) => !isSnapshot).map(nameOf))
  const first = committed.findIndex((change) => streamed.has(nameOf(change)))
  return first < 0 ? committed.length : first
}

interface CommittedRow {
  readonly id: number
  readonly last: number
  /** The row's last change before streaming began, or null if there was none. */
  readonly atStart: CommittedChange | null
  readonly isDeletedLater: boolean
}

function judgeRow({ id, last, atStart, isDeletedLater }: CommittedRow, seen: readonly SeenChange[]): Verdict {
  const name = (version: number): string => `row ${id}, version ${version}`
  const versions = new Set(seen.map(({ version }) => version))
  const streamed = seen.filter(({ isSnapshot }) => !isSnapshot)
  const outOfOrder = seen.filter(({ version, isSnapshot }, at) => {
    const before = seen[at - 1]?.version ?? 0
    if (isSnapshot) return version < before
    return numbers(before + 1, version - 1).some((skipped) => versions.has(skipped))
  })
  const missing = numbers((atStart?.version ?? 0) + 1, last).filter((version) => !versions.has(version))
  return {
    // The snapshot is allowed to lack a row that is deleted later, because an interrupted snapshot may have restarted
    // after the deletion.
    lost: [...(isDeletedLater || isRight(atStart, seen) ? [] : [atStart?.version ?? 0]), ...missing].map(name),
    outOfOrder: outOfOrder.map(({ version }) => name(version)),
    invented: [...versions].filter((version) => version > last).map(name),
    repeated: streamed.length - new Set(streamed.map(({ version }) => version)).size,
  }
}

/**
 * Whether the snapshot is correct for one row. It must contain the version that the row had when streaming began, or a
 * newer version. If the row had been deleted by then, the snapshot must not contain a version from before the deletion.
 */
function isRight(atStart: CommittedChange | null, seen: readonly SeenChange[]): boolean {
  if (atStart === null) return true
  const rows = seen.filter(({ isSnapshot }) => isSnapshot)
  return atStart.isDeletion
    ? rows.every(({ version }) => version > atStart.version)
    : rows.some(({ version }) => version >= atStart.version)
}

function numbers(from: number, to: number): readonly number[] {
  return range(Math.max(0, to - from + 1), from)
}

/** A change event, or a row of a table that lists changes. */
interface Value extends Partial<Change> {
  readonly op: string
  readonly before?: Change | null
  readonly after?: Change | null
}

/** The change that a record or a line of a file describes. */
export function parseChange(json: string): SeenChange {
  const value = JSON.parse(json) as Value & { readonly payload?: Value }
  const { op, before, after, id, version } = value.payload ?? value
  if (id !== undefined && version !== undefined) return { id, version, isSnapshot: false }
  // A deletion counts as a new version of the row.
  if (after) return { id: after.id, version: after.version, isSnapshot: op === 'r' }
  if (before) return { id: before.id, version: before.version + 1, isSnapshot: false }
  throw new Error(`a record without a row: ${json.slice(0, 200)}`)
}
