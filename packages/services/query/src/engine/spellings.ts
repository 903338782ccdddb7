import { sortKey } from '../comparing/comparison.ts'
import { timeKey } from '../comparing/times.ts'
import type { SqlValue } from './messages.ts'

/**
 * `distinct`, `union`, `intersect` and `except` compare values themselves, so they would tell 5 from '5', and two
 * spellings of a time. Their columns therefore pass through here, where equal values take the spelling of the first.
 */
export class Spellings {
  private readonly columns = new Map<SqlValue, Map<string, SqlValue>>()

  /** Returns the `spelling` that came with the first equal value of this column. */
  first(column: SqlValue, value: SqlValue, spelling: SqlValue): SqlValue {
    if (typeof value === 'object') return spelling
    const key = sortKey(value)
    const hasOneSpelling = typeof value === 'string' && key === `t${value}` && timeKey(value) === null
    if (hasOneSpelling) return spelling
    return this.columns.getOrInsertComputed(column, () => new Map()).getOrInsert(key, spelling)
  }
}
