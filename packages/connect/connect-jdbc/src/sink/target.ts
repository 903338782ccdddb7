import { isNewKeyHalf, lossReporter, type SinkRecord, type TaskContext } from '@millrace/connect'
import { type Column, RefusedError, type SqlValue, type TableName } from '../database/database.ts'
import { plainName } from '../database/table-name.ts'
import { isFromMillrace } from './change-event.ts'
import { type Change, NO_ROW } from './change-writer.ts'
import { type RangeCheck, createRangeCheck, type Overflow } from './range-check.ts'
import type { ParsedRecord } from './key-changes.ts'
import type { Layout, LayoutField } from './layout.ts'
import type { SinkSettings } from './sink-config.ts'
import type { KeyBinding } from './source-keys.ts'
import { type ToSql, toSql } from './sql-values.ts'
import { rowKey, type Row } from './table-batch.ts'
import { findColumn, type TableChange } from './tables.ts'

/** A record field, paired with its table column. */
interface BoundField {
  readonly field: LayoutField
  readonly column: Column
  readonly convert: ToSql
  readonly fit: RangeCheck | null
  readonly isKey: boolean
}

/** Maps record fields to table columns. Generated columns are omitted unless they are part of the key. */
interface Binding {
  readonly fields: readonly BoundField[]
  readonly columns: readonly Column[]
  readonly keyLength: number
  readonly hasPlainIndex: boolean
}

/** Thrown when a table must be created or altered before it can store a record. */
export class NeedsChange extends Error {
  readonly change: TableChange

  constructor(message: string, change: TableChange) {
    super(message)
    this.change = change
  }
}

export interface TargetDeps {
  readonly settings: SinkSettings
  readonly context: Pick<TaskContext<unknown>, 'properties' | 'warn'>
  /** The columns whose values the database has rounded, because they could not be widened. */
  readonly rounded: Set<string>
  readonly keys: ReadonlyMap<Layout, KeyBinding>
  /** Whether a table change was already attempted for this batch. */
  readonly wasTried: (change: TableChange) => boolean
}

/** A table as seen by one transaction. Converts records to row changes. */
export class Target {
  private readonly table: TableName
  /** The table's columns, or null if it does not exist. */
  private readonly columns: readonly Column[] | null
  private readonly deps: TargetDeps
  private readonly bindings = new Map<Layout, Binding>()

  constructor(table: TableName, columns: readonly Column[] | null, deps: TargetDeps) {
    this.table = table
    this.columns = columns
    this.deps = deps
  }

  /**
   * Converts a record to a row change. Returns null for a delete from a table that does not exist yet. `layout` is null
   * for a truncation.
   */
  toChange(step: ParsedRecord, layout: Layout | null): Change | null {
    const { table } = this
    const { record, event, left, mayBeDuplicate = false } = step
    if (this.columns === null) {
      if (layout === null || layout.isDeletion) return null
      throw new NeedsChange(`The table ${plainName(table)} does not exist.`, { kind: 'create', table, layout })
    }
    if (layout === null) return { record, table, operation: 'truncate', row: NO_ROW, oldKeys: [], hasMoved: false }
    const { fields, columns, keyLength, hasPlainIndex } =
      this.bindings.get(layout) ?? this.bind(this.columns, layout, record)
    const values = fields.map((bound) => this.convertValue(bound, bound.field.of(record, event.row)))
    const row = { columns, values, keyLength, hasPlainIndex }
    if (layout.isDeletion) return { record, table, operation: 'delete', row, oldKeys: NONE, hasMoved: false }
    if (this.deps.settings.findsOldRows && event.before !== null) {
      const before = fields.map((bound) => this.convertValue(bound, bound.field.of(record, event.before)) ?? null)
      const operation = event.row === null ? 'delete' : 'write'
      const whole = { ...row, values: values.map((value, at) => (value === undefined ? before[at] : value)) }
      return { record, table, operation, row: whole, before, oldKeys: NONE, hasMoved: false }
    }
    const oldKeys = this.deps.settings.deletes ? this.formerKeys(step, fields, row) : NONE
    const hasMoved = oldKeys.length > 0 || isNewKeyHalf(record)
    const replacesRows = hasPlainIndex && event.source !== null && !event.isFromLog
    return { record, left, table, operation: 'write', row, oldKeys, hasMoved, mayBeDuplicate, replacesRows }
  }

