import { type Column, type Dialect, type Draw, type Migration, pick, type Table } from './dialect.ts'

/**
 * The size of the pool of column names for tables that the sink does not copy. The pool is small, so that a name is
 * often reused with a different type.
 */
const COLUMN_NAMES = 12
const FIRST_COLUMNS = 5
const MAX_COLUMNS = 9

type Change = (table: Table, epoch: number) => Migration | null

/**
 * Draws new tables and column changes. A target table is only ever extended, and is always changed before its source
 * table. The target therefore accepts both old and new records, however far the sink lags.
 *
 * ALTER TABLE emits no change records, so a migration that changes values also runs an UPDATE on the rows.
 */
export class Migrations {
  private readonly dialect: Dialect
  private readonly draw: Draw
  private epochs = 1
  private names = 0

  constructor(dialect: Dialect, draw: Draw) {
    this.dialect = dialect
    this.draw = draw
  }

  /**
   * Generates a migration that creates a random source table. It does not create the target table, but only adds
   * columns to it. So if `hasTarget` is set, the target table and its primary key must already exist.
   */
  create({ name, hasTarget }: Pick<Table, 'name' | 'hasTarget'>): Migration {
    const { dialect, draw } = this
    const epoch = ++this.epochs
    const columns = Array.from({ length: 1 + draw(FIRST_COLUMNS) }, () => this.column({ hasTarget }, epoch))
    const key = hasTarget ? ['id'] : this.key(columns)
    const parts = ['id integer NOT NULL', 'epoch integer NOT NULL', ...columns.map((column) => this.definition(column))]
    if (draw(2) === 0) parts.reverse()
    const sql = `CREATE TABLE ${name} (${parts.join(', ')}, PRIMARY KEY (${key.join(', ')}))`
    const next = { name, columns, key, epoch, hasTarget }
    const statements = [sql, ...(draw(2) === 0 ? [] : dialect.logOldRows(name))]
    return { kind: 'create a table', ...expansion(next, columns), statements, next }
  }

  /** Draws a schema change, or returns null if the drawn change does not apply to the table. */
  alter(table: Table): Migration | null {
    const common: Change[] = [this.addColumn, this.addColumn, this.dropColumn, this.rename, this.widen, this.widen]
    common.push(this.changeDefault, this.changeNull)
    const others: Change[] = table.hasTarget ? [this.widen, this.widenKey] : [this.swap, this.changeType]
    return pick(this.draw, [...common, ...others]).call(this, table, ++this.epochs)
  }

  /**
   * Changes the primary key. The table is emptied first, because the topic would otherwise keep the existing rows under
   * their old keys.
   */
  changeKey(table: Table): Migration {
    const key = this.key(table.columns)
    const statements = this.dialect.emptyWithNewKey(table.name, key)
    return { kind: 'change the primary key', statements, next: { ...table, key, epoch: ++this.epochs } }
  }

  /**
   * Draws a migration that replaces a table by giving its name to another table. To a connector, the table's contents
   * then change without any row changes in the database's log.
   */
  replace(table: Table): Migration {
    return pick(this.draw, [this.beginCopy, this.beginCopy, this.recreate, this.renameAndBack]).call(this, table)
  }

  /**
   * Starts an online schema change by creating an altered, partly filled shadow table. Half of the time, triggers keep
   * the shadow table up to date, as with pt-online-schema-change. Without triggers, the shadow table diverges from the
   * original.
   */
  beginCopy(table: Table): Migration {
    const { dialect, draw } = this
    const hasTriggers = draw(2) === 0
    const name = `_${table.name}_${hasTriggers ? 'new' : 'gho'}`
    const added = draw(3) === 0 ? null : this.newColumn(table, name)
    const columns = added === null ? [] : [added.column]
    const statements = [
      dialect.createLike(name, table.name),
      ...(added === null ? [] : [added.sql]),
      ...(hasTriggers ? dialect.mirror(table, name) : []),
      fill(table, name, `id % 3 = ${draw(3)}`),
    ]
    const next = { ...table, copy: { name, columns: [...table.columns, ...columns] } }
    return { kind: 'begin to fill a copy', target: [], ...expansion(table, columns), statements, next }
  }

