import { isDeepStrictEqual } from 'node:util'
import type { TableStates } from '@millrace/cdc'
import type { Charsets } from '../binlog/charsets.ts'
import { readRows, type RowsEvent } from '../binlog/rows.ts'
import type { TableMap } from '../binlog/table-map.ts'
import type { ForeignKeys } from '../server/foreign-keys.ts'
import type { Path } from '../statements/alter-table.ts'
import { rowReader } from '../tables/captured-table.ts'
import type { TableShape } from '../tables/shape.ts'

export interface CascadeDeps {
  readonly foreignKeys: ForeignKeys
  readonly charsets: Charsets
  readonly states: TableStates
}

/**
 * Returns a function that marks the tables that foreign keys may change after a row event of their parent: a delete, or
 * an update of the referenced columns.
 */
export function watchParent(
  map: TableMap,
  shape: TableShape | null,
  { foreignKeys, charsets, states }: CascadeDeps,
): (event: RowsEvent) => void {
  const path: Path = [map.database, map.name]
  const reader = rowReader({ columns: [], key: [] }, map, charsets)
  const names = shape?.columns.map(({ name }) => name.toLowerCase()) ?? []
  const deleted = foreignKeys.affected(path, null)
  const referenced = foreignKeys.to(path).flatMap((key) => (key.followsUpdates ? key.referenced : []))
  const columns = Array.from(new Set(referenced), (name) => ({
    at: names.indexOf(name),
    children: foreignKeys.affected(path, [name]),
  })).filter(({ children }) => children.length > 0)
  const updated = (event: RowsEvent): readonly Path[] => {
    const rows = columns.length === 0 ? [] : Array.from(readRows(event, reader))
    const isChanged = (at: number): boolean =>
      at < 0 ||
      rows.some(({ before, after }) => after?.[at] !== undefined && !isDeepStrictEqual(before?.[at], after[at]))
    return columns.flatMap(({ at, children }) => (isChanged(at) ? children : []))
  }
  return (event) => {
    if (event.operation !== 'c')
      for (const child of event.operation === 'd' ? deleted : updated(event)) states.mark(child.join('.'), 'cascaded')
  }
}
