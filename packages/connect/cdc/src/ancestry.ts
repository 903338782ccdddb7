import { type Pattern, tableOf } from './names.ts'

/** Knows the tables that each table is a partition or child of. It has their masks and exclusions too. */
export class Ancestry {
  private readonly ancestors = new Map<string, readonly string[]>()

  set(table: string, ancestors: readonly string[]): void {
    if (ancestors.length === 0) this.ancestors.delete(table)
    else this.ancestors.set(table, ancestors)
  }

  /** Returns the qualified names of a column in its own table and in the ancestors. */
  namesOf(column: string): readonly string[] {
    const table = tableOf(column)
    return [column, ...(this.ancestors.get(table) ?? []).map((ancestor) => ancestor + column.slice(table.length))]
  }

  /** Extends a pattern for columns to the tables that inherit them. */
  inherited(pattern: Pattern): Pattern {
    return (column) => this.namesOf(column).some(pattern)
  }
}