  /** Completes an online schema change. Returns null if none is in progress. */
  cutOver({ copy, ...table }: Table): Migration | null {
    if (copy === undefined) return null
    const rest = fill(table, copy.name, `id NOT IN (SELECT id FROM ${copy.name})`)
    // The connector rereads all rows, so the topic must have every row in the new schema.
    const columns = copy.columns.map((column) => ({ ...column, since: 0 }))
    const statements = [rest, ...this.dialect.cutOver(table.name, copy.name)]
    return { kind: 'swap in a copy', target: [], statements, next: { ...table, columns } }
  }

  private recreate(table: Table): Migration {
    const created = this.create(table)
    const statements = [`DROP TABLE ${table.name}`, ...created.statements]
    return { ...created, kind: 'drop and create again', statements }
  }

  private renameAndBack(table: Table): Migration {
    const away = `_${table.name}_away`
    const statements = [
      `ALTER TABLE ${table.name} RENAME TO ${away}`,
      `DELETE FROM ${away} WHERE id % 7 = ${this.draw(7)}`,
      `ALTER TABLE ${away} RENAME TO ${table.name}`,
    ]
    return { kind: 'rename a table and back', target: [], statements, next: table }
  }

  /**
   * Draws a new column for `table`, and returns it with its ALTER TABLE statement, or null if it cannot be added.
   * `name` is the table to alter: `table` itself or its shadow table.
   */
  private newColumn(table: Table, name: string): { readonly column: Column; readonly sql: string } | null {
    const { dialect, draw } = this
    const drawn = this.column(table, ++this.epochs)
    if (table.columns.length >= MAX_COLUMNS || table.columns.some((existing) => existing.name === drawn.name))
      return null
    // Favor bigint, because most new columns in practice are references to other tables.
    const kind = (draw(3) === 0 && dialect.kinds.find(({ sql }) => sql === 'bigint')) || drawn.kind
    const column = { ...drawn, kind }
    const columnPosition = draw(2) === 0 ? '' : dialect.columnPosition(table, draw)
    return {
      column,
      sql: `ALTER TABLE ${name} ADD COLUMN ${this.definition(column, { isNew: true })}${columnPosition}`,
    }
  }

  private key(columns: readonly Column[]): readonly string[] {
    const fitting = columns.filter(({ kind, isNullable }) => kind.isKey === true && !isNullable)
    return ['id', ...fitting.filter(() => this.draw(3) === 0).map(({ name }) => name)]
  }

  private column(table: Pick<Table, 'hasTarget'>, since: number): Column {
    const { dialect, draw } = this
    const isNarrow = table.hasTarget && draw(2) === 0
    const kinds = dialect.kinds.filter(({ wider }) => !isNarrow || wider !== undefined)
    return { name: this.nextName(table), kind: pick(draw, kinds), isNullable: draw(3) > 0, since }
  }

  private nextName({ hasTarget }: Pick<Table, 'hasTarget'>): string {
    return `c${hasTarget ? this.names++ : this.names++ % COLUMN_NAMES}`
  }

  private definition({ name, kind, isNullable }: Column, { isNew = false } = {}): string {
    const value = this.draw(2) === 0 || (isNew && !isNullable) ? ` DEFAULT ${kind.literal(this.draw)}` : ''
    return `${name} ${kind.sql}${isNullable ? '' : ' NOT NULL'}${value}`
  }

  /** Picks a column that is not part of the key. */
  private other({ columns, key }: Table, fits: (column: Column) => boolean = () => true): Column | undefined {
    const others = columns.filter((candidate) => !key.includes(candidate.name) && fits(candidate))
    return pick(this.draw, others)
  }

  private backfill(table: Table, { name, kind, since }: Column): string {
    return `UPDATE ${table.name} SET ${name} = ${kind.literal(this.draw)}, epoch = ${since}`
  }

  private addColumn(table: Table): Migration | null {
    const added = this.newColumn(table, table.name)
    if (added === null) return null
    const { column, sql } = added
    const statements = table.hasTarget && sql.includes(' DEFAULT ') ? [sql, this.backfill(table, column)] : [sql]
    const next = { ...table, columns: [...table.columns, column], epoch: column.since }
    return { kind: 'add a column', ...expansion(table, [column]), statements, next }
  }

  private dropColumn(table: Table, epoch: number): Migration | null {
    const column = this.other(table)
    if (column === undefined) return null
    const columns = table.columns.filter((existing) => existing !== column)
    const statements = [`ALTER TABLE ${table.name} DROP COLUMN ${column.name}`]
    return { kind: 'drop a column', statements, next: { ...table, columns, epoch } }
  }

