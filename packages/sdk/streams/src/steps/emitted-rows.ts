import { hash } from 'node:crypto'
import { MillraceError } from '@millrace/base'
import { type Format, json } from '@millrace/client'
import { encodeTyped } from '../json/typed-json.ts'
import { NO_HEADERS, Row, type StreamRecord } from '../row.ts'
import type { Job } from '../task/jobs.ts'
import { plainKeys } from '../task/keys.ts'
import type { StepContext } from '../task/step-context.ts'
import type { Store, StoreSpec } from '../task/store.ts'
import { keyStores, type Lookup, orNothing, type ReadableTable, StoredRecord } from './tables.ts'

/** What a step has emitted for one row of a table, as JSON data. */
export type Emission = readonly unknown[]

/**
 * Defines the store for `EmittedRows`. Without transactions, this store's changes are written before the table's
 * changes. A record that is replayed after a crash can then still see what was last emitted for its key.
 */
export function emittedStore(name: string, key: Format<unknown>, owner: string): StoreSpec {
  return { name, keys: plainKeys(key), value: json(), role: 'internal', isAdded: true, writeOrder: 'first', owner }
}

/** Whether two values would be stored alike. */
export function isSameValue(a: unknown, b: unknown): boolean {
  return Buffer.compare(encodeTyped(a), encodeTyped(b)) === 0
}

export function digest(text: string): string {
  return hash('sha1', text, 'base64').slice(0, 12)
}

export interface Emitter<E extends Emission> {
  readonly table: ReadableTable
  readonly store: string
  /** Returns what to emit for a value, or null for nothing. If it throws, the value counts as missing. */
  readonly project: (record: StreamRecord, before: E | null) => E | null
  /** Replaces one emission by another. */
  readonly replace: (row: Row, before: E | null, after: E | null) => void
  /** Called after `replace` when the background job, rather than a record, has changed a row. */
  readonly corrected?: (row: Row, last: E) => void
}

/**
 * Records what a step has emitted for each row of a table. When the row changes, the step can then retract exactly that
 * output, even if a new application version would compute it differently.
 *
 * There is no way to tell whether the user's functions have changed. So after each start, a background job recomputes
 * the output for all rows, and emits corrections where it differs. The same job feeds the table's existing rows to a
 * newly added step.
 */
export class EmittedRows<E extends Emission> {
  private readonly context: StepContext
  private readonly emitter: Emitter<E>
  private readonly emitted: Store<unknown, E>
  private readonly lookup: Lookup<unknown, unknown>
  private readonly skipped = { hasFailed: false, needsHeaders: false }

  constructor(context: StepContext, emitter: Emitter<E>) {
    this.context = context
    this.emitter = emitter
    this.emitted = context.store(emitter.store)
    this.lookup = emitter.table.read(context)
    context.inBackground(() => this.reconcileAll())
    context.onErase(emitter.store, (deletion) => this.receive(deletion))
  }

  receive(row: Row): void {
    const before = this.previous(row)
    const { value: after, error } = orNothing(() => {
      const emission = row.value === null ? null : this.emitter.project(row, before)
      if (emission !== null) this.emitted.set(row.key, emission, row.timestamp)
      return emission
    })
    if (after === null) this.emitted.delete(row.key, row.timestamp)
    this.emitter.replace(row, before, after)
    if (error !== undefined) throw error.cause
  }

  private get isAdopting(): boolean {
    return this.context.adopting.has(this.emitter.store)
  }

  private previous(row: Row): E | null {
    return this.emitted.get(row.key) ?? (this.isAdopting ? this.recomputeOld(row) : null)
  }

  /**
   * Recomputes the output for the row's old value. This is the fallback for rows that an earlier library release
   * emitted without recording them. It assumes that the user's functions have not changed since.
   */
  private recomputeOld({ key, old: value, oldTimestamp: timestamp, headers }: Row): E | null {
    return value === null ? null : orNothing(() => this.emitter.project({ key, value, timestamp, headers }, null)).value
  }

  private *reconcileAll(): Job {
    const { context, skipped } = this
    const { table, store } = this.emitter
    for (const name of keyStores(table, context)) yield* context.scan(name).each((key) => this.reconcile(key))
    // Also check the keys that have a recorded output but may no longer be in the table. If a changed filter excludes a
    // row, that row's deletion never reaches this step, so its output must be retracted here.
    yield* context.scan(store).each((key) => this.reconcile(key))
    if (!skipped.needsHeaders) context.adopting.delete(store)
    if (!skipped.hasFailed && !skipped.needsHeaders) return
    const why = skipped.hasFailed ? 'a function or format fails for them' : 'a function reads their headers'
    context.warn?.(
      `some rows of ${table.reads.join(' and ')} cannot be computed again for ${store}, because ${why}: they keep their results until they are written again`,
    )
  }

  private reconcile(key: unknown): void {
    const before = this.emitted.get(key) ?? null
    const { row, after } = this.recompute(key, before) ?? {}
    if (row === undefined || after === undefined || isSameValue(before, after)) return
    this.context.resume(row, null, () => {
      if (after === null) this.emitted.delete(key, row.timestamp)
      else this.emitted.set(key, after, row.timestamp)
      if (before === null && this.isAdopting) return
      this.emitter.replace(row, before, after)
      this.emitter.corrected?.(row, (after ?? before) as E)
    })
  }

  /** Recomputes a row from the state, or returns null if the state is not sufficient. */
  private recompute(key: unknown, before: E | null): { readonly row: Row; readonly after: E | null } | null {
    const { lookups } = this.context
    lookups.failure = null
    lookups.needsHeaders = false
    const { value: found, error } = orNothing(() => {
      const { value = null, timestamp: time, headers } = this.lookup(key)
      const timestamp = time > -Infinity ? time : this.emitted.entry(key).timestamp
      const row = new Row(key, value, { timestamp, headers: headers ?? NO_HEADERS })
      const record = new StoredRecord({ key, value, timestamp, headers }, lookups)
      return { row, after: value === null ? null : this.emitter.project(record, before) }
    })
    if (error?.cause instanceof MillraceError && error.cause.code === 'IO_FAILED') throw error.cause
    const { failure, needsHeaders } = this.context.lookups
    const hasFailed = failure !== null
    if (needsHeaders) this.skipped.needsHeaders = true
    else if (hasFailed || error !== undefined) this.skipped.hasFailed = true
    // If a user function failed during the lookup, return null, so that the row keeps its earlier result. A row without
    // an earlier result gets the same fallback as in normal processing, such as a left join result without its right
    // side.
    return needsHeaders || (hasFailed && before !== null) ? null : found
  }
}
