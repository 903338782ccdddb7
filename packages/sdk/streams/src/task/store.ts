import { errorMessage } from '@millrace/base'
import type { Format, FormatContext, RecordHeader } from '@millrace/client'
import { SmallJson } from '../json/small-json.ts'
import type { StoredDetails } from '../row.ts'
import type { KeyCodec } from './keys.ts'
import { findLostType, keepsTypes, mayLoseType } from './lost-types.ts'
import { withOwnBytes } from './own-bytes.ts'
import { extendedJson } from '../json/extended-json.ts'
import { asBytes, INTERNAL_BYTES, NO_LIMITS, RefusedError, sizeRefusal, type TopicLimits } from './topic-limits.ts'

/**
 * A step's interface to one of its state stores. It offers only synchronous access by key. LevelDB's range scans are
 * asynchronous, so they are available only to jobs, through `KeyScan`. Never mutate a stored value: replace it with
 * `set`.
 */
export interface Store<K, V> {
  get(key: K): V | undefined
  /** The value with its timestamp. The object is valid until the next change of the key. */
  entry(key: K): StoreEntry<V>
  /** Stores a value. `timestamp` is the value's event time, and also becomes the timestamp of its changelog record. */
  set(key: K, value: V, timestamp: number, headers?: readonly RecordHeader[]): void
  /** Whether `set` stores the headers. */
  readonly keepsHeaders?: boolean
  delete(key: K, timestamp: number): void
  /**
   * Validates a key's value again, in case the application has mutated it since `set`. If the value can no longer be
   * stored, this undoes the mutation and throws.
   */
  checkAgain?(key: K): void
}

/** A store that belongs to the task, unlike that of a global table. */
export interface OwnStore<K, V> extends Store<K, V> {
  /** Like `set`, but saves the lookup. `entry` must be from the store's latest call. */
  replace(entry: StoreEntry<V>, value: V, timestamp: number): void
}

export interface StoreEntry<V> extends StoredDetails {
  readonly value: V | undefined
  /** Whether the key has changed since the last commit. */
  readonly isDirty?: boolean
}

/**
 * The definition of a state store. The store's changelog uses the same key and value formats, so other applications can
 * read the state from that topic.
 */
// oxlint-disable-next-line typescript/no-explicit-any -- Stores of all types are in one list.
export interface StoreSpec<K = any, V = any> {
  readonly name: string
  readonly keys: KeyCodec<K>
  readonly value: Format<V>
  /** The input topic of a global table. Each worker reads it directly, so there is no changelog. */
  readonly source?: string
  /** The source topic of a table. */
  readonly topic?: string
  /**
   * The source topic from which to load the table if it has no changelog yet. Earlier library releases kept no
   * changelog for a table that is read directly from a topic. This is only a fallback: compaction may have removed the
   * values that the task has processed, leaving only newer ones.
   */
  readonly seed?: string
  /**
   * Converts a stored value to the result that queries return. Return undefined to hide the entry from queries. By
   * default, queries return the stored value.
   */
  readonly shown?: (value: V, parts: readonly unknown[]) => unknown
  /**
   * The store, with `partKeys`, in which large values continue. A value or part refers to further parts by the suffixes
   * of their keys. Queries pass all parts of a value to `shown`.
   */
  readonly parts?: { readonly store: StoreSpec; readonly suffixesIn: (value: V) => readonly Uint8Array[] }
  /** Whether the headers of each value are stored, because a function of the table may read them. */
  readonly keepsHeaders?: boolean
  /** `internal` stores hold a step's lists and timers, and cannot be queried. */
  readonly role: 'table' | 'windows' | 'internal'
  /** Set for a store of timers. Returns the record key for which a timer is set. */
  readonly timerKey?: (key: unknown) => unknown
  /** Marks a store whose entries belong to other keys than those of its step, so that an erasure leaves them. */
  readonly isOfOtherKeys?: boolean
  /**
   * Marks a store that did not exist in earlier library releases. It is left out of the topology description. Otherwise
   * a worker of an earlier release would see a store that it does not have, and conclude that starting would lose
   * state.
   */
  readonly isAdded?: boolean
  /**
   * For an `EmittedRows` store, the name of the stateful step that it belongs to. The store starts afresh whenever that
   * step does.
   */
  readonly owner?: string
  /**
   * Whether this store's changelog records are written before or after those of the other stores. With `around`, its
   * updates are written first and its deletions last.
   *
   * The order matters without transactions, where a crash can leave a partial commit. For example, state must never be
   * left without the timer that cleans it up, and a buffered row must not be deleted before its results are written.
   */
  readonly writeOrder?: 'first' | 'last' | 'around'
  /**
   * A sentinel entry for stores whose entries must be consistent with each other. A commit without transactions writes
   * the sentinel first and deletes it last. If the sentinel exists at startup, the last commit was interrupted.
   */
  readonly partialMark?: { readonly key: K; readonly value: V }
}

