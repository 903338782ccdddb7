import type { Logger } from '@millrace/connect'
import { type Column, type Database, RefusedError, SetupError, type TableName, tableSql } from '../database/database.ts'
import { plainName } from '../database/table-name.ts'
import type { Layout, LayoutField } from './layout.ts'
import { newColumn } from './new-column.ts'
import type { SinkSettings } from './sink-config.ts'
import { type ToSql, toSql } from './sql-values.ts'

/** The columns of a table that get the fields of records with one layout, in the order of the layout. */
export interface Binding {
  /** Without those whose values the database makes itself, except for columns of the key. */
  readonly fields: readonly LayoutField[]
  readonly columns: readonly Column[]
  readonly conversions: readonly ToSql[]
}

interface ColumnOptions {
  readonly isKey?: boolean
  /** The table has rows already. */
  readonly isNew?: boolean
  readonly hasDefaults: boolean
}

interface KnownTable {
  readonly columns: readonly Column[]
  readonly bindings: WeakMap<Layout, Binding>
}

/** Knows the tables of the database, creates them, and adds columns. */
export class Tables {
  private readonly settings: SinkSettings
  private readonly log: Logger
  private readonly known = new Map<string, KnownTable>()

  constructor(settings: SinkSettings, log: Logger) {
    this.settings = settings
    this.log = log
  }

  /** Forgets what the tables look like, because somebody else may have changed them. */
  clear(): void {
    this.known.clear()
  }

  /** The binding that was found before, or null. */
  knownBinding(name: TableName, layout: Layout): Binding | null {
    return this.known.get(plainName(name))?.bindings.get(layout) ?? null
  }

  /** Null for a deletion from a table that does not exist yet. Throws if the table lacks columns and must not be changed. */
  async bind(database: Database, name: TableName, layout: Layout): Promise<Binding | null> {
    const known = this.known.get(plainName(name))
    const table = known ?? (await this.describe(database, name, layout))
    if (table === null) return null
    this.known.set(plainName(name), table)
    const missing = layout.fields.filter((field) => columnNamed(table.columns, field.name) === null)
    if (missing.length === 0) return this.createBinding(table, layout)
    // Somebody may have added them since the table was described.
    if (known === undefined) await this.addColumns(database, name, missing)
    this.known.delete(plainName(name))
    return this.bind(database, name, layout)
  }

  private createBinding(table: KnownTable, layout: Layout): Binding {
    const found = layout.fields.map((field, at) => {
      const column = columnNamed(table.columns, field.name) as Column
      return { field, column, isStored: at < layout.keyLength || column.isComputed !== true }
    })
    const stored = found.filter(({ isStored }) => isStored)
    const binding = {
      fields: stored.map(({ field }) => field),
      columns: stored.map(({ column }) => column),
      conversions: stored.map(({ field, column }) => toSql(field.schema, column, this.settings.zone)),
    }
    table.bindings.set(layout, binding)
    return binding
  }

  private async describe(database: Database, name: TableName, layout: Layout): Promise<KnownTable | null> {
    const columns = await database.target(name)
    if (columns !== null) return { columns, bindings: new WeakMap() }
    if (!this.settings.creates)
      throw new SetupError(`The table ${plainName(name)} does not exist. Create it, or set auto.create=true.`)
    if (layout.isDeletion) return null
    await this.create(database, name, layout)
    return this.describe(database, name, layout)
  }

  private async create(database: Database, name: TableName, { fields, keyLength }: Layout): Promise<void> {
    const key = fields.slice(0, keyLength).map((field) => database.quote(this.columnName(field)))
    const statement = (hasDefaults: boolean): string => {
      const columns = fields.map((field, at) =>
        this.columnSql(database, name, field, { isKey: at < keyLength, hasDefaults }),
      )
      if (key.length > 0) columns.push(`PRIMARY KEY (${key.join()})`)
      return `CREATE TABLE IF NOT EXISTS ${tableSql(database, name)} (${columns.join(', ')})`
    }
    await this.change(database, statement, async () => (await database.target(name)) !== null)
  }

  private async addColumns(database: Database, name: TableName, fields: readonly LayoutField[]): Promise<void> {
    const names = fields.map((field) => field.name).join(', ')
    if (!this.settings.evolves)
      throw new RefusedError(
        `The table ${plainName(name)} has no column ${names}. Add it, set auto.evolve=true, or choose the fields to store with fields.whitelist.`,
      )
    for (const field of fields) {
      const statement = (hasDefaults: boolean): string =>
        `ALTER TABLE ${tableSql(database, name)} ADD COLUMN ${this.columnSql(database, name, field, { isNew: true, hasDefaults })}`
      await this.change(database, statement, async () => {
        const columns = await database.target(name)
        return columns !== null && columnNamed(columns, field.name) !== null
      })
    }
  }

  /** Another task may make the same change at the same time, and then the database refuses this one. It may also refuse a default that only the source has room for. */
  private async change(
    database: Database,
    statement: (hasDefaults: boolean) => string,
    isDone: () => Promise<boolean>,
  ): Promise<void> {
    const sql = statement(true)
    try {
      await database.execute(sql)
      this.log.info({ sql }, 'table was changed')
    } catch (error) {
      if (await isDone()) return
      const plain = statement(false)
      if (plain === sql) throw error
      await database.execute(plain)
      this.log.warn({ sql: plain, error }, 'table was changed without the defaults of the source')
    }
  }

  private columnSql(
    database: Database,
    table: TableName,
    field: LayoutField,
    { isKey = false, isNew = false, hasDefaults }: ColumnOptions,
  ): string {
    const { name, schema } = field
    if (schema === null)
      throw new SetupError(
        `The records have no schema that tells the type of the column ${name} of ${plainName(table)}. Create the table with all columns, or use a converter with schemas, such as JsonConverter with schemas.enable=true.`,
      )
    const type = database.typeFor(schema, isKey)
    const standard = isKey || !hasDefaults ? null : this.defaultSql(database, field, type)
    // Rows that are in the table already have no value, so that a new column must have a default or take null.
    const isRequired = isKey || (schema.optional !== true && (!isNew || standard !== null))
    const parts = [database.quote(this.columnName(field)), type, isRequired ? 'NOT NULL' : '']
    return [...parts, standard === null ? '' : `DEFAULT ${standard}`].filter((part) => part !== '').join(' ')
  }

  private defaultSql(database: Database, { name, schema }: LayoutField, type: string): string | null {
    const column = newColumn(name, type)
    const value = toSql(schema, column, this.settings.zone)(schema?.default)
    return value === null || value === undefined ? null : database.defaultSql(value, column)
  }

  private columnName({ name }: Pick<LayoutField, 'name'>): string {
    return this.settings.inSmallLetters ? name.toLowerCase() : name
  }
}

/** The columns of MySQL and SQLite have no upper and lower case. In PostgreSQL they do, but hardly ever two that differ in nothing else. */
export function columnNamed(columns: readonly Column[], name: string): Column | null {
  const exact = columns.find((column) => column.name === name)
  if (exact !== undefined) return exact
  const [one, ...others] = columns.filter((column) => column.name.toLowerCase() === name.toLowerCase())
  return others.length === 0 ? (one ?? null) : null
}
