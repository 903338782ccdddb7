import { type Scalar, sortKey } from '../comparing/comparison.ts'
import type { SqlValue } from './messages.ts'

/** Matches all text that is a number or a time. Other text has only one spelling. */
const MAY_HAVE_SPELLINGS = /^(?:-?[\d.]+(?:[eE][+-]?\d+)?$|-?Infinity$|\d{4}-\d\d-)/
/** Matches the other text that may be JSON, whose JSON form then differs from that of the same text as a string. */
const MAY_BE_JSON = /^(?:\s*["[{]|(?:true|false|null)$)/

/**
 * `distinct`, `union`, `intersect` and `except` compare values themselves, so they would tell 5 from '5', and two
 * spellings of a time. Their columns therefore pass through here, where equal values take the spelling of the first.
 */
export class Spellings {
  private readonly columns = new Map<SqlValue, Map<string, SqlValue>>()

  /** Returns the first equal value of this column. */
  first(column: SqlValue, value: SqlValue): SqlValue {
    if (typeof value === 'object' || (typeof value === 'string' && !MAY_HAVE_SPELLINGS.test(value))) return value
    return this.remember(column, value, value)
  }

  /** Returns the text or JSON `form` that came with the first equal value of this column. */
  firstForm(column: SqlValue, value: SqlValue, form: SqlValue): SqlValue {
    const hasOneForm = typeof value === 'string' && !MAY_HAVE_SPELLINGS.test(value) && !MAY_BE_JSON.test(value)
    return typeof value === 'object' || hasOneForm ? form : this.remember(column, value, form)
  }

  private remember(column: SqlValue, value: Scalar, spelling: SqlValue): SqlValue {
    const key = sortKey(value)
    const known = this.columns.get(column) ?? new Map<string, SqlValue>()
    if (!known.has(key)) this.columns.set(column, known.set(key, spelling))
    return known.get(key) ?? null
  }
}
