import type { ConsumedRecord, Format, RecordHeader } from '@millrace/client'
import { SmallJson } from '../json/small-json.ts'
import { Row, Tombstone } from '../row.ts'
import { encodeAsRead, isJson } from '../task/as-read.ts'
import type { PartKey } from '../task/keys.ts'
import { Lists, listStore } from '../task/lists.ts'
import { extendedJson } from '../json/extended-json.ts'
import { forState } from '../task/state-format.ts'
import type { StepContext } from '../task/step-context.ts'
import type { StoreSpec } from '../task/store.ts'
import type { Timers } from '../task/timers.ts'

interface Held {
  readonly value: unknown
  /** The original JSON bytes. See `Row.bytes`. */
  readonly bytes?: Uint8Array | null
  readonly headers: readonly RecordHeader[]
  readonly isTombstone?: true
  /** The original input record, which `onError` needs. */
  readonly input: ConsumedRecord | null
}

/**
 * Defines the store for `HeldRows`. Earlier library releases ignore this store. If such a release takes over the task,
 * the buffered rows stay in the store until a newer release runs the task again.
 */
export function heldStore(name: string, key: Format<unknown>, value: Format<unknown>): StoreSpec {
  const format = SmallJson.for(forState(value))
  const held: Format<Held> = {
    readerSchema: format.readerSchema,
    encode: ({ value: given, bytes: read = null, ...row }, context) =>
      extendedJson.encode({ ...row, value: given === null ? null : encodeAsRead(given, format, { read, context }) }),
    decode: (encoded, context) => {
      const row = extendedJson.decode(encoded) as Held
      const bytes = row.value as Uint8Array | null
      const value = bytes === null ? null : format.decode(bytes, context)
      return { ...row, value, bytes: isJson(format) ? bytes : null }
    },
  }
  return { ...listStore(name, key, held), isAdded: true, writeOrder: 'last' }
}

/**
 * Buffers rows until the watermark reaches their timestamps, so that earlier timers and events are handled first. Even
 * in-order rows may need this, because the watermark advances only after a record has been processed. Rows are stored
 * in one list per key and timestamp, and the step sets a timer to release each list.
 */
export class HeldRows {
  private readonly context: StepContext
  private readonly lists: Lists<unknown, Held>
  private readonly receive: (row: Row) => void
  /** For each key, the number of lists and their first and last timestamps. */
  private readonly keys = new Map<string, { readonly first: number; readonly last: number; readonly lists: number }>()
  private readonly store: string

  constructor(context: StepContext, store: string, receive: (row: Row) => void) {
    this.context = context
    this.lists = new Lists(context.store(store))
    this.receive = receive
    this.store = store
    context.onErase(store, ({ key }) => void this.keys.delete(context.keyId((key as PartKey).key)))
  }

  /**
   * Finds the buffered rows in the store at startup, and sets their timers again. The timers may be gone if the task
   * ran on an earlier library release in the meantime, because those releases do not handle buffered rows.
   */
  restore(timers: Timers): void {
    const found = ({ key, start, part }: PartKey): void => {
      if (part > 0) return
      this.count(key, start, 1)
      timers.set(start, key)
    }
    this.context.load(this.context.scan<PartKey>(this.store).each(found))
  }

  /** Whether any rows are buffered for this key until this time. */
  has(key: unknown, time: number): boolean {
    return this.keys.size > 0 && this.lists.has(key, time)
  }

  /**
   * Whether a row must wait because its key has buffered rows with the same or an earlier timestamp. A tombstone has no
   * event time, and waits for all of them.
   */
  isBehind(row: Row): boolean {
    const own = this.keys.size === 0 ? undefined : this.keys.get(this.context.keyId(row.key))
    return own !== undefined && (own.first <= row.timestamp || row instanceof Tombstone)
  }

  /**
   * Buffers a row, and returns the time at which to call `release`. A tombstone, or a row whose timestamp is
   * implausibly far in the future, is released with the last buffered row of its key, if there is one.
   */
  add(row: Row, waitMs = 0): number {
    const { key, value, bytes, timestamp, headers } = row
    const isTombstone = row instanceof Tombstone
    const before =
      this.context.isPlausible(timestamp) && !isTombstone ? undefined : this.keys.get(this.context.keyId(key))
    const time = before?.last ?? Math.ceil(timestamp) + waitMs
    const held = { value, bytes, headers, input: this.context.input(), ...(isTombstone && { isTombstone }) }
    if (this.lists.add(key, time, { time: timestamp, value: held, mark: 0 })) this.count(key, time, 1)
    return time
  }

  /** Emits the rows with this key and timestamp. Returns whether there were any. */
  release(time: number, key: unknown): boolean {
    const rows: { readonly row: Row; readonly input: ConsumedRecord | null }[] = []
    this.lists.visit(key, time, ({ time: timestamp, value: { value, bytes = null, headers, input, isTombstone } }) => {
      const source = { timestamp, headers, value, bytes }
      // Copy the row, because a user function may mutate its value and stored values must not change.
      rows.push({ row: isTombstone ? new Tombstone(key, source) : new Row(key, value, source).copy(), input })
    })
    if (rows.length === 0) return false
    this.lists.clear(key, time, time)
    this.count(key, time, -1)
    for (const { row, input } of rows) this.context.resume(row, input, this.receive)
    return true
  }

  private count(key: unknown, time: number, change: number): void {
    const id = this.context.keyId(key)
    const { first, last, lists } = this.keys.get(id) ?? { first: time, last: time, lists: 0 }
    if (lists + change === 0) this.keys.delete(id)
    else this.keys.set(id, { first: Math.min(first, time), last: Math.max(last, time), lists: lists + change })
  }
}
