import type { Row } from '../row.ts'
import type { Job } from '../task/jobs.ts'
import type { StepContext } from '../task/step-context.ts'
import type { Store } from '../task/store.ts'
import {
  applyTo,
  emitComputed,
  keyStores,
  orNothing,
  type ReadableTable,
  StoredRecord,
  type TableFunction,
} from './tables.ts'

export interface TableFilter {
  readonly table: ReadableTable
  readonly store: string
  /** Returns the value, or null to leave it out. */
  readonly select: TableFunction
  /**
   * Identifies this filter in the entries of its store. Filters have no names, so in a new application version a
   * different filter may inherit the store, and must not trust the old entries.
   */
  readonly id: string
}

/**
 * Filters a table. A value that fails the filter is emitted as a tombstone, unless its key is known to be filtered out
 * already. The operator stores those keys. Testing the old value again would not be reliable, because that value may
 * have passed an older version of the filter, or passed with different headers.
 */
export class TableFilterOperator {
  private readonly context: StepContext
  private readonly filter: TableFilter
  private readonly leftOut: Store<unknown, string>
  private readonly emit: (row: Row) => void

  constructor(context: StepContext, filter: TableFilter) {
    this.context = context
    this.filter = filter
    this.leftOut = context.store(filter.store)
    this.emit = context.output()
    context.inBackground(() => this.adopt())
  }

  readonly receive = (row: Row): void => {
    const { select, id } = this.filter
    const wasLeftOut = this.leftOut.get(row.key) === id
    const { value, error } = orNothing(() => applyTo(select, row, 'value'))
    if (row.value === null || value !== null || error !== undefined) this.leftOut.delete(row.key, row.timestamp)
    else if (!wasLeftOut) this.leftOut.set(row.key, id, row.timestamp)
    emitComputed(this.emit, {
      row,
      compute: () => {
        if (error !== undefined) throw error.cause
        return value
      },
      computeOld: () => (wasLeftOut ? null : applyTo(select, row, 'old')),
      wasEmitted: () => this.wasEmitted(row, { wasLeftOut }),
    })
  }

  private wasEmitted(row: Row, { wasLeftOut }: { readonly wasLeftOut: boolean }): boolean | undefined {
    // The old value was filtered out when it arrived, but the filter may have changed since. Lookups apply the current
    // filter, so if the old value passes now, a downstream step may have seen it. Treat it as emitted in that case.
    if (wasLeftOut) return this.passes(row.key, row.old, row.oldTimestamp) === true
    return this.context.adopting.has(this.filter.store) ? undefined : row.hadValue
  }

  /**
   * Returns whether a stored value passes the filter. Returns undefined if there is no answer: the value is null, the
   * filter throws, or the filter reads headers, which are not stored.
   */
  private passes(key: unknown, value: unknown, timestamp: number): boolean | undefined {
    if (value === null) return undefined
    const lookups = { failure: null, needsHeaders: false }
    const selected = orNothing(() => this.filter.select(value, new StoredRecord({ key, value, timestamp }, lookups)))
    return lookups.needsHeaders || selected.error !== undefined ? undefined : selected.value !== null
  }

  /** Records the keys that an earlier release filtered out. */
  private *adopt(): Job {
    const { table, store, id } = this.filter
    if (!this.context.adopting.has(store)) return
    const lookup = table.read(this.context)
    for (const name of keyStores(table, this.context))
      yield* this.context.scan(name).each((key) => {
        const { value = null, timestamp = 0 } = orNothing(() => lookup(key)).value ?? {}
        if (this.passes(key, value, timestamp) === false) this.leftOut.set(key, id, timestamp)
      })
    this.context.adopting.delete(store)
  }
}
