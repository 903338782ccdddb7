import { MillraceError } from '@millrace/base'
import { SmallJson } from '../../json/small-json.ts'
import { latin1 } from '../../task/keys.ts'
import type { StoreSpec } from '../../task/store.ts'
import { paginate, type StateEntry } from './state.ts'
import type { KeyRange } from '../world.ts'

/** The range of a query. All bounds are inclusive and optional. */
export interface StoreRange<K> {
  /** The first key to return, in the byte order of the encoded keys. Default: no limit. */
  readonly from?: K
  /** The last key to return, in the byte order of the encoded keys. Default: no limit. */
  readonly to?: K
  /** The earliest window start to return. Applies only to windowed stores. */
  readonly since?: Date | number
  /** The latest window start to return. Applies only to windowed stores. */
  readonly until?: Date | number
}

export interface StoredEntry<K, V> {
  readonly key: K
  readonly value: V
  /** The start of the window, for a windowed store. */
  readonly start?: number
}

export type ValueEntry = Pick<StateEntry, 'key' | 'value'>

/** Reads entries of one partition of a store. Rejects if another worker owns it, and queries are not forwarded. */
export type ReadPage = (range: KeyRange, store?: string) => Promise<readonly ValueEntry[]>

export interface StorePartitions {
  /** The topic for which the store's values were encoded. */
  readonly changelog: string
  of(key: unknown): Promise<ReadPage>
  /** The partitions that this worker can read. */
  all(): Promise<readonly ReadPage[]>
}

const PAGE = 500
/** How often a query follows a key to its next commit. Each attempt reads only the parts that have changed. */
const MAX_ATTEMPTS = 100
const START_BYTES = 8
/** A key suffix that sorts after every window start (a positive 64-bit integer). */
const LAST_START = Buffer.alloc(START_BYTES, 0xff)

/**
 * Interactive queries on the committed state of a step. Queries wait for starting tasks, and reject with a retriable
 * error after `queryTimeout`.
 */
export class WorkerStore<K, V> {
  private readonly spec: StoreSpec
  private readonly partitions: StorePartitions

  /** @internal */
  constructor(spec: StoreSpec, partitions: StorePartitions) {
    this.spec = spec
    this.partitions = partitions
  }

  /**
   * Returns the value of a key. In a windowed store, `start` selects the window, by default the latest. Without the
   * option `queries`, it rejects if another worker owns the key.
   */
  async get(key: K, start?: Date | number): Promise<V | undefined> {
    const read = await this.partitions.of(key)
    const bounds = start === undefined ? {} : { since: start, until: start }
    for await (const { value } of this.scan(read, { from: key, to: key, ...bounds }, true)) return value
    return undefined
  }

  /**
   * Yields the entries of all workers, one partition at a time, or without the option `queries` those of this worker.
   * Within a partition, entries are sorted by their key bytes.
   */
  async *entries(range: StoreRange<K> = {}): AsyncGenerator<StoredEntry<K, V>, void> {
    for (const read of await this.partitions.all()) yield* this.scan(read, range, false)
  }

  private async *scan(read: ReadPage, range: StoreRange<K>, reverse: boolean): AsyncGenerator<StoredEntry<K, V>, void> {
    const { shown = (value: unknown) => value, parts } = this.spec
    for await (const page of paginate(read, { ...this.toKeyRange(range), limit: PAGE, reverse }))
      for (const entry of page) {
        const found = this.decodeKey(entry.key, range)
        if (found === null) continue
        const result = parts === undefined ? shown(this.decode(entry.value), []) : await this.showWhole(read, entry)
        if (result !== undefined) yield { ...found, value: result as V }
      }
  }

  /**
   * Shows a value with the parts that it refers to. Parts never change, so these are all of one commit. If a later
   * commit has deleted one meanwhile, the query continues with the key's new value.
   */
  private async showWhole(read: ReadPage, first: ValueEntry): Promise<unknown> {
    const { key } = first
    const known = new Map<string, unknown>()
    for (let [{ value }, attempt] = [first, 0]; attempt < MAX_ATTEMPTS; attempt++) {
      const root = this.decode(value)
      const parts = await this.readParts(read, { key, root }, known)
      const [latest] = parts.includes(undefined) ? await read({ gte: key, lte: key, limit: 1 }) : [{ value }]
      if (latest === undefined) return undefined
      // A part that is missing from an unchanged value is lost, and the task continues without it too.
      if (Buffer.compare(latest.value, value) === 0) return this.spec.shown?.(root, parts.filter(Boolean))
      value = latest.value
    }
    throw new MillraceError('REQUEST_REFUSED', `A key of ${this.spec.name} changes faster than it can be read.`, {
      retriable: true,
      fix: 'Read the entries again.',
    })
  }

