// Lets a copy follow the key of its source table.
//
// For a new key, the source deletes all former keys and writes all rows again, in either order. Until then the copy has
// rows under both keys, and a redelivered record can bring back either at any time. Neither key can be unique, so each
// gets an ordinary index. Each row names the key that last wrote it, and only that key deletes it.
//
// A renamed key column is renamed in the copy, which keeps its primary key. Its former name counts as a former key.
import { crc32 } from 'node:zlib'
import { type Logger, type SinkRecord, STRING } from '@millrace/connect'
import {
  type Column,
  type Constraints,
  type Database,
  hasColumns,
  type Index,
  SetupError,
  type TableName,
  tableSql,
} from '../database/database.ts'
import { plainName } from '../database/table-name.ts'
import { isFromMillrace } from './change-event.ts'
import type { Layout, LayoutField } from './layout.ts'
import { findColumn, newColumn } from './tables.ts'

/** How the key of a layout finds its row. */
export interface KeyBinding {
  /** The columns of the key fields that have another name in the table. */
  readonly renamed: ReadonlyMap<LayoutField, Column>
  readonly isUnique: boolean
  /** The field that a write sets to the name of its key, and that a delete must match. */
  readonly marker: LayoutField | null
}

export interface KeyedStep {
  readonly record: SinkRecord
  readonly layout: Layout | null
}

export interface SourceKeysDeps {
  readonly database: Database
  readonly log: Logger
  readonly columnName: (field: LayoutField) => string
  /** Resolves with the reason why the records of a topic do not reach the table in one order, or with null. */
  readonly orderProblem: (record: SinkRecord) => Promise<string | null>
  /** Returns the error that makes the caller run a schema change outside of its transaction. */
  readonly change: (name: string, run: () => Promise<void>) => Error
}

export interface CopyDefinition extends Pick<Constraints, 'references'> {
  readonly table: TableName
  readonly columns: readonly Column[]
  readonly indexes: readonly Index[]
}

/** The indexes that the sink has created for keys. Their names sort by age. */
const INDEX_PREFIX = 'millrace_key_'
const MARKER = '__millrace_key'
const SAME_NAMES: KeyBinding['renamed'] = new Map()

/** Matches the keys of one transaction's records with the indexes of their table. */
export class SourceKeys {
  private readonly copy: CopyDefinition
  private readonly deps: SourceKeysDeps
  private readonly primary: Index | undefined
  /** The indexes that the sink has created, newest first. */
  private readonly own: readonly Index[]
  /** The indexes by which records have found their rows, newest first. */
  private readonly keys: readonly Index[]

  constructor(copy: CopyDefinition, deps: SourceKeysDeps) {
    this.copy = copy
    this.deps = deps
    this.primary = copy.indexes.find(({ kind }) => kind === 'primary')
    this.own = copy.indexes
      .filter(({ name }) => name.startsWith(INDEX_PREFIX))
      .toSorted((one, other) => other.name.localeCompare(one.name))
    this.keys = this.primary ? [this.primary] : this.own
  }

  /** Returns the bindings of the layouts that need one. Throws if the table must be changed first, or cannot be. */
  async bind(steps: readonly KeyedStep[]): Promise<ReadonlyMap<Layout, KeyBinding>> {
    const bindings = new Map<Layout, KeyBinding>()
    for (const [layout, [first]] of Map.groupBy(steps, (step) => step.layout)) {
      if (layout === null || first === undefined || !isFromMillrace(first.record)) continue
      const binding = this.indexed(layout) ?? (await this.follow(layout, first.record, steps))
      if (binding !== null) bindings.set(layout, binding)
      // The table gets the missing key columns first, and the keys of later records are matched with those.
      else if (!layout.isDeletion) break
    }
    return bindings
  }

  private indexed(layout: Layout): KeyBinding | null {
    const key = keyFields(layout).map((field) => this.columnOf(field))
    const isKey = (index: Index): boolean => hasColumns(index, key)
    const index =
      this.copy.indexes.find((candidate) => candidate.kind !== 'plain' && isKey(candidate)) ??
      (layout.isDeletion ? this.own : this.keys).find(isKey)
    return index === undefined ? null : this.binding(layout, index, SAME_NAMES)
  }

  private binding(layout: Layout, { kind }: Index, renamed: KeyBinding['renamed']): KeyBinding {
    const name = keyName(keyFields(layout).map((field) => field.name))
    const marker = { name: MARKER, schema: STRING, of: () => name }
    const isUnique = kind !== 'plain'
    const deletesAnyRow = layout.isDeletion && isUnique && renamed.size === 0
    return { renamed, isUnique, marker: deletesAnyRow || this.columnOf(marker) === null ? null : marker }
  }

  private async follow(layout: Layout, record: SinkRecord, steps: readonly KeyedStep[]): Promise<KeyBinding | null> {
    const index = this.keys.find((candidate) => this.renamedColumns(layout, candidate).size > 0)
    if (layout.isDeletion && index === undefined) return null
    const problem = await this.deps.orderProblem(record)
    if (problem !== null) throw this.refusal(layout, problem)
    if (index === undefined) return this.replaceKey(layout)
    const renamed = this.renamedColumns(layout, index)
    const last = steps.findLast((step) => step.layout?.isDeletion === false && this.mayUse(step.layout, renamed))
    if (last?.layout === layout) throw this.rename(index, renamed)
    return this.binding(layout, index, renamed)
  }

