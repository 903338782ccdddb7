import type { SinkContext } from '@millrace/connect'
import type { Column, TableName } from '../database/database.ts'
import { plainName } from '../database/table-name.ts'

/** Tracks the columns whose values the database has rounded, and warns once per column. */
export class RoundedColumns {
  private readonly context: Pick<SinkContext<unknown>, 'log' | 'status'>
  private readonly names = new Set<string>()

  constructor(context: Pick<SinkContext<unknown>, 'log' | 'status'>) {
    this.context = context
  }

  has(table: TableName, column: Column): boolean {
    return this.names.has(qualifiedName(table, column))
  }

  add(table: TableName, column: Column): void {
    if (this.has(table, column)) return
    this.names.add(qualifiedName(table, column))
    this.context.log.warn({ table: plainName(table), column: column.name }, 'values are rounded to fit their column')
    this.context.status(
      `storing records, but the database rounds values of ${[...this.names].join(', ')}. Widen the columns to keep all digits, or set rounding.enabled=false to reject such records`,
    )
  }
}

function qualifiedName(table: TableName, { name }: Column): string {
  return `${plainName(table)}.${name}`
}
