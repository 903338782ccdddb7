import { type Dialect, type Draw, type Migration, pick, type Table } from './dialect.ts'
import { expansion, type Migrations } from './migrations.ts'

/** Draws migrations after which the name of a table stands for other rows, although the log has no changes under this name. */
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
   * The first half of an online schema change: an altered copy with some of the rows. Triggers keep that of pt-online-schema-change up to date. Nothing does so for
   * the other one, which therefore differs from the table that it replaces.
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

  /** The second half. Null if there is no copy. */
  cutOver({ copy, ...table }: Table): Migration | null {
    if (copy === undefined) return null
    const rest = fill(table, copy.name, `id NOT IN (SELECT id FROM ${copy.name})`)
    // All rows are read again, so the topic must have each in its current shape.
    const columns = copy.columns.map((one) => ({ ...one, since: 0 }))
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
  const names = ['id', 'epoch', ...columns.map((one) => one.name)].join(', ')
  return `INSERT INTO ${copy} (${names}) SELECT ${names} FROM ${name} WHERE ${condition}`
}