/** A key's committed value in the local database, with its timestamp. */
export interface StoredValue {
  readonly value: Uint8Array
  readonly timestamp: number
  readonly rowHeaders?: StoreChange['rowHeaders']
}

export type ReadCommitted = (key: Uint8Array) => StoredValue | undefined

/** A change for the database and for the changelog. `value` is null for a tombstone. */
export interface StoreChange {
  readonly store: string
  readonly key: Uint8Array
  readonly value: Uint8Array | null
  readonly timestamp: number
  readonly order?: 'first' | 'last' | undefined
  /** The encoded headers of the value. They are null if they are unknown, and undefined if the store keeps none. */
  readonly rowHeaders?: Uint8Array | null | undefined
}

/** The header of a changelog record that holds `StoreChange.rowHeaders`. Earlier releases ignore it. */
export const ROW_HEADERS = 'millrace-headers'

/** Groups changes in the order in which they must be written. */
export function inOrder(changes: readonly StoreChange[]): StoreChange[][] {
  const groups = Map.groupBy(changes, ({ order }) => order)
  return (['first', undefined, 'last'] as const).map((order) => groups.get(order) ?? [])
}

/** The approximate memory of a cached entry, without its key and value. */
const ENTRY_BYTES = 200
/**
 * Every Nth changed entry is encoded early to estimate sizes. N is prime, so that the sample does not align with
 * patterns in the keys.
 */
const SAMPLE_INTERVAL = 61

interface Entry<K, V> extends StoreEntry<V> {
  readonly key: K
  value: V | undefined
  timestamp: number
  /** The timestamp of the last change, for its changelog record. */
  changedAt: number
  headers: readonly RecordHeader[] | undefined
  isDirty: boolean
  /** Whether the database may have the key, or will have it once the current commit is written. */
  isStored: boolean
  /** The entry's size when it was last read or written. */
  bytes: number
  /** The uncommitted value, encoded at the time it was set. Used only with `checks`. */
  checked: Uint8Array | null
}

export interface StoreOptions {
  readonly read: ReadCommitted
  /** The size of each generation of the cache, in bytes. */
  readonly capacity: number
  readonly freezes?: boolean
  /** The limits of the changelog. */
  readonly limits?: () => TopicLimits
  /** Whether values are validated as they are set. See `TaskOptions.checksState`. */
  readonly checks?: boolean
  /** Whether a crash can leave a commit partially written. */
  readonly mayRepeat?: boolean
}

/**
 * Thrown at commit time if a state value cannot be stored. At that point, the error can no longer be attributed to an
 * input record.
 */
export class UnstorableError extends Error {
  override readonly name = 'UnstorableError'

  constructor(cause: unknown) {
    super(`a value cannot be stored: ${errorMessage(cause)}`, { cause })
  }
}

