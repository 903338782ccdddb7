import { deflateSync, inflateSync } from 'node:zlib'
import type { Partition, CurrentTable } from './current-tables.ts'

type Path = readonly [string, string]
export type NamedTable = Pick<CurrentTable, 'id' | 'path' | 'partitions'>

/**
 * What the topic of a name has:
 *
 * | entry | meaning |
 * |---|---|
 * | `[id, ...partitions]` | it follows this table |
 * | `[-id]` | it has rows of this table, which it no longer follows |
 * | `[0]` | it lacks rows, and has none that are wrong |
 *
 * Offsets write a suspect topic as `[0, id, ...partitions]`, which earlier releases take for `[0]`.
 */
type Entry = readonly [number, ...Partition[]]

type SuspectKeys = 'listed' | 'all'

/** The maximum number of tracked names that no longer have a table. */
const MAX_GONE = 1_000
/** Longer texts are compressed, because every offset commit writes them. */
const MAX_PLAIN = 2_000

/**
 * Which table the topic of each name follows. A table can be replaced without a trace in the stream, so offsets record what was true at their position, and the stream and
 * the catalog are compared with it. The rows of a table are read if the topic of its name does not follow it.
 */
export class TopicTables {
  private readonly entries: Map<string, Entry>
  /** The last name under which each table was followed. */
  private readonly names = new Map<number, string>()
  /** These topics may lack rows. Offsets do not list the keys, so all keys are suspect after a restart. */
  private readonly suspects = new Map<string, SuspectKeys>()
  private written: string | null

  /** Offsets of Debezium and of earlier versions have no text. Their tables are accepted as they are found. */
  constructor(text: string | null) {
    this.written = text
    const json = text === null || text.startsWith('{') ? text : inflateSync(Buffer.from(text, 'base64')).toString()
    this.entries = new Map(Object.entries(JSON.parse(json ?? '{}') as Record<string, Entry>))
    for (const [name, [first, id, ...partitions]] of this.entries) {
      if (first !== 0 || id === undefined) continue
      this.entries.set(name, [Number(id), ...partitions])
      this.suspects.set(name, 'all')
    }
    for (const [name, [id]] of this.entries)
      if (!this.names.has(Math.abs(id)) || id > 0) this.names.set(Math.abs(id), name)
  }

  /** The offset field. */
  get text(): string {
    if (this.written !== null) return this.written
    const entries = Array.from(this.entries, ([name, entry]) => [name, this.isSuspect(name) ? [0, ...entry] : entry])
    const json = JSON.stringify(Object.fromEntries(entries))
    return (this.written = json.length > MAX_PLAIN ? deflateSync(json).toString('base64') : json)
  }

  has(name: string): boolean {
    return this.entries.has(name)
  }

  /** Whether the topic of a name waits for the rows of a table. */
  needsSnapshot(name: string): boolean {
    return (this.entries.get(name)?.[0] ?? 1) <= 0
  }

  /** Whether the topic of a name follows its table, but may lack the rows of certain keys. */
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

  /** Whether the topic of a name may have rows that its table does not have. */
  hasFormerRows(name: string): boolean {
    return (this.entries.get(name)?.[0] ?? 0) < 0
  }

  /** Whether the topic of a name has rows of another table than this one. */
  hasOther(name: string, id: number): boolean {
    const known = Math.abs(this.entries.get(name)?.[0] ?? 0)
    return known !== 0 && known !== id
  }

  /** The rows of a table are being read. Until the last one, the topic follows no table. */
  expectRows(name: string): void {
    if (!this.needsSnapshot(name)) this.set(name, [0])
  }

  /** The topic has all rows of a table. */
  follow({ id, path, partitions }: NamedTable): void {
    const name = tableKey(path)
    this.leave(id, name)
    this.set(name, [id, ...partitions])
  }

  /** The stream has a change of a table under a name; null for a name that is not captured. */
  observeChange(id: number, name: string | null, { isMoved }: Pick<CurrentTable, 'isMoved'>): void {
    const known = name === null ? undefined : this.entries.get(name)?.[0]
    if (known === id) return
    const hadName = this.leave(id, name)
    if (name === null) return
    if (known === undefined) this.set(name, [isMoved || hadName ? 0 : id])
    else this.release(name)
  }

  /** A table has a name now. Returns whether it had another one, whose topic misses its changes from here on. */
  leave(id: number, name: string | null): boolean {
    const before = this.names.get(id)
    if (before === undefined || before === name) return false
    if (this.entries.get(before)?.[0] === id) this.release(before)
    return true
  }

  /** The partitions that the topics do not know yet. */
  newPartitions(tables: readonly CurrentTable[]): readonly Partition[] {
    return tables.flatMap(({ id, path, partitions }) => {
      const entry = partitions.length === 0 ? undefined : this.entries.get(tableKey(path))
      if (entry?.[0] !== id) return []
      const known = new Set(entry)
      return partitions.filter((one) => !known.has(one))
    })
  }

  /** Applies the captured tables of the catalog. Returns the names of those that have lost partitions, and are not read again for it. */
  compare(tables: readonly CurrentTable[], options: PartitionOptions): readonly string[] {
    const present = new Map(tables.map((table) => [tableKey(table.path), table]))
    for (const [name, [id]] of new Map(this.entries))
      if (present.get(name)?.id !== id || present.get(name)?.isPublished !== true) this.release(name)
    const shrunk: string[] = []
    for (const [name, table] of present) {
      const entry = this.entries.get(name)
      if (entry === undefined) this.add(name, table)
      else if (entry[0] > 0 && this.comparePartitions(table, entry, options)) shrunk.push(name)
    }
    const gone = [...this.entries.keys()].filter((name) => !present.has(name))
    for (const name of gone.slice(0, -MAX_GONE)) this.forget(name)
    return shrunk
  }

  /** Whether `compare` would change anything. */
  differs(tables: readonly CurrentTable[], options: PartitionOptions): boolean {
    const copy = new TopicTables(this.text)
    copy.compare(tables, options)
    return copy.text !== this.text
  }

  private add(name: string, table: CurrentTable): void {
    if (table.isMoved || (this.names.get(table.id) ?? name) !== name) this.set(name, [0])
    else if (table.isPublished) this.follow(table)
  }

  /** The stream has no events for rows that are attached or detached with a partition. Returns whether some stay in the topic. */
  private comparePartitions(table: CurrentTable, [id, ...known]: Entry, options: PartitionOptions): boolean {
    const name = tableKey(table.path)
    const present = new Set(table.partitions)
    const isShrunk = known.some((one) => !present.has(one))
    if (isShrunk && options.hasTruncations) this.release(name)
    else if (table.partitions.some((one) => options.filled.has(one))) this.set(name, [0])
    else if (isShrunk || known.length !== present.size) this.set(name, [id, ...table.partitions])
    return isShrunk && !options.hasTruncations
  }

  /** The topic of a name no longer follows its table. */
  release(name: string): void {
    const id = this.entries.get(name)?.[0] ?? 0
    if (id > 0) this.set(name, [-id])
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

export interface PartitionOptions {
  /** New partitions that have brought rows. */
  readonly filled: ReadonlySet<Partition>
  /** Only a truncate event can remove a partition's rows from a topic. */
  readonly hasTruncations: boolean
}

/** The name of a table, such as `public.orders`. Quotes keep `"a.b".c` and `a."b.c"` apart. */
export function tableKey(path: Path): string {
  return path.map((name) => (/[."]/.test(name) ? JSON.stringify(name) : name)).join('.')
}