  private bind(columns: readonly Column[], layout: Layout, record: SinkRecord): Binding {
    const { table, deps } = this
    const { settings } = deps
    const key = deps.keys.get(layout)
    const columnOf = (field: LayoutField): Column | null => key?.renamed.get(field) ?? findColumn(columns, field.name)
    const missing = layout.fields.filter((field) => columnOf(field) === null)
    if (missing.length > 0) {
      const lack = `The table ${plainName(table)} has no column ${missing.map(({ name }) => name).join(', ')}.`
      const fields = layout.isChangeEvent && isFromMillrace(record) ? missing.map(withoutOptionalDefault) : missing
      if (settings.evolves) throw new NeedsChange(lack, { kind: 'add', table, fields, isCopy: layout.isChangeEvent })
      throw new RefusedError(
        `${lack} Add it, set auto.evolve=true, or choose the fields to store with fields.whitelist.`,
      )
    }
    const all = key?.marker ? [...layout.fields, key.marker] : layout.fields
    const keyLength = layout.isDeletion ? all.length : layout.keyLength
    const fields = all.flatMap((field, at): BoundField | [] => {
      const column = columnOf(field) as Column
      const isKey = at < keyLength
      if (!isKey && column.isComputed === true) return []
      return {
        field,
        column,
        isKey,
        convert: toSql(field.schema, column, {
          zone: settings.zone,
          timeUnit: settings.timeUnit,
          isChangeEvent: layout.isChangeEvent,
          report: lossReporter(deps.context.properties, `${plainName(table)}.${column.name}`),
        }),
        fit: createRangeCheck(field.schema, column),
      }
    })
    for (const [{ name }, own] of Map.groupBy(fields, ({ column }) => column))
      if (own.length > 1)
        throw new RefusedError(
          `The fields ${own.map(({ field }) => field.name).join(' and ')} would share the column ${name} of ${plainName(table)}. Rename one with the transformation ReplaceField.`,
        )
    const binding = {
      fields,
      columns: fields.map(({ column }) => column),
      keyLength,
      hasPlainIndex: key?.isUnique === false,
    }
    this.bindings.set(layout, binding)
    return binding
  }

  private convertValue(bound: BoundField, given: unknown): SqlValue | undefined {
    let value: SqlValue | undefined
    try {
      value = bound.convert(given)
    } catch (error) {
      throw new RefusedError(`field ${bound.field.name}: ${(error as Error).message}`, { cause: error })
    }
    const mismatch = value === null || value === undefined ? null : (bound.fit?.(value) ?? null)
    if (mismatch !== null) this.widenOrRound(bound, mismatch)
    return value
  }

  /**
   * Handles a value that does not fit its column. Throws if the column must be widened or the record must be rejected.
   * If this method returns, the value is written as it is, and the database rounds or rejects it.
   */
  private widenOrRound({ field, column, isKey }: BoundField, { wider, isSilent, isRounding = false }: Overflow): void {
    const { table } = this
    const { settings, rounded, wasTried, context } = this.deps
    // Round a key only if the sink does nothing but insert. In an update or delete, a rounded key could match the wrong
    // row, or no row. An insert is safe, because the database rejects duplicate keys.
    const canRound = isRounding && (!isKey || (settings.mode === 'insert' && !settings.deletes))
    const rounds = canRound && settings.rounds
    const name = `${plainName(table)}.${column.name}`
    if (rounds && rounded.has(name)) return
    const problem = `The column ${column.name} of ${plainName(table)} is too narrow for the value of the field ${field.name}.`
    const change = wider === null || field.schema === null ? null : ({ kind: 'widen', table, column, wider } as const)
    if (change !== null && settings.evolves && !(rounds && wasTried(change))) throw new NeedsChange(problem, change)
    if (rounds) {
      rounded.add(name)
      context.warn(`the database rounds values of ${name}. Widen the column to keep all digits`)
    } else if (isSilent)
      throw new RefusedError(
        `${problem} Widen the column${change === null ? '' : ', or set auto.evolve=true'}${canRound ? ', or let the database round with rounding.enabled=true' : ''}.`,
      )
  }

  /** Returns the row's previous key, if the key has changed and the records contain all columns of the previous key. */
  private formerKeys({ event, left }: ParsedRecord, fields: readonly BoundField[], row: Row): readonly Row[] {
    const { before } = event
    if (left === undefined && before === null) return NONE
    const givenOf = ({ of, name }: LayoutField): unknown => (left ? of(left, null) : before?.[name])
    const values = fields.slice(0, row.keyLength).map((bound) => this.convertValue(bound, givenOf(bound.field)) ?? null)
    const former = { ...row, values }
    return values.includes(null) || rowKey(former) === rowKey(row) ? NONE : [former]
  }
}

const NONE: readonly Row[] = []

/** The source may have set the default after it added the column, so that the existing rows have null. */
function withoutOptionalDefault(field: LayoutField): LayoutField {
  if (field.schema?.optional !== true) return field
  const { default: _, ...schema } = field.schema
  return { ...field, schema }
}
