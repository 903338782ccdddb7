import { deflateSync, inflateSync } from 'node:zlib'
import type { Partition, CurrentTable } from './current-tables.ts'
import { tableKey } from './table-names.ts'

export type NamedTable = Pick<CurrentTable, 'id' | 'path' | 'partitions'>

/**
 * The state of the topic for one table name. A topic "follows" a table if it has that table's rows and receives its
 * changes.
 *
 * | entry | meaning |
 * |---|---|
 * | `[id, ...partitions]` | the topic follows the table with this OID |
 * | `[-id]` | the topic has rows of this table, but no longer follows it |
 * | `[0]` | the topic has no rows yet |
 *
 * If the topic may lack the rows of certain keys (see `DeferredKeys`), the entry is stored as `[0, id, ...partitions]`.
 * If it has some rows and waits for a read, it is stored as `[0, 0, id, ...partitions]`. Earlier releases read both
 * tables again.
 */
type Entry = readonly [number, ...Partition[]]

type SuspectKeys = 'listed' | 'all'

/** The maximum number of entries kept for table names that no longer exist. */
const MAX_GONE = 1_000
/** The serialized state is compressed above this length, because every offset commit writes it. */
const MAX_PLAIN = 2_000

/**
 * Tracks which table (by OID) each topic follows, meaning that the topic has the table's rows and receives its changes.
 *
 * A table can be replaced without a trace in the stream. So this mapping is stored in offsets, and compared with the
 * stream and the catalog. A table is reread if its topic does not follow it.
 */
export class TopicTables {
  private readonly entries: Map<string, Entry>
  /** The last known name of each followed table, by OID. */
  private readonly names = new Map<number, string>()
  /**
   * The topics that may lack the rows of certain keys (see `DeferredKeys`). Offsets do not list those keys, so after a
   * restart every key of such a topic is treated as possibly missing.
   */
  private readonly suspects = new Map<string, SuspectKeys>()
  /** The topics that have some rows of their table, and wait for the others. */
  private readonly partial = new Set<string>()
  private written: string | null

  /**
   * Restores the mapping from an offset. `text` is null for offsets from Debezium and earlier releases, in which case
   * the topics are assumed to match the current tables.
   */
  constructor(text: string | null) {
    this.written = text
    this.entries = new Map(Object.entries(unpackJson(text ?? '{}') as Record<string, Entry>))
    for (const [name, [first, id, ...partitions]] of this.entries) {
      if (first !== 0 || id === undefined) continue
      if (Number(id) === 0) this.partial.add(name)
      else this.suspects.set(name, 'all')
      const [table, ...rest] = this.partial.has(name) ? partitions : [id, ...partitions]
      this.entries.set(name, [Number(table), ...rest])
    }
    for (const [name, [id]] of this.entries)
      if (!this.names.has(Math.abs(id)) || id > 0) this.names.set(Math.abs(id), name)
  }

  /** The serialized state, for storing in an offset. */
  get text(): string {
    if (this.written !== null) return this.written
    const prefix = (name: string): readonly number[] =>
      this.partial.has(name) ? [0, 0] : this.isSuspect(name) ? [0] : []
    const entries = Array.from(this.entries, ([name, entry]) => [name, [...prefix(name), ...entry]])
    return (this.written = packJson(Object.fromEntries(entries)))
  }

  has(name: string): boolean {
    return this.entries.has(name)
  }

  /** Whether a table's topic is still waiting for its rows. */
  needsSnapshot(name: string): boolean {
    return this.partial.has(name) || (this.entries.get(name)?.[0] ?? 1) <= 0
  }

  /** Whether a table's topic receives its changes, but may lack the rows of certain keys. */
  isSuspect(name: string): boolean {
    return this.suspects.has(name) && !this.needsSnapshot(name)
  }

  suspectsAllKeys(name: string): boolean {
    return this.suspects.get(name) === 'all'
  }

  markSuspect(name: string, keys: SuspectKeys): void {
    if (!this.suspects.has(name)) this.written = null
    if (!this.suspectsAllKeys(name)) this.suspects.set(name, keys)
  }

  clearSuspect(name: string): void {
    if (this.suspects.delete(name)) this.written = null
  }

  /** Whether a table's topic may have rows that are not in the table. */
  hasFormerRows(name: string): boolean {
    return (this.entries.get(name)?.[0] ?? 0) < 0
  }

  /** Whether the topic for `name` has rows of a table other than `id`. */
  hasOther(name: string, id: number): boolean {
    const known = Math.abs(this.entries.get(name)?.[0] ?? 0)
    return known !== 0 && known !== id
  }

  /** Marks a topic as incomplete while its table's rows are being read. */
  expectRows({ id, path, partitions }: NamedTable): void {
    const name = tableKey(path)
    if (this.hasOther(name, id)) this.release(name)
    if (this.hasFormerRows(name)) return
    this.set(name, [id, ...partitions])
    this.partial.add(name)
  }

  /** Records that a topic may have rows of a table that has lost its name, unless it is known to have others. */
  addFormer(name: string, id: number): void {
    if ((this.entries.get(name)?.[0] ?? 0) === 0) this.set(name, [-id])
  }

  /** Records that a topic now has all rows of its table. */
  follow({ id, path, partitions }: NamedTable): void {
    const name = tableKey(path)
    this.leave(id, name)
    this.set(name, [id, ...partitions])
    this.partial.delete(name)
  }

  /**
   * Called for each streamed change. `name` is the table's name at the time of the change, or null if the table is not
   * captured. `needsRead` decides about a name that has no entry yet.
   */
  observeChange(id: number, name: string | null, needsRead: () => boolean): void {
    const known = name === null ? undefined : this.entries.get(name)?.[0]
    if (known === id) return
    const hadName = this.leave(id, name)
    if (name === null) return
    if (known !== undefined && known !== 0) return this.release(name)
    if (known === 0 || hadName || needsRead()) this.partial.add(name)
    this.set(name, [id])
  }