/**
 * A task's instance of a state store. Changes stay in memory until the commit, so an aborted transaction leaves nothing
 * behind, and a frequently updated key is written only once per commit.
 *
 * Unchanged entries are cached in two generations. When `recent` is full, it becomes `older`, and the previous `older`
 * is discarded.
 */
export class TaskStore<K, V> implements OwnStore<K, V> {
  readonly spec: StoreSpec<K, V>
  readonly keepsHeaders: boolean
  private readonly readCommitted: ReadCommitted
  readonly context: { readonly key: FormatContext; readonly value: FormatContext }
  private readonly capacity: number
  private readonly freezes: boolean
  private readonly limits: () => TopicLimits
  private readonly checks: boolean
  private readonly keepsTypes: boolean
  private readonly partialMark: StoreSpec<K, V>['partialMark']
  private recent = new Entries<K, V>()
  private older = new Entries<K, V>()
  private dirty: Entry<K, V>[] = []
  /** The entries of the commit in progress, kept until the database has them. */
  private writing: readonly Entry<K, V>[] = []
  /** The size of the dirty entries that were carried over into `recent`. */
  private carriedBytes = 0
  /** The estimated size of the first `count` entries of `dirty`. */
  private estimate = { count: 0, bytes: 0 }

  constructor(spec: StoreSpec<K, V>, topic: string, options: StoreOptions) {
    const { read, capacity, freezes = false, limits = () => NO_LIMITS, checks = false } = options
    this.spec = { ...spec, value: SmallJson.for(spec.value, { isComputed: (spec.topic ?? spec.source) === undefined }) }
    this.keepsHeaders = spec.keepsHeaders === true
    this.readCommitted = read
    this.capacity = capacity
    this.freezes = freezes
    this.limits = limits
    this.checks = checks
    this.keepsTypes = keepsTypes(this.spec.value)
    this.partialMark = options.mayRepeat === true ? spec.partialMark : undefined
    this.context = { key: { topic, part: 'key' }, value: { topic, part: 'value' } }
  }

  get changeCount(): number {
    return this.dirty.length
  }

  /**
   * Estimates the size of the uncommitted changes. Encoding every value would be slow, so this uses each entry's last
   * stored size, adjusted by the growth seen in a sample.
   */
  estimateChangeBytes(): number {
    const { dirty, estimate } = this
    while (estimate.count < dirty.length) {
      const entry = dirty[estimate.count++] as Entry<K, V>
      if (entry.value !== undefined) estimate.bytes += entry.bytes
      if (estimate.count % SAMPLE_INTERVAL === 0) estimate.bytes += SAMPLE_INTERVAL * this.measureGrowth(entry)
    }
    return estimate.bytes
  }

  /** Returns the keys whose values may not have been written to the database yet. */
  uncommittedKeys(): K[] {
    return [...this.writing, ...this.dirty].filter(({ value }) => value !== undefined).map(({ key }) => key)
  }

  get(key: K): V | undefined {
    return this.entry(key).value
  }

  entry(key: K): Entry<K, V> {
    return this.load(key, this.readCommitted)
  }

  private load(key: K, read: ReadCommitted | null): Entry<K, V> {
    const { keys } = this.spec
    const group = keys.group(key)
    const id = keys.id(key)
    let entry = this.recent.get(group, id)
    if (entry !== undefined) return entry
    entry = this.older.get(group, id) ?? this.committed(key, read)
    // Evict cache entries on reads too, not only after commits. A global table may go a long time without a commit,
    // while lookups keep filling its cache.
    const isFull = this.capacity > 0 && this.recent.bytes >= this.capacity + 2 * this.carriedBytes
    if (isFull && this.writing.length === 0) this.trim()
    this.recent.add(group, id, entry)
    return entry
  }

  set(key: K, value: V, timestamp: number, headers?: readonly RecordHeader[]): void {
    // The stored value is about to be replaced, so it is read only if a failed check has to restore it.
    const entry = this.load(key, this.checks ? this.readCommitted : null)
    this.change(entry, value, timestamp, this.keepsHeaders ? headers : undefined)
  }

