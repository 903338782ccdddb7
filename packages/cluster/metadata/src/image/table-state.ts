import type { RowChange, TableName, TableRows } from '../records/table-records.ts'

const NO_ROWS: ReadonlyMap<string, unknown> = new Map()

/** The rows of all tables. A map that was returned to a reader or shared with a clone is never modified. */
export class TableState {
  private tables = new Map<TableName, Map<string, unknown>>()
  /**
   * The most recently copied table, as long as no reader has seen it. Consecutive changes, such as those of a snapshot,
   * modify this copy in place instead of copying the table again.
   */
  private unshared: Map<string, unknown> | null = null

  rows<N extends TableName>(name: N): ReadonlyMap<string, TableRows[N]> {
    this.unshared = null
    return (this.tables.get(name) ?? NO_ROWS) as ReadonlyMap<string, TableRows[N]>
  }

  change(name: TableName, { key, row }: RowChange<unknown>): void {
    const current = this.tables.get(name)
    const rows = current === this.unshared ? current : new Map(current)
    if (row === null) rows.delete(key)
    else rows.set(key, row)
    this.tables.set(name, rows)
    this.unshared = rows
  }

  clone(): TableState {
    const copy = new TableState()
    copy.tables = new Map(this.tables)
    this.unshared = null
    return copy
  }
}
