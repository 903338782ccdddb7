import { sortKey } from '../comparing/comparison.ts'
import type { SqlValue } from './messages.ts'

/** Matches all text that is a number or a time. Other text has only one spelling. */
const MAY_HAVE_SPELLINGS = /^(?:-?[\d.]+(?:[eE][+-]?\d+)?$|-?Infinity$|\d{4}-\d\d-)/

/**
 * `distinct`, `union`, `intersect` and `except` compare values themselves, so they would tell 5 from '5', and two
 * spellings of a time. Their columns therefore pass through here, where equal values take the spelling of the first.
 */
export class Spellings {
  private readonly columns = new Map<SqlValue, Map<string, SqlValue>>()

  /** Returns the `spelling` that came with the first equal value of this column. */
  first(column: SqlValue, value: SqlValue, spelling: SqlValue): SqlValue {
    if (typeof value === 'object' || (typeof value === 'string' && !MAY_HAVE_SPELLINGS.test(value))) return spelling
    const key = sortKey(value)
    const known = this.columns.get(column) ?? new Map<string, SqlValue>()
    if (!known.has(key)) this.columns.set(column, known.set(key, spelling))
    return known.get(key) ?? null
  }
}