  /** Returns the parts of a value, with undefined for each missing one, and adds them to `known`. */
  private async readParts(
    read: ReadPage,
    { key, root }: { readonly key: Uint8Array; readonly root: unknown },
    known: Map<string, unknown>,
  ): Promise<unknown[]> {
    const { store, suffixesIn } = this.spec.parts as NonNullable<StoreSpec['parts']>
    // A page can also have the leftovers of a crash, so its entries count only where this value refers to them.
    const fetched = new Map<string, Uint8Array>()
    const parts: unknown[] = []
    const visit = async (suffix: Uint8Array): Promise<void> => {
      const gte = Buffer.concat([key, suffix])
      const id = latin1(gte)
      if (!known.has(id) && !fetched.has(id)) {
        // The first byte of the suffix keeps out the parts of most keys that begin with this one.
        const lte = Buffer.from(gte).fill(0xff, key.length + 1)
        for (const entry of await read({ gte, lte, limit: PAGE }, store.name))
          fetched.set(latin1(entry.key), entry.value)
      }
      const bytes = fetched.get(id)
      const part = known.get(id) ?? (bytes && this.decode(bytes))
      parts.push(part)
      if (part === undefined) return
      known.set(id, part)
      for (const next of suffixesIn(part)) await visit(next)
    }
    for (const suffix of suffixesIn(root)) await visit(suffix)
    return parts
  }

  private decode(value: Uint8Array): unknown {
    return SmallJson.for(this.spec.value).decode(value, { topic: this.partitions.changelog, part: 'value' })
  }

  /** A byte range that contains the requested entries, and possibly others. */
  private toKeyRange({ from, to, since }: StoreRange<K>): Omit<KeyRange, 'limit'> {
    const isWindow = this.spec.role === 'windows'
    const context = { topic: this.spec.name, part: 'key' } as const
    const bytes = (key: K, start: number): Buffer =>
      Buffer.from(this.spec.keys.encode(isWindow ? { key, start } : key, context))
    const isOneKey = from !== undefined && to !== undefined && bytes(from, 0).equals(bytes(to, 0))
    const withoutStart = (key: Buffer): Buffer => (isWindow ? key.subarray(0, -START_BYTES) : key)
    return {
      ...(from === undefined
        ? {}
        : { gte: isOneKey ? bytes(from, Math.max(0, Number(since ?? 0))) : withoutStart(bytes(from, 0)) }),
      ...(to === undefined
        ? {}
        : { lte: isWindow ? Buffer.concat([withoutStart(bytes(to, 0)), LAST_START]) : bytes(to, 0) }),
    }
  }

  /**
   * Decodes a stored key, and returns null if the key is outside the requested range. Scans of windowed stores need
   * this extra filter. Their stored keys consist of a variable-length key followed by the window start, so a byte range
   * can also cover unwanted entries.
   */
  private decodeKey(
    bytes: Uint8Array,
    { from, to, since, until }: StoreRange<K>,
  ): Pick<StoredEntry<K, V>, 'key'> | null {
    const { keys, name, role } = this.spec
    const context = { topic: name, part: 'key' } as const
    const found: unknown = keys.decode(bytes, context)
    if (role !== 'windows') return { key: found as K }
    const { key, start } = found as { readonly key: K; readonly start: number }
    if (start < Number(since ?? -Infinity) || start > Number(until ?? Infinity)) return null
    const own = Buffer.from(bytes).subarray(0, -START_BYTES)
    const bound = (wanted: K): Buffer =>
      Buffer.from(keys.encode({ key: wanted, start }, context)).subarray(0, -START_BYTES)
    if (from !== undefined && own.compare(bound(from)) < 0) return null
    if (to !== undefined && own.compare(bound(to)) > 0) return null
    return { key, start } as { readonly key: K }
  }
}
