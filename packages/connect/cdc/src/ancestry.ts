import type { Pattern } from './names.ts'

/** Knows the tables that each table is a partition or child of. It has their masks and exclusions too. */
export class Ancestry {
  private readonly ancestors = new Map<string, readonly string[]>()

  set(table: string, ancestors: readonly string[]): void {
    if (ancestors.length === 0) this.ancestors.delete(table)
    else this.ancestors.set(table, ancestors)
  }

  /** Returns the qualified names of a column in its own table and in the ancestors. */
  namesOf(column: string): readonly string[] {
    const names = [column]
    // Any dot can end the table's name, because the column's name may have dots too.
    for (let at = column.indexOf('.'); at >= 0; at = column.indexOf('.', at + 1))
      for (const ancestor of this.ancestors.get(column.slice(0, at)) ?? []) names.push(ancestor + column.slice(at))
    return names
  }

  /** Extends a pattern for columns to the tables that inherit them. */
  inherited(pattern: Pattern): Pattern {
    return (column) => this.namesOf(column).some(pattern)
  }
}