  replace(entry: StoreEntry<V>, value: V, timestamp: number): void {
    this.change(entry as Entry<K, V>, value, timestamp)
  }

  delete(key: K, timestamp: number): void {
    const entry = this.entry(key)
    if (entry.value !== undefined) this.change(entry, undefined, timestamp)
  }

  checkAgain(key: K): void {
    if (!this.checks) return
    const entry = this.entry(key)
    if (entry.isDirty) this.check(entry, entry.value)
  }

  /**
   * Returns the changes since the last call, one per key. The caller must commit them or discard the task. Throws
   * `UnstorableError`.
   */
  takeChanges(): StoreChange[] {
    const changes: StoreChange[] = []
    try {
      // A key that was created and deleted since the last commit needs no tombstone.
      for (const entry of this.dirty) if (entry.value !== undefined || entry.isStored) changes.push(this.take(entry))
    } catch (error) {
      throw new UnstorableError(error)
    }
    for (const entry of this.dirty) {
      entry.isDirty = false
      entry.checked = null
    }
    this.writing = this.dirty
    this.dirty = []
    this.estimate = { count: 0, bytes: 0 }
    return this.withPartialMark(changes)
  }

  /** Evicts old cache entries. Call it only once the database has all changes returned by `takeChanges`. */
  trim(): void {
    this.writing = []
    if (this.recent.bytes < this.capacity || this.recent.bytes === 0) return
    const { keys } = this.spec
    // A capacity of 0 disables the cache, so reads after a commit decode the stored bytes.
    this.older = this.capacity === 0 ? new Entries() : this.recent
    this.recent = new Entries()
    for (const entry of this.dirty) this.recent.add(keys.group(entry.key), keys.id(entry.key), entry)
    this.carriedBytes = this.recent.bytes
  }

  /** Drops the cache and any uncommitted changes, after the database contents were replaced. */
  forget(): void {
    this.writing = []
    this.dirty = []
    this.estimate = { count: 0, bytes: 0 }
    this.recent = new Entries()
    this.older = new Entries()
  }

  private measureGrowth({ key, value, timestamp, bytes }: Entry<K, V>): number {
    try {
      return Math.max(0, entryBytes(this.encode(key, value, timestamp)) - bytes)
    } catch {
      // Ignore the error here. The commit will report the unstorable value.
      return 0
    }
  }

  private take(entry: Entry<K, V>): StoreChange {
    const change = this.encode(entry.key, entry.value, entry.changedAt, entry.headers)
    const bytes = entryBytes(change)
    this.recent.bytes += bytes - entry.bytes
    entry.bytes = bytes
    entry.isStored = change.value !== null
    entry.value = withOwnBytes(entry.value, bytes)
    entry.headers = withOwnBytes(entry.headers, bytes)
    return change
  }

  private checkTypes(value: unknown, bytes: Uint8Array): void {
    const { name, value: format } = this.spec
    const lost = findLostType(value, format.decode(bytes, this.context.value))
    if (lost !== null)
      throw new TypeError(`the format of the state store ${name} does not preserve ${lost}. Store it with json().`)
  }

  private withPartialMark(changes: StoreChange[]): StoreChange[] {
    const [first] = changes
    if (this.partialMark === undefined || first === undefined) return changes
    const mark = this.encode(this.partialMark.key, this.partialMark.value, first.timestamp)
    const others = changes.filter(({ key }) => Buffer.compare(key, mark.key) !== 0)
    return [{ ...mark, order: 'first' }, ...others, { ...mark, value: null, order: 'last' }]
  }

  private change(entry: Entry<K, V>, value: V | undefined, timestamp: number, headers?: readonly RecordHeader[]): void {
    if (this.checks) this.check(entry, value, headers)
    if (this.freezes) freeze(value)
    entry.value = value
    entry.timestamp = value === undefined ? -Infinity : timestamp
    entry.changedAt = timestamp
    entry.headers = headers
    if (entry.isDirty) return
    entry.isDirty = true
    this.dirty.push(entry)
  }

