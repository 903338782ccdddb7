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
  /** The row's columns, primary key columns first. */
  readonly columns: readonly Column[]
  readonly keyLength: number
  readonly values: readonly (SqlValue | undefined)[]
  /** Whether the index of the key is not unique, so that the database cannot upsert by it. */
  readonly hasPlainIndex?: boolean
}

/** The pending changes for one key. */
interface KeyChange {
  /** The delete to apply before this key's writes, if the records contain one. */
  deleted: Row | null
  rows: Row[]
}

/**
 * A group of changes to one table that are written together. The changes are reordered: overwritten changes are
 * dropped, each row appears at most once per statement, and deletes run first.
 *
 * If reordering is unsafe for a table, a batch holds only consecutive changes of the same kind.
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

  /** Whether this change can be appended to the batch. */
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
    // In `insert` mode, keep both rows, so that the database reports the duplicate key.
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
    const isWhole = (row: Row): boolean => row.hasPlainIndex !== true && !isPartial(row)
    const whole = rows.filter(isWhole)
    const partial = rows.filter((row) => !isWhole(row)).map(withoutUndefined)
    // Write partial rows as an update plus a conditional insert. An upsert that omits a NOT NULL column fails even if
    // the row exists.
    const actions: readonly Action[] = mode === 'upsert' ? ['update', 'add'] : [mode]
    return [...this.toWrites(mode, whole), ...actions.flatMap((action) => this.toWrites(action, partial))]
  }

  /** Groups the rows by their columns, and returns one statement per group. */
  private toWrites(action: Action, rows: readonly Row[]): readonly Write[] {
    if (rows.length === 0) return []
    return byColumns(rows).flatMap(([{ columns, keyLength }, group]) => {
      const all = columns.map((column) => ({ column }))
      if (action === 'update' && updatableColumns(all, keyLength).length === 0) return []
      const values = group.map((row) => row.values as readonly SqlValue[])
      return { action, table: this.table, columns, keyLength, rows: values }
    })
  }

  /** Sorts the changes by key, so that concurrent tasks lock rows in the same order. */
  private byKey(): readonly KeyChange[] {
    return Array.from(this.changes, ([key, change]) => ({ key: foldKey(key), change }))
      .toSorted((one, other) => (one.key < other.key ? -1 : one.key > other.key ? 1 : 0))
      .map(({ change }) => change)
  }

  private getKeyChange(row: Row): KeyChange {
    const key = rowKey(row)
    const change = this.changes.get(key) ?? { deleted: null, rows: [] }
    // Move the entry to the end, so that the map stays in order of last change. If the database treats two different
    // keys as equal, the latest change then wins.
    this.changes.delete(key)
    this.changes.set(key, change)
    return change
  }
}

export function rowKey({ values, keyLength }: Row): string {
  return keyLength === 1 ? keyText(values[0]) : values.slice(0, keyLength).map(keyText).join('\0')
}

/**
 * Converts a key value to a unique string. Each byte becomes one character, because UTF-8 decoding would map different
 * bytes to the same string.
 */
function keyText(value: SqlValue | undefined): string {
  if (!(value instanceof Uint8Array)) return String(value)
  return Buffer.from(value.buffer, value.byteOffset, value.length).toString('latin1')
}

/**
 * Whether the later row overwrites every value of the earlier row. If so, the earlier row can be dropped, even if the
 * database would have rejected it.
 */
export function overwrites(later: Row, earlier: Row): boolean {
  if (earlier.columns === later.columns && !isPartial(later)) return true
  const { columns } = withoutUndefined(later)
  return withoutUndefined(earlier).columns.every((column) => columns.includes(column))
}

/** Returns the later row, with its missing values filled in from the earlier row. */
export function mergeRows(earlier: Row, later: Row): Row {
  if (earlier.columns === later.columns && !isPartial(later)) return later
  const values = new Map(earlier.columns.map((column, at) => [column.name, { column, value: earlier.values[at] }]))
  for (const [at, column] of later.columns.entries())
    if (later.values[at] !== undefined || !values.has(column.name))
      values.set(column.name, { column, value: later.values[at] })
  const all = [...values.values()]
  return { ...later, columns: all.map(({ column }) => column), values: all.map(({ value }) => value) }
}

export function hasSameKeyColumns({ columns, keyLength }: Row, other: Row): boolean {
  if (keyLength !== other.keyLength) return false
  return columns === other.columns || columns.every((column, at) => at >= keyLength || column === other.columns[at])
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

/**
 * Normalizes a key for sorting, by ignoring case, accents and trailing spaces. Many databases treat `A`, `a` and `ä `
 * as the same key. Such keys must sort as equal, so that they stay in record order and the last write wins.
 */
function foldKey(key: string): string {
  const small = key.toLowerCase().trimEnd()
  // oxlint-disable-next-line no-control-regex
  return /^[\0-\x7f]*$/.test(small) ? small : small.normalize('NFKD').replaceAll(/\p{M}/gu, '')
}
