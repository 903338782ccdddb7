import { type Dialect, type Draw, type Migration, pick, type Table } from './dialect.ts'
import { expansion, type Migrations } from './migrations.ts'

/**
 * Draws migrations that replace a table by giving its name to another table. To a connector, the table's contents then
 * change without any row changes in the database's log.
 */
export class Replacements {
  private readonly dialect: Dialect
  private readonly migrations: Migrations
  private readonly draw: Draw

  constructor(dialect: Dialect, migrations: Migrations, draw: Draw) {
    this.dialect = dialect
    this.migrations = migrations
    this.draw = draw
  }

  any(table: Table): Migration {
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
    const added = draw(3) === 0 ? null : this.migrations.newColumn(table, name)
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
    const created = this.migrations.create(table)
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
}

function fill({ name, columns }: Table, copy: string, condition: string): string {
  const names = ['id', 'epoch', ...columns.map((column) => column.name)].join(', ')
  return `INSERT INTO ${copy} (${names}) SELECT ${names} FROM ${name} WHERE ${condition}`
}