  private check(entry: Entry<K, V>, value: V | undefined, headers?: readonly RecordHeader[]): void {
    try {
      entry.checked = this.encode(entry.key, value, entry.timestamp, headers).value
    } catch (error) {
      // Restore the previous value from its bytes, because a user function may have mutated the cached object.
      if (!entry.isDirty) entry.value = this.committed(entry.key).value
      else if (entry.checked !== null) entry.value = this.spec.value.decode(entry.checked, this.context.value)
      throw error
    }
  }

  private encode(given: K, value: V | undefined, timestamp: number, headers?: readonly RecordHeader[]): StoreChange {
    const { keys, value: format, name: store, writeOrder } = this.spec
    const key = keys.encode(given, this.context.key)
    const bytes = value === undefined ? null : asBytes(format.encode(value, this.context.value))
    const rowHeaders = headers ? extendedJson.encode(headers) : this.keepsHeaders ? null : undefined
    const size = key.length + (bytes?.length ?? 0) + (rowHeaders?.length ?? 0)
    const problem = sizeRefusal(this.limits(), size + INTERNAL_BYTES)
    if (problem !== null) throw new RefusedError(`the value in the state store ${store} ${problem}`)
    if (bytes !== null && !this.keepsTypes && mayLoseType(value)) this.checkTypes(value, bytes)
    const order = writeOrder === 'around' ? (bytes === null ? 'last' : 'first') : writeOrder
    return { store, key, value: bytes, timestamp, order, rowHeaders }
  }

  private committed(given: K, read: ReadCommitted | null = this.readCommitted): Entry<K, V> {
    const encoded = this.spec.keys.encode(given, this.context.key)
    const key = withOwnBytes(given, encoded.length)
    const stored = read?.(encoded)
    const value = stored === undefined ? undefined : this.spec.value.decode(stored.value, this.context.value)
    if (this.freezes) freeze(value)
    const bytes = ENTRY_BYTES + encoded.length + (stored?.value.length ?? 0) + (stored?.rowHeaders?.length ?? 0)
    const headers = stored?.rowHeaders ? (extendedJson.decode(stored.rowHeaders) as RecordHeader[]) : undefined
    const isStored = stored !== undefined || read === null
    const timestamp = stored?.timestamp ?? -Infinity
    return { key, value, timestamp, changedAt: timestamp, headers, isDirty: false, isStored, bytes, checked: null }
  }
}

/** A two-level map of entries, indexed by each key's `group` and then its `id`. */
class Entries<K, V> {
  bytes = 0
  private readonly groups = new Map<string | number, Map<string | number, Entry<K, V>>>()
  /** Caches the last group, because most consecutive lookups use the same one. */
  private lastGroup: string | number = 0
  private last: Map<string | number, Entry<K, V>> | undefined

  get(group: string | number, id: string | number): Entry<K, V> | undefined {
    if (group !== this.lastGroup || this.last === undefined) this.last = this.groups.get((this.lastGroup = group))
    return this.last?.get(id)
  }

  /** Adds an entry. Its key must not be present yet. */
  add(group: string | number, id: string | number, entry: Entry<K, V>): void {
    this.bytes += entry.bytes
    const entries = (group === this.lastGroup ? this.last : undefined) ?? this.groups.get(group)
    if (entries === undefined) this.groups.set(group, new Map([[id, entry]]))
    else entries.set(id, entry)
  }
}

function entryBytes({ key, value, rowHeaders }: StoreChange): number {
  return ENTRY_BYTES + key.length + (value?.length ?? 0) + (rowHeaders?.length ?? 0)
}

function freeze(value: unknown): void {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || Object.isFrozen(value)) return
  Object.freeze(value)
  for (const part of Object.values(value)) freeze(part)
}
