import { errorMessage } from '@millrace/base'
import type { Format, FormatContext } from '@millrace/client'
import type { KeyCodec } from './keys.ts'
import { asBytes, INTERNAL_BYTES, NO_LIMITS, RefusedError, sizeRefusal, type TopicLimits } from './topic-limits.ts'

/**
 * What a step sees of its state. Reads are synchronous and read one key: there is no scan, because LevelDB has none that is synchronous. What has to
 * be found in order is kept in timers and lists. Values are never changed in place, only replaced.
 */
export interface Store<K, V> {
  get(key: K): V | undefined
  /** The value with its timestamp. The object is valid until the next change of the key. */
  entry(key: K): StoreEntry<V>
  /** `timestamp` is the event time of the value. The record in the changelog has it, too. */
  set(key: K, value: V, timestamp: number): void
  delete(key: K, timestamp: number): void
  /** For values that an application may have mutated anyway. Throws if `set` would now, and the key then keeps its value as it was set. */
  checkAgain?(key: K): void
}

export interface StoreEntry<V> {
  readonly value: V | undefined
  readonly timestamp: number
}

/** A store as plain data. Its changelog has the same keys and values, so that other applications can read the state. */
// oxlint-disable-next-line typescript/no-explicit-any -- Stores of all types are in one list.
export interface StoreSpec<K = any, V = any> {
  readonly name: string
  readonly keys: KeyCodec<K>
  readonly value: Format<V>
  /** A global table needs no changelog: each worker reads this input topic. */
  readonly source?: string
  /** The source topic of a table. */
  readonly topic?: string
  /**
   * The same topic if earlier versions restored the table from it, and had no changelog. That topic may lack values by now: compaction leaves only the
   * last one of a key, which the task may not have processed yet.
   */
  readonly seed?: string
  /** What a query returns for a stored value; undefined to hide it from queries. Default: the value. */
  readonly shown?: (value: V) => unknown
  /** `internal` stores have lists and timers of a step. They are of no use to a query. */
  readonly role: 'table' | 'windows' | 'internal'
  /** Unknown to earlier versions of this library. Their workers would treat a description that lists it as a loss of state. */
  readonly isAdded?: boolean
  /** Its keys are loaded when a task starts. */
  readonly hasTimers?: boolean
  /**
   * Whether its changes are written before or after those of the other stores. Without transactions, a crash can leave a partial commit: a timer must be written
   * before the state that it serves, and a buffered row must remain until its results are written.
   */
  readonly writeOrder?: 'first' | 'last'
}

/** What the database has for a key: the value of the last change and its timestamp. */
export interface StoredValue {
  readonly value: Uint8Array
  readonly timestamp: number
}

export type ReadCommitted = (key: Uint8Array) => StoredValue | undefined

/** A change for the database and for the changelog. `value` is null for a tombstone. */
export interface StoreChange {
  readonly store: string
  readonly key: Uint8Array
  readonly value: Uint8Array | null
  readonly timestamp: number
}

/** Changes in the order in which they must be written. */
export function inOrder(stores: readonly StoreSpec[], changes: readonly StoreChange[]): StoreChange[][] {
  const orders = new Map(stores.map(({ name, writeOrder }) => [name, writeOrder]))
  const groups = Map.groupBy(changes, ({ store }) => orders.get(store))
  return (['first', undefined, 'last'] as const).map((order) => groups.get(order) ?? [])
}

interface Entry<K, V> extends StoreEntry<V> {
  readonly key: K
  value: V | undefined
  timestamp: number
  isDirty: boolean
  /** With `checks`: the value of a change that was not taken yet, as it was set. */
  checked: Uint8Array | null
}

export interface StoreOptions {
  readonly read: ReadCommitted
  /** How many clean entries are cached. */
  readonly capacity: number
  /** Whether values are frozen. */
  readonly freezes?: boolean
  /** The limits of the changelog. */
  readonly limits?: () => TopicLimits
  /** As `checksState` of the task. */
  readonly checks?: boolean
}

/** The commit has a value that cannot be stored. It is unknown which record it came from. */
export class UnstorableError extends Error {
  override readonly name = 'UnstorableError'

  constructor(cause: unknown) {
    super(`a value cannot be stored: ${errorMessage(cause)}`, { cause })
  }
}

/**
 * The state of one store in one task. Changes stay in memory until the task is committed, so an aborted transaction leaves nothing behind, and a key
 * that changes often is written once. Clean entries are cached in two generations: `recent` has those used since it was last full, and
 * `older` those before.
 */
export class TaskStore<K, V> implements Store<K, V> {
  private readonly spec: StoreSpec<K, V>
  private readonly readCommitted: ReadCommitted
  private readonly context: { readonly key: FormatContext; readonly value: FormatContext }
  private readonly capacity: number
  private readonly freezes: boolean
  private readonly limits: () => TopicLimits
  private readonly checks: boolean
  private recent = new Entries<K, V>()
  private older = new Entries<K, V>()
  private dirty: Entry<K, V>[] = []
  /** Whether changes were taken that `readCommitted` may not return yet. */
  private isWriting = false

