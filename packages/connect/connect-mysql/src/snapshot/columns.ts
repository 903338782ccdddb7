import { quotedName } from '../tables/catalog.ts'
import type { ColumnShape } from '../tables/shape.ts'

/** The columns of a SELECT, by name: `*` would omit invisible ones. FLOAT would lose digits as text. */
export function selectList(columns: readonly ColumnShape[]): string {
  return columns
    .map(({ name, type }) => {
      const column = quotedName([name])
      return /^float/i.test(type) ? `${column} + 0E0 AS ${column}` : column
    })
    .join()
}
