import type { Format, FormatContext } from '@millrace/client'
import { SmallJson } from '../json/small-json.ts'
import { partKeys, type PartKey } from './keys.ts'
import { keepsTypes } from './lost-types.ts'
import { forState } from './state-format.ts'
import type { Store, StoreSpec } from './store.ts'
import { RefusedError } from './topic-limits.ts'

/** An item of a list. The step can keep its own status in `mark`, which starts at 0. */
export interface Item<T> {
  readonly time: number
  readonly value: T
  readonly mark: number
}

/** One part of a list. Part 0 also has the number of the last part. */
export interface Chunk<T> {
  readonly items: readonly Item<T>[]
  readonly last: number
}

/** A range of times, with both ends inclusive. */
export interface Span {
  readonly from: number
  readonly to: number
}

export interface VisitedRange extends Span {
  /** Returns the array in which `visit` caches the span of each part. It must be discarded if the list loses items. */
  readonly spans: (key: unknown, start: number) => Span[]
}

/**
 * Lists are split into parts of this size, so that changelog records stay small and adding an item does not rewrite the
 * whole list.
 */
const ITEMS_PER_CHUNK = 64

/** Stored lists of timestamped items. Each list is identified by a key and a start time. */
export class Lists<K, T> {
  private readonly store: Store<PartKey<K>, Chunk<T>>

  constructor(store: Store<PartKey<K>, Chunk<T>>) {
    this.store = store
  }

  has(key: K, start: number): boolean {
    return this.store.get({ key, start, part: 0 }) !== undefined
  }

  /** Appends an item, and returns whether it is the first in its list. */
  add(key: K, start: number, item: Item<T>): boolean {
    const head = this.store.get({ key, start, part: 0 })
    const last = head?.last ?? 0
    const end = last === 0 ? head : this.store.get({ key, start, part: last })
    const items = end?.items ?? []
    if (items.length < ITEMS_PER_CHUNK)
      try {
        this.store.set({ key, start, part: last }, { items: items.toSpliced(items.length, 0, item), last }, item.time)
        return head === undefined
      } catch (error) {
        // Large items can reach the size limit before the part is full. Start a new part in that case.
        if (items.length === 0 || !(error instanceof RefusedError)) throw error
      }
    this.store.set({ key, start, part: last + 1 }, { items: [item], last: last + 1 }, item.time)
    this.store.set({ key, start, part: 0 }, { items: head?.items ?? [], last: last + 1 }, item.time)
    return false
  }

  /** Removes the matching items from one part of a list, and deletes what becomes empty. */
  remove(at: PartKey<K>, isGone: (item: Item<T>) => boolean): void {
    const { value: chunk, timestamp } = this.store.entry(at)
    const items = chunk?.items.filter((item) => !isGone(item)) ?? []
    if (chunk === undefined || items.length === chunk.items.length) return
    if (items.length > 0 || at.part === 0) this.store.set(at, { items, last: chunk.last }, timestamp)
    else this.store.delete(at, timestamp)
    if (items.length > 0) return
    const first = { ...at, part: 0 }
    const head = this.store.get(first) ?? { items, last: 0 }
    let { last } = head
    while (last > 0 && this.store.get({ ...at, part: last }) === undefined) last--
    if (last === 0 && head.items.length === 0) this.store.delete(first, timestamp)
    else if (last < head.last) this.store.set(first, { items: head.items, last }, timestamp)
  }

  /**
   * Calls `visit` with each item in insertion order. If `visit` returns an item, it replaces the visited one. With a
   * `range`, it can leave out the parts that have no item in it.
   */
  visit(key: K, start: number, visit: (item: Item<T>) => Item<T> | void, range?: VisitedRange): void {
    const head = this.store.get({ key, start, part: 0 })
    if (head === undefined) return
    const spans = head.last > 0 ? range?.spans(key, start) : undefined
    const { from = -Infinity, to = Infinity } = range ?? {}
    for (let part = 0; part <= head.last; part++) {
      const span = spans?.[part]
      if (span !== undefined && (span.from > to || span.to < from)) continue
      const at = { key, start, part }
      const found = part === 0 ? head : this.store.get(at)
      if (found === undefined) continue
      // The last part can still grow.
      if (spans !== undefined && part < head.last) spans[part] ??= spanOf(found.items)
      this.visitChunk(at, found, visit)
    }
  }

  private visitChunk(at: PartKey<K>, { items, last }: Chunk<T>, visit: (item: Item<T>) => Item<T> | void): void {
    let changed: Item<T>[] | null = null
    for (let index = 0; index < items.length; index++) {
      const replacement = visit(items[index] as Item<T>)
      if (replacement !== undefined) (changed ??= [...items])[index] = replacement
    }
    if (changed !== null) this.store.set(at, { items: changed, last }, items[0]?.time ?? 0)
  }

  clear(key: K, start: number, timestamp: number): void {
    const last = this.store.get({ key, start, part: 0 })?.last ?? 0
    for (let part = 0; part <= last; part++) this.store.delete({ key, start, part }, timestamp)
  }
}

function spanOf(items: readonly Item<unknown>[]): Span {
  const times = items.map(({ time }) => time)
  return { from: Math.min(...times), to: Math.max(...times) }
}

/** The store of `Lists`. */
export function listStore<K, T>(name: string, key: Format<K>, value: Format<T>): StoreSpec<PartKey<K>, Chunk<T>> {
  return { name, keys: partKeys(key), value: chunkFormat(value), role: 'internal' }
}

/**
 * Bytes before the value of an item: its time (float64), its mark (uint8) and the length of the value (int32), which is
 * -1 for null.
 */
const ITEM_HEADER = 13

/** Encodes a part as the number of the list's last part (int32), followed by the items. */
export function chunkFormat<T>(given: Format<T>): Format<Chunk<T>> & { readonly keepsTypes: boolean } {
  const format = SmallJson.for(forState(given), { isComputed: true })
  return {
    readerSchema: format.readerSchema,
    keepsTypes: keepsTypes(format),
    encode({ items, last }, context) {
      const values = items.map(({ value }) => (value === null ? null : format.encode(value, context)))
      const bytes = Buffer.allocUnsafe(values.reduce((size, value) => size + ITEM_HEADER + (value?.length ?? 0), 4))
      let at = bytes.writeInt32BE(last, 0)
      for (const [index, value] of values.entries()) {
        const { time, mark } = items[index] as Item<T>
        at = bytes.writeInt32BE(value?.length ?? -1, bytes.writeUInt8(mark, bytes.writeDoubleBE(time, at)))
        if (value === null) continue
        bytes.set(value, at)
        at += value.length
      }
      return bytes
    },
    decode: (bytes, context) => decodeChunk(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length), format, context),
  }
}

function decodeChunk<T>(bytes: Buffer, format: Format<T>, context: FormatContext): Chunk<T> {
  const items: Item<T>[] = []
  for (let at = 4; at < bytes.length;) {
    const from = at + ITEM_HEADER
    const length = bytes.readInt32BE(at + 9)
    const to = from + Math.max(length, 0)
    const value = length < 0 ? (null as T) : format.decode(bytes.subarray(from, to), context)
    items.push({ time: bytes.readDoubleBE(at), mark: bytes.readUInt8(at + 8), value })
    at = to
  }
  return { items, last: bytes.readInt32BE(0) }
}
