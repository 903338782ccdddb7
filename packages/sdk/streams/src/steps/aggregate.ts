import { hash } from 'node:crypto'
import type { RecordHeader } from '@millrace/client'
import type { CombinedAggregate, States, Terms } from '../api/aggregates.ts'
import { SmallJson } from '../json/small-json.ts'
import { Row } from '../row.ts'
import { keyText } from '../task/keys.ts'
import { termHeaders } from '../task/source.ts'
import { type StepContext, isEmpty } from '../task/step-context.ts'
import { type Expiry, type ExpiringStore, expiringStore } from './expiry.ts'
import { emitComputed, emitDeletion, orNothing } from './tables.ts'

/**
 * The field of an aggregate's state that lists the hashes of values for which `add` threw. These values were never
 * counted, so they must not be subtracted later. A value is not listed if `remove` throws for it too, because it then
 * cannot be subtracted anyway.
 */
const UNCOUNTED = '$uncounted'

/**
 * Aggregates the values of each key into a table. For a stream input, each value is added. For a table input, the row's
 * old value is subtracted before its new value is added. As in Kafka Streams, a key remains, with a count of 0, after
 * all its values have been subtracted.
 *
 * If adding a value fails, the update is treated like a deletion: the old value is still subtracted. The failed value
 * is not subtracted when it is replaced later.
 */
export class AggregateOperator {
  private readonly context: StepContext
  private readonly store: string
  private readonly combined: CombinedAggregate<unknown>
  private readonly totals: ExpiringStore<unknown, States>
  private readonly terms = new SmallJson()
  private readonly headerNames: ReturnType<typeof termHeaders>
  private readonly emit: (row: Row) => void

  constructor(context: StepContext, store: string, combined: CombinedAggregate<unknown>, expiry: Expiry | null) {
    this.context = context
    this.store = store
    this.combined = combined
    this.headerNames = termHeaders(store)
    this.emit = context.output()
    const onExpired = emitDeletion(this.emit, (states) => orNothing(() => combined.result(states as States)).value)
    this.totals = expiringStore(context, store, expiry, onExpired)
    context.onErase(store, ({ key, timestamp: time }) => {
      const { value, timestamp, headers } = this.totals.entry(key)
      const change = { store, key, value, timestamp, headers }
      this.totals.delete(key, time)
      context.changes.during(change, () => onExpired(key, change, time))
    })
  }

  readonly receive = (row: Row): void => {
    if (!this.combined.removes || row.headers.length === 0) return this.apply(row)
    const { key, value, timestamp, old } = row
    const headers = row.headers.slice()
    const removed = this.popTerms(headers, this.headerNames.removed)
    const added = this.popTerms(headers, this.headerNames.added)
    this.apply(new Row(key, value, { timestamp, headers }, old), added, removed)
  }

  private popTerms(headers: RecordHeader[], name: string): Terms | undefined {
    const bytes = headers.at(-1)?.key === name ? headers.pop()?.value : null
    return bytes ? (this.terms.decode(bytes) as Terms) : undefined
  }

  private apply(row: Row, added?: Terms, removed?: Terms): void {
    const { context, combined, totals, store } = this
    const { key, value } = row
    const hasOld = removed !== undefined || row.old !== null
    // A deletion from a table has no value, but must not be dropped: its old value has to be subtracted.
    if (!hasOld && isEmpty(row, context)) return
    totals.expire(key, row.timestamp)
    const { value: before, timestamp: time, headers } = totals.entry(key)
    const previous = { store, key, value: before, timestamp: time, headers }
    const timestamp = context.resultTime(row.timestamp, time)
    const left = !hasOld || before === undefined ? before : this.without(before, row, removed)
    let after = left
    try {
      if (value !== null) after = withUncounted(combined.add(left, value, added), readUncounted(left))
      if (after === undefined) return
      totals.set(key, after, timestamp, row.headers)
    } catch (error) {
      if (!combined.removes || value === null) throw error
      context.failed(error, row)
      after = this.withFailed(left, value)
      if (after === undefined || after === before) return
      const tryToStore = (states?: States): boolean =>
        states !== undefined && orNothing(() => totals.set(key, states, timestamp, row.headers)).error === undefined
      after = [after, left].find(tryToStore)
      if (after === undefined) return
    }
    const states = after
    context.changes.during(previous, () =>
      emitComputed(this.emit, {
        row,
        timestamp,
        previous,
        hasStored: true,
        compute: () => combined.result(states),
        computeOld: () => (before === undefined ? null : combined.result(before)),
      }),
    )
  }

  /** Subtracts a row's old value from the states. */
  private without(states: States, row: Row, terms?: Terms): States {
    const { combined } = this
    const uncounted = readUncounted(states)
    const at = uncounted.length === 0 ? -1 : uncounted.indexOf(hashValue(row.old))
    if (at >= 0) return withUncounted(states, uncounted.toSpliced(at, 1))
    try {
      return withUncounted(combined.remove(states, row.old, terms), uncounted)
    } catch (error) {
      // Subtracting the old value has failed. Report that, unless `add` throws for this value too. Such a value was
      // never counted, and the error was already reported when its record arrived.
      if (row.old === null || orNothing(() => combined.add(undefined, row.old)).error === undefined)
        this.context.failed(error, row)
      return states
    }
  }

  /** Puts a value for which `add` threw on the `UNCOUNTED` list, so that it is not subtracted later. */
  private withFailed(left: States | undefined, value: unknown): States | undefined {
    const states = left ?? this.combined.start()
    const isRefused = (run: () => States): boolean => orNothing(run).error !== undefined
    // Do not list a value that is invalid in itself, because subtracting it will always fail anyway. A failing `remove`
    // could also be caused by the current state, so confirm that `add` rejects the value even on an empty state.
    if (isRefused(() => this.combined.remove(states, value)) && isRefused(() => this.combined.add(undefined, value)))
      return left
    return withUncounted(states, [...readUncounted(states), hashValue(value)])
  }
}

const NONE: readonly string[] = []

function readUncounted(states: States | undefined): readonly string[] {
  return (states?.[UNCOUNTED] as readonly string[] | undefined) ?? NONE
}

function withUncounted(states: States, uncounted: readonly string[]): States {
  if (uncounted.length > 0) return { ...states, [UNCOUNTED]: uncounted }
  if (!(UNCOUNTED in states)) return states
  const { [UNCOUNTED]: _, ...others } = states
  return others
}

function hashValue(value: unknown): string {
  return hash('sha1', keyText(value), 'base64').slice(0, 10)
}