  /** Whether the key of a layout has one of these columns, under any name. The last such layout names them. */
  private mayUse(layout: Layout, renamed: KeyBinding['renamed']): boolean {
    const own = this.keys.flatMap((index) => [...this.renamedColumns(layout, index).values()])
    const columns = [...own, ...keyFields(layout).map((field) => this.columnOf(field))]
    return renamed.values().some((column) => columns.includes(column))
  }

  /**
   * Pairs the key fields that have no column with the columns of an index that have no field. A column that has
   * replaced another of the same type looks the same, but its source then writes all rows again.
   */
  private renamedColumns(layout: Layout, index: Index): KeyBinding['renamed'] {
    const key = keyFields(layout)
    const known = layout.fields.map((field) => this.columnOf(field)?.name)
    const added = key.filter((_, at) => known[at] === undefined)
    const gone = index.columns.filter((name) => !known.includes(name))
    const pairs = added.map((field, at) => [field, findColumn(this.copy.columns, gone[at] ?? '') as Column] as const)
    const isRenamed =
      index.columns.length === key.length &&
      gone.length === added.length &&
      known.slice(0, key.length).every((name) => name === undefined || index.columns.includes(name)) &&
      pairs.every(([field, column]) => this.canHold(column, field))
    return isRenamed ? new Map(pairs) : SAME_NAMES
  }

  private canHold(column: Column, { name, schema }: LayoutField): boolean {
    if (schema === null || column.kind === 'text') return true
    const { kind } = newColumn(name, this.deps.database.typeFor(schema, true))
    return kind === column.kind || SIMILAR_KINDS.has(`${kind} ${column.kind}`)
  }

  private rename(index: Index, renamed: KeyBinding['renamed']): Error {
    const { database, log, columnName, change } = this.deps
    const { table } = this.copy
    const names = Array.from(renamed, ([field, column]) => [column.name, columnName(field)] as const)
    return change(`rename ${names.join()}`, async () => {
      await this.markRows(index)
      for (const [from, to] of names) await database.renameColumn(table, from, to)
      log.info({ table: plainName(table), names }, 'key columns renamed')
    })
  }

  /** Resolves with null if the table still lacks a column of the key. */
  private async replaceKey(layout: Layout): Promise<null> {
    const { database, log, change } = this.deps
    const { table, columns, references } = this.copy
    const key = keyFields(layout).flatMap((field) => this.columnOf(field) ?? [])
    if (key.length < layout.keyLength) return null
    const child = references.find(({ parent }) => parent.toLowerCase() === table.name.toLowerCase())?.child
    if (child !== undefined) throw this.refusal(layout, `a foreign key of ${child} refers to it`)
    if (this.keys.length === 0 && (await this.hasAmbiguousRows(key)))
      throw this.refusal(layout, 'its rows have null or repeated values in those columns')
    const { primary = null } = this
    const former = columns.filter(({ name }) => primary?.columns.includes(name))
    const indexes = [...(primary === null ? [] : [former]), key].map((own, at) => ({
      name: `${INDEX_PREFIX}${Date.now()}_${at}_${crc32(plainName(table))}`,
      columns: own,
    }))
    throw change(`key ${key.map(({ name }) => name).join()}`, async () => {
      if (this.keys[0] !== undefined) await this.markRows(this.keys[0])
      await database.replaceKey(table, { primary, indexes })
      log.info({ table: plainName(table), key: key.map(({ name }) => name) }, 'key replaced by an index')
    })
  }

  /** Notes the current key in the rows that have no marker yet. */
  private async markRows(index: Index): Promise<void> {
    const { database } = this.deps
    const [table, column] = [tableSql(database, this.copy.table), database.quote(MARKER)]
    if (findColumn(this.copy.columns, MARKER) === null)
      await database.execute(`ALTER TABLE ${table} ADD COLUMN ${column} ${database.typeFor(STRING, true)}`)
    await database.execute(`UPDATE ${table} SET ${column} = '${keyName(index.columns)}' WHERE ${column} IS NULL`)
  }

  /** Rows that were written without a key get no delete events, so the new key must already identify them. */
  private async hasAmbiguousRows(key: readonly Column[]): Promise<boolean> {
    const { database } = this.deps
    const names = key.map(({ name }) => database.quote(name))
    const isAmbiguous = ['count(*) > 1', ...names.map((name) => `${name} IS NULL`)].join(' OR ')
    const sql = `SELECT 1 FROM ${tableSql(database, this.copy.table)} GROUP BY ${names.join()} HAVING ${isAmbiguous} LIMIT 1`
    return (await database.firstValue(sql)) !== null
  }

  private refusal(layout: Layout, problem: string): SetupError {
    const names = keyFields(layout).map(({ name }) => name)
    return new SetupError(
      `The source of ${plainName(this.copy.table)} has the key ${names.join(', ')}, which the sink cannot give the table, because ${problem}. Change the table's key, and check its rows with millrace connector verify.`,
    )
  }

  private columnOf({ name }: LayoutField): Column | null {
    return findColumn(this.copy.columns, name)
  }
}

/** The kind of column that the sink would create, and another kind that holds the same values. */
const SIMILAR_KINDS: ReadonlySet<string> = new Set([
  'integer decimal',
  'decimal integer',
  'boolean integer',
  'timestamp instant',
  'instant timestamp',
])

function keyFields({ fields, keyLength }: Layout): readonly LayoutField[] {
  return fields.slice(0, keyLength)
}

function keyName(columns: readonly string[]): string {
  const names = columns.map((name) => name.toLowerCase()).toSorted()
  return `key ${crc32(JSON.stringify(names))}`
}