  /**
   * Checks whether a table now has a different name, and returns true if so. The topic for the old name is then marked
   * as no longer receiving the table's changes.
   */
  private leave(id: number, name: string | null): boolean {
    const before = this.names.get(id)
    if (before === undefined || before === name) return false
    if (this.entries.get(before)?.[0] === id) this.release(before)
    return true
  }

  /** Records a partition that the stream has shown, so that a search misses it even if it never saw it attached. */
  observePartition(name: string, id: number): void {
    const [table = 0, ...partitions] = this.entries.get(name) ?? []
    if (table > 0 && !partitions.some((partition) => partitionId(partition) === id))
      this.set(name, [table, ...partitions, `${id}`])
  }

  /** The OIDs of the tables that topics follow. */
  get followed(): readonly number[] {
    return [...this.entries.values()].map(([id]) => id).filter((id) => id > 0)
  }

  /** The OIDs of the partitions whose rows are in the topics of their tables. */
  get partitions(): ReadonlySet<number> {
    return new Set([...this.entries.values()].flatMap(([, ...partitions]) => partitions.map(partitionId)))
  }

  /** Returns the table partitions that are not tracked yet. */
  newPartitions(tables: readonly CurrentTable[]): readonly Partition[] {
    return tables.flatMap(({ id, path, partitions }) => {
      const entry = partitions.length === 0 ? undefined : this.entries.get(tableKey(path))
      if (entry?.[0] !== id) return []
      const known = new Set(entry)
      return partitions.filter((partition) => !known.has(partition))
    })
  }

  /**
   * Updates the mapping from the captured tables in the catalog. Returns the tables that have lost partitions but will
   * not be reread.
   */
  compare(tables: readonly CurrentTable[], options: CompareOptions): readonly string[] {
    const { isNewer = () => false } = options
    const present = new Map(tables.map((table) => [tableKey(table.path), table]))
    for (const [name, [id]] of new Map(this.entries))
      if (!isNewer(id) && (present.get(name)?.id !== id || present.get(name)?.isPublished !== true)) this.release(name)
    const shrunk: string[] = []
    for (const [name, table] of present) {
      const entry = this.entries.get(name)
      if (entry === undefined) this.add(name, table, options)
      else if (entry[0] === table.id && this.comparePartitions(table, entry, options)) shrunk.push(name)
    }
    const gone = [...this.entries.keys()].filter((name) => !present.has(name))
    for (const name of gone.slice(0, -MAX_GONE)) this.forget(name)
    return shrunk
  }

  /** Whether `compare` would change anything. */
  differs(tables: readonly CurrentTable[], options: CompareOptions): boolean {
    const copy = new TopicTables(this.text)
    copy.compare(tables, options)
    return copy.text !== this.text
  }

  private add(name: string, table: CurrentTable, { needsRead }: CompareOptions): void {
    if ((this.names.get(table.id) ?? name) !== name || needsRead(table)) this.set(name, [0])
    else if (table.isPublished) this.follow(table)
  }

  /**
   * Handles attached and detached partitions, whose rows produce no events in the stream. Returns true if a partition
   * was detached but its rows will stay in the topic.
   */
  private comparePartitions(table: CurrentTable, [id, ...known]: Entry, options: CompareOptions): boolean {
    const name = tableKey(table.path)
    const newer = known.filter((partition) => options.isNewer?.(partitionId(partition)) === true)
    const present = new Set([...newer, ...table.partitions.flatMap((one) => [one, `${partitionId(one)}`])])
    const isShrunk = known.some((partition) => !present.has(partition))
    if (isShrunk && options.hasTruncations) this.release(name)
    else if (known.join() !== table.partitions.join()) {
      if (table.partitions.some((partition) => options.filled.has(partition))) this.partial.add(name)
      this.set(name, [id, ...table.partitions, ...newer])
    }
    return isShrunk && !options.hasTruncations
  }

  /** Records that a topic no longer matches its table. */
  release(name: string): void {
    const id = this.entries.get(name)?.[0] ?? 0
    if (id > 0) this.set(name, [-id])
    this.partial.delete(name)
  }

  private set(name: string, entry: Entry): void {
    this.forget(name)
    this.entries.set(name, entry)
    if (entry[0] !== 0) this.names.set(Math.abs(entry[0]), name)
  }

  private forget(name: string): void {
    const id = Math.abs(this.entries.get(name)?.[0] ?? 0)
    if (this.names.get(id) === name) this.names.delete(id)
    this.entries.delete(name)
    this.written = null
  }
}

export interface CompareOptions {
  /** The new partitions that were attached with existing rows. */
  readonly filled: ReadonlySet<Partition>
  /** Whether truncate events are enabled. They are the only way to remove a partition's rows from a topic. */
  readonly hasTruncations: boolean
  /** Whether a table whose name has no entry yet must be read. */
  readonly needsRead: (table: CurrentTable) => boolean
  /** Whether the stream has shown a table or partition that was created after the catalog was read. */
  readonly isNewer?: (id: number) => boolean
}

export function partitionId(partition: Partition): number {
  return Number.parseInt(partition, 10)
}

/** Serializes an object for an offset field. */
export function packJson(value: object): string {
  const json = JSON.stringify(value)
  return json.length > MAX_PLAIN ? deflateSync(json).toString('base64') : json
}

export function unpackJson(text: string): unknown {
  return JSON.parse(text.startsWith('{') ? text : inflateSync(Buffer.from(text, 'base64')).toString())
}
