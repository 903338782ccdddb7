import { getOrInsert } from '@millrace/base'
import {
  type Action,
  updatableColumns,
  type Column,
  type SqlValue,
  type TableName,
  type Write,
} from '../database/database.ts'
import type { SinkSettings } from './sink-config.ts'

/** A row for a table. Undefined values leave their columns as they are. */
export interface Row {
  /** Those of the primary key come first. */
  readonly columns: readonly Column[]
  readonly keyLength: number
  readonly values: readonly (SqlValue | undefined)[]
}

/** What happens to the row with one key. */
interface KeyChange {
  /** It is deleted before anything else, because the records say so. */
  deleted: Row | null
  rows: Row[]
}

/**
 * Changes of a table that are written together. A change is left out if a later one overwrites all of it, a statement
 * names each row once, and deletes come first. A table that is sensitive to this gets a batch for each run of changes
 * of the same kind.
 */
export class TableBatch {
  private readonly table: TableName
  private readonly mode: SinkSettings['mode']
  private readonly changes = new Map<string, KeyChange>()
  private readonly keyless: Row[] = []
  private readonly isOrdered: boolean
  private last: { readonly operation: 'write' | 'delete'; readonly row: Row } | null = null

  constructor(table: TableName, { mode, isOrdered }: Pick<SinkSettings, 'mode'> & { readonly isOrdered: boolean }) {
    this.isOrdered = isOrdered
    this.table = table
    this.mode = mode
  }

  /** Whether the batch can take this change after the others. */
  continues(operation: 'write' | 'delete', row: Row): boolean {
    const { last } = this
    if (last === null) return true
    if (last.operation !== operation) return false
    if (operation === 'delete') return true
    const isAlike = (value: SqlValue | undefined, at: number): boolean =>
      (value === undefined) === (last.row.values[at] === undefined)
    return last.row.columns === row.columns && row.values.every(isAlike) && !this.changes.has(rowKey(row))
  }

  write(row: Row): void {
    if (this.isOrdered) this.last = { operation: 'write', row }
    if (row.keyLength === 0) return void this.keyless.push(row)
    const change = this.getKeyChange(row)
    const last = change.rows.at(-1)
    // In the mode `insert` a second row with the same key is an error, which the database reports.
    if (last !== undefined && this.mode !== 'insert' && overwrites(row, last)) change.rows.pop()
    change.rows.push(row)
  }

  delete(row: Row): void {
    if (this.isOrdered) this.last = { operation: 'delete', row }
    const { columns, values, keyLength } = row
    const change = this.getKeyChange(row)
    change.deleted = { columns: columns.slice(0, keyLength), values: values.slice(0, keyLength), keyLength }
    change.rows = []
  }

  statements(): readonly Write[] {
    let changes = this.isOrdered ? [...this.changes.values()] : this.byKey()
    const writes = [
      this.toWrites(
        'delete',
        changes.flatMap(({ deleted }) => deleted ?? []),
      ),
    ]
    for (let at = 0; changes.length > 0; at++) {
      writes.push(this.rowWrites(changes.flatMap(({ rows }) => rows[at] ?? [])))
      changes = changes.filter(({ rows }) => rows.length > at + 1)
    }
    return [...writes.flat(), ...this.rowWrites(this.keyless)]
  }

  private rowWrites(rows: readonly Row[]): readonly Write[] {
    const { mode } = this
    const whole = rows.filter((row) => !isPartial(row))
    const partial = rows.filter(isPartial).map(withoutUndefined)
    // An upsert would fail if a column that it omits is NOT NULL, even where the row exists.
    const actions: readonly Action[] = mode === 'upsert' ? ['update', 'add'] : [mode]
    return [...this.toWrites(mode, whole), ...actions.flatMap((action) => this.toWrites(action, partial))]
  }

  /** Returns one statement for all rows with the same columns. */
  private toWrites(action: Action, rows: readonly Row[]): readonly Write[] {
    if (rows.length === 0) return []
    return byColumns(rows).flatMap(([{ columns, keyLength }, group]) => {
      const all = columns.map((column) => ({ column }))
      if (action === 'update' && updatableColumns(all, keyLength).length === 0) return []
      const values = group.map((row) => row.values as readonly SqlValue[])
      return { action, table: this.table, columns, keyLength, rows: values }
    })
  }

  /** Transactions of several tasks then lock rows in the same order. */
  private byKey(): readonly KeyChange[] {
    return Array.from(this.changes, ([key, change]) => ({ key: foldKey(key), change }))
      .toSorted((one, other) => (one.key < other.key ? -1 : one.key > other.key ? 1 : 0))
      .map(({ change }) => change)
  }

  private getKeyChange(row: Row): KeyChange {
    const key = rowKey(row)
    const change = this.changes.get(key) ?? { deleted: null, rows: [] }
    // The last change comes last, even among keys that only the database treats as equal.
    this.changes.delete(key)
    this.changes.set(key, change)
    return change
  }
}

export function rowKey({ values, keyLength }: Row): string {
  return keyLength === 1 ? keyText(values[0]) : values.slice(0, keyLength).map(keyText).join('\0')
}

/** Distinguishes key values. Bytes get a character each: as UTF-8, many that differ would be the same string. */
function keyText(value: SqlValue | undefined): string {
  if (!(value instanceof Uint8Array)) return String(value)
  return Buffer.from(value.buffer, value.byteOffset, value.length).toString('latin1')
}

/** Whether nothing of the earlier row remains, so that it makes no difference whether the database would reject it. */
export function overwrites(later: Row, earlier: Row): boolean {
  if (earlier.columns === later.columns && !isPartial(later)) return true
  const { columns } = withoutUndefined(later)
  return withoutUndefined(earlier).columns.every((column) => columns.includes(column))
}

/** The later row, with what only the earlier one has. */
export function mergeRows(earlier: Row, later: Row): Row {
  if (earlier.columns === later.columns && !isPartial(later)) return later
  if (earlier.columns === later.columns)
    return { ...later, values: later.values.map((value, at) => (value === undefined ? earlier.values[at] : value)) }
  const values = new Map(earlier.columns.map((column, at) => [column.name, { column, value: earlier.values[at] }]))
  for (const [at, column] of later.columns.entries())
    if (later.values[at] !== undefined || !values.has(column.name))
      values.set(column.name, { column, value: later.values[at] })
  const all = [...values.values()]
  return { ...later, columns: all.map(({ column }) => column), values: all.map(({ value }) => value) }
}

export function isPartial({ values }: Row): boolean {
  return values.includes(undefined)
}

function withoutUndefined({ columns, values, keyLength }: Row): Row {
  return {
    keyLength,
    columns: columns.filter((_, at) => values[at] !== undefined),
    values: values.filter((value) => value !== undefined),
  }
}

function byColumns(rows: readonly Row[]): readonly (readonly [Row, readonly Row[]])[] {
  const names = new Map<readonly Column[], string>()
  const groups = Map.groupBy(rows, ({ columns }) => {
    return getOrInsert(names, columns, () => columns.map(({ name }) => name).join('\0'))
  })
  return Array.from(groups.values(), (group) => [group[0] as Row, group])
}

/** Many databases treat `A`, `a` and `ä ` as the same key. Sorted next to each other, in the order of the records, the last one wins there as well. */
function foldKey(key: string): string {
  const small = key.toLowerCase().trimEnd()
  // oxlint-disable-next-line no-control-regex
  return /^[\0-\x7f]*$/.test(small) ? small : small.normalize('NFKD').replaceAll(/\p{M}/gu, '')
}
