import { isDeepStrictEqual } from 'node:util'
import type { Charsets } from '../binlog/charsets.ts'
import { readRows, type RowsEvent } from '../binlog/rows.ts'
import type { TableMap } from '../binlog/table-map.ts'
import type { ForeignKey, ForeignKeys } from '../server/foreign-keys.ts'
import type { Path } from '../statements/alter-table.ts'
import { rowReader } from '../tables/captured-table.ts'
import type { TableShape } from '../tables/shape.ts'

export interface CascadeDeps {
  readonly foreignKeys: ForeignKeys
  readonly charsets: Charsets
  /** Called with each table whose rows a foreign key may have changed. */
  readonly onCascade: (path: Path) => void
}

/**
 * Returns a function that detects the row events of a parent table that make foreign keys change other rows. These are
 * deletes, and updates of the referenced columns.
 */
export function watchParent(
  map: TableMap,
  shape: TableShape | null,
  { foreignKeys, charsets, onCascade }: CascadeDeps,
): (event: RowsEvent) => void {
  const path: Path = [map.database, map.name]
  const reader = rowReader({ columns: [], key: [] }, map, charsets)
  const names = shape?.columns.map(({ name }) => name.toLowerCase()) ?? []
  const followers = foreignKeys.to(path).filter(({ followsUpdates }) => followsUpdates)
  const isTriggered = ({ referenced }: ForeignKey, event: RowsEvent): boolean => {
    const indexes = referenced.map((name) => names.indexOf(name))
    return Array.from(readRows(event, reader)).some(({ before, after }) =>
      indexes.some((at) => at < 0 || (after?.[at] !== undefined && !isDeepStrictEqual(before?.[at], after[at]))),
    )
  }
  return (event) => {
    if (event.operation === 'c') return
    const changes = event.operation === 'd' ? [null] : followers.filter((key) => isTriggered(key, event))
    for (const key of changes) for (const child of foreignKeys.affected(path, key?.referenced ?? null)) onCascade(child)
  }
}