  constructor(spec: StoreSpec<K, V>, topic: string, options: StoreOptions) {
    const { read, capacity, freezes = false, limits = () => NO_LIMITS, checks = false } = options
    this.spec = spec
    this.readCommitted = read
    this.capacity = capacity
    this.freezes = freezes
    this.limits = limits
    this.checks = checks
    this.context = { key: { topic, part: 'key' }, value: { topic, part: 'value' } }
  }

  get(key: K): V | undefined {
    return this.entry(key).value
  }

  entry(key: K): Entry<K, V> {
    const { keys } = this.spec
    const [group, id] = [keys.group(key), keys.id(key)]
    let entry = this.recent.get(group, id)
    if (entry !== undefined) return entry
    entry = this.older.get(group, id) ?? this.committed(key)
    // Others read a global table for a long time without a commit.
    if (this.capacity > 0 && !this.isWriting && this.recent.size >= this.capacity + 2 * this.dirty.length) this.trim()
    this.recent.add(group, id, entry)
    return entry
  }

  set(key: K, value: V, timestamp: number): void {
    this.change(this.entry(key), value, timestamp)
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

  /** The changes since the last call, each key once. They must be committed, or the task be discarded. Throws `UnstorableError`. */
  takeChanges(): StoreChange[] {
    let changes: StoreChange[]
    try {
      changes = this.dirty.map(({ key, value, timestamp }) => this.encode(key, value, timestamp))
    } catch (error) {
      throw new UnstorableError(error)
    }
    for (const entry of this.dirty) {
      entry.isDirty = false
      entry.checked = null
    }
    this.dirty = []
    this.isWriting = changes.length > 0
    return changes
  }

  /** Called when `readCommitted` returns all changes that were taken: only then may an entry be evicted. */
  trim(): void {
    this.isWriting = false
    if (this.recent.size < this.capacity || this.recent.size === 0) return
    const { keys } = this.spec
    // Without a capacity, each read after a commit decodes the stored bytes.
    this.older = this.capacity === 0 ? new Entries() : this.recent
    this.recent = new Entries()
    for (const entry of this.dirty) this.recent.add(keys.group(entry.key), keys.id(entry.key), entry)
  }

  /** The committed state was replaced. Changes that were not taken are lost. */
  forget(): void {
    this.isWriting = false
    this.dirty = []
    this.recent = new Entries()
    this.older = new Entries()
  }

  private change(entry: Entry<K, V>, value: V | undefined, timestamp: number): void {
    if (this.checks) this.check(entry, value)
    if (this.freezes) freeze(value)
    entry.value = value
    entry.timestamp = timestamp
    if (entry.isDirty) return
    entry.isDirty = true
    this.dirty.push(entry)
  }

  private check(entry: Entry<K, V>, value: V | undefined): void {
    try {
      entry.checked = this.encode(entry.key, value, entry.timestamp).value
    } catch (error) {
      // A function may have mutated the value before setting it.
      if (!entry.isDirty) entry.value = this.committed(entry.key).value
      else if (entry.checked !== null) entry.value = this.spec.value.decode(entry.checked, this.context.value)
      throw error
    }
  }

  private encode(given: K, value: V | undefined, timestamp: number): StoreChange {
    const { keys, value: format, name: store } = this.spec
    const key = keys.encode(given, this.context.key)
    const bytes = value === undefined ? null : asBytes(format.encode(value, this.context.value))
    const problem = sizeRefusal(this.limits(), key.length + (bytes?.length ?? 0) + INTERNAL_BYTES)
    if (problem !== null) throw new RefusedError(`the value in the state store ${store} ${problem}`)
    return { store, key, value: bytes, timestamp }
  }

  private committed(key: K): Entry<K, V> {
    const stored = this.readCommitted(this.spec.keys.encode(key, this.context.key))
    const value = stored === undefined ? undefined : this.spec.value.decode(stored.value, this.context.value)
    if (this.freezes) freeze(value)
    return { key, value, timestamp: stored?.timestamp ?? -Infinity, isDirty: false, checked: null }
  }
}

/** Entries by the group and the id of their keys. */
class Entries<K, V> {
  size = 0
  private readonly groups = new Map<string | number, Map<string | number, Entry<K, V>>>()

  get(group: string | number, id: string | number): Entry<K, V> | undefined {
    return this.groups.get(group)?.get(id)
  }

  /** Only for keys that are not there. */
  add(group: string | number, id: string | number, entry: Entry<K, V>): void {
    this.size++
    const entries = this.groups.get(group)
    if (entries === undefined) this.groups.set(group, new Map([[id, entry]]))
    else entries.set(id, entry)
  }
}

function freeze(value: unknown): void {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || Object.isFrozen(value)) return
  Object.freeze(value)
  for (const part of Object.values(value)) freeze(part)
}
