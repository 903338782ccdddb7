import { exactFloatSql } from '@millrace/connect'
import { quotedName } from '../tables/catalog.ts'
import type { ColumnShape } from '../tables/shape.ts'

/**
 * Builds an explicit select list, because `*` omits invisible columns. FLOAT columns are converted so that their text
 * keeps all digits.
 */
export function selectList(columns: readonly ColumnShape[]): string {
  return columns
    .map(({ name, type }) => {
      const column = quotedName([name])
      return /^float/i.test(type) ? `${exactFloatSql(column)} AS ${column}` : column
    })
    .join()
}
