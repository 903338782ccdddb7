import type { Column, Row } from '@millrace/cdc'

/** The labels that a table's schemas allow. The server sends no new Relation message when an enum gains a label, so only a value reveals it. */
export class EnumLabels {
  private readonly columns: readonly (readonly [string, Set<unknown>])[]

  constructor(columns: readonly Column[]) {
    this.columns = columns.flatMap(({ name, schema }) => {
      const allowed = (schema.values ?? schema).parameters?.['allowed']
      return allowed === undefined ? [] : [[name, new Set<unknown>([null, undefined, ...allowed.split(',')])] as const]
    })
  }

  /** Records the labels of a row, and returns whether one is new. Each is new only once, because the catalog lacks labels that were renamed since. */
  add(row: Row | null): boolean {
    let isNew = false
    for (const [name, labels] of this.columns) {
      const { size } = labels
      const value = row?.[name]
      for (const label of Array.isArray(value) ? value : [value]) labels.add(label)
      isNew ||= labels.size > size
    }
    return isNew
  }
}