  private rename(table: Table, epoch: number): Migration | null {
    const column = this.other(table)
    const name = this.nextName(table)
    if (column === undefined || table.columns.some((existing) => existing.name === name)) return null
    const renamed = { ...column, name, since: epoch }
    const statements = [`ALTER TABLE ${table.name} RENAME COLUMN ${column.name} TO ${name}`]
    if (table.hasTarget) statements.push(this.backfill(table, renamed))
    const next = withColumns(table, epoch, [[column, renamed]])
    return { kind: 'rename a column', ...expansion(table, [renamed]), statements, next }
  }

  private widen(table: Table, epoch: number): Migration | null {
    const { dialect } = this
    const column = this.other(table, ({ kind }) => kind.wider !== undefined)
    const kind = dialect.kinds.find(({ sql }) => sql === column?.kind.wider)
    if (column === undefined || kind === undefined) return null
    return {
      kind: 'widen a column',
      ...(table.hasTarget && { target: [dialect.widen(table.name, { ...column, isNullable: true }, kind.sql)] }),
      statements: [dialect.widen(table.name, column, kind.sql)],
      next: withColumns(table, epoch, [[column, { ...column, kind, since: epoch }]]),
    }
  }

  widenKey(table: Table, epoch: number): Migration {
    const statements = [this.dialect.widen(table.name, { name: 'id', isNullable: false }, 'bigint')]
    return { kind: 'widen the key', target: statements, statements, next: { ...table, epoch } }
  }

  private swap(table: Table, epoch: number): Migration | null {
    const [one, two] = [this.other(table), this.other(table)]
    if (one === undefined || two === undefined || one === two) return null
    const next = withColumns(table, epoch, [
      [one, { ...one, name: two.name, since: epoch }],
      [two, { ...two, name: one.name, since: epoch }],
    ])
    return { kind: 'swap two columns', statements: this.dialect.swap(table.name, one.name, two.name), next }
  }

  private changeDefault(table: Table, epoch: number): Migration | null {
    const column = this.other(table)
    if (column === undefined) return null
    const value = column.kind.literal(this.draw)
    const statements = [`ALTER TABLE ${table.name} ALTER COLUMN ${column.name} SET DEFAULT ${value}`]
    return { kind: 'change a default', statements, next: { ...table, epoch } }
  }

  private changeNull(table: Table, epoch: number): Migration | null {
    const column = this.other(table)
    if (column === undefined) return null
    const changed = { ...column, isNullable: !column.isNullable }
    const fill = `${this.backfill(table, { ...column, since: table.epoch })} WHERE ${column.name} IS NULL`
    const statements = [...(changed.isNullable ? [] : [fill]), this.dialect.changeNull(table, changed, this.draw)]
    return { kind: 'allow or forbid null', statements, next: withColumns(table, epoch, [[column, changed]]) }
  }

  private changeType(table: Table, epoch: number): Migration | null {
    const column = this.other(table)
    if (column === undefined) return null
    const changed = { ...column, kind: pick(this.draw, this.dialect.kinds), since: epoch }
    const statements = [this.dialect.changeType(table.name, changed, changed.kind.literal(this.draw))]
    // MySQL and MariaDB convert the old values on a best-effort basis, so overwrite them with known values.
    if (!this.dialect.hasTransactionalDdl) statements.push(this.backfill(table, changed))
    return { kind: 'change a type', statements, next: withColumns(table, epoch, [[column, changed]]) }
  }
}

/** Returns statements that add these columns to the target table, if there is one. */
function expansion({ name, hasTarget }: Table, columns: readonly Column[]): Pick<Migration, 'target'> {
  if (!hasTarget) return {}
  return { target: columns.map((column) => `ALTER TABLE ${name} ADD COLUMN ${column.name} ${column.kind.sql} NULL`) }
}

function fill({ name, columns }: Table, copy: string, condition: string): string {
  const names = ['id', 'epoch', ...columns.map((column) => column.name)].join(', ')
  return `INSERT INTO ${copy} (${names}) SELECT ${names} FROM ${name} WHERE ${condition}`
}

function withColumns(table: Table, epoch: number, changes: readonly (readonly [Column, Column])[]): Table {
  const changed = new Map(changes)
  return { ...table, columns: table.columns.map((column) => changed.get(column) ?? column), epoch }
}
