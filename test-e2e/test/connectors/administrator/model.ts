import type { Draw } from '../../../../packages/connect/connect/test/draw.ts'

/** The table through which the administrator learns that the connector has caught up. */
export const MARKERS = 'markers'
export const SIGNALS = 'signals'
/** The partition with the number `n` holds the IDs from `n * PARTITION_IDS` on. */
export const PARTITION_IDS = 100

const TABLE_NAMES = ['orders', 'users', 'events', 'plans', 'invoices', 'carts', 'visits', 'refunds']
/** The topic names of these tables differ only in characters that a topic name cannot contain. */
const ODD_NAMES = ['会員', '商品']

export interface Column {
  name: string
  readonly kind: 'number' | 'text'
  isIndexed?: true
}

export interface Table {
  name: string
  /** The columns besides the key, `id`. */
  columns: Column[]
  /** The numbers of the partitions in ascending order. Empty if the table is not partitioned. */
  readonly partitions: number[]
  /** Whether `id` may have a second unique index. */
  hasWideKey?: true
}

export const PARTITION_SUFFIX = '_p[0-9]+'
export const partitionName = ({ name }: Table, partition: number): string => `${name}_p${partition}`
const rootOf = (name: string): string => name.replace(new RegExp(`${PARTITION_SUFFIX}$`), '')

/** What a change entitles the connector to do with a table. */
export type Reaction = 'repair' | 'reread'

/** What the administrator knows of a database. It has no rows, because the database itself is asked for those. */
export class Model {
  readonly draw: Draw
  readonly tables: Table[] = []
  /** The table names that the connector's lists leave out. */
  readonly excluded = new Set<string>()
  /** The partitions that never had rows outside of their table. They have no topic, so no status may name them. */
  readonly plainPartitions = new Set<string>()
  /** Whether the connector has no settings besides its connection and its tables. */
  readonly hasDefaults: boolean
  readonly hasOddNames: boolean
  /** A permission never expires, because a connector may take any time to notice a change. */
  private readonly allowed = { repair: new Set<string>(), reread: new Set<string>() }
  private readonly names: readonly string[]
  private readonly unusedNames: string[]
  private counter = 0

  constructor(draw: Draw) {
    this.draw = draw
    this.hasDefaults = this.oneIn(2)
    this.hasOddNames = this.oneIn(3)
    this.names = this.hasOddNames ? [...ODD_NAMES, ...TABLE_NAMES.slice(ODD_NAMES.length)] : TABLE_NAMES
    this.unusedNames = [...this.names]
    // A connector that finds two such tables at its start cannot know whether they have shared a topic.
    if (this.hasOddNames) for (const name of ODD_NAMES) this.allow('repair', name)
  }

  /** Whether the connector's lists match a table or partition. */
  isCaptured(name: string): boolean {
    return this.capturedNames.includes(rootOf(name))
  }

  /** The names that the connector captures, including those that no table has yet. */
  get capturedNames(): readonly string[] {
    return [MARKERS, SIGNALS, ...this.names.filter((name) => !this.excluded.has(name))]
  }

  /** Returns a number that no value or name has had. */
  next(): number {
    return ++this.counter
  }

  oneIn(count: number): boolean {
    return this.draw(1, count) === 1
  }

  pick<Item>(items: readonly [Item, ...Item[]]): Item
  pick<Item>(items: readonly Item[]): Item | undefined
  pick<Item>(items: readonly Item[]): Item | undefined {
    return items.length === 0 ? undefined : items[this.draw(0, items.length - 1)]
  }

  get nextName(): string | undefined {
    return this.unusedNames[0]
  }

  newName(): string | undefined {
    return this.unusedNames.shift()
  }

  newColumn(kind: Column['kind'] = this.pick(['number', 'text'])): Column {
    return { name: `${kind}${this.hasOddNames ? '$größe' : ''}_${this.next()}`, kind }
  }

  newValue({ kind }: Column): string {
    return kind === 'number' ? String(this.next()) : `'v${this.next()}'`
  }

  /** Draws from few IDs, so that changes often meet the same row. */
  drawId({ partitions }: Table, partition = this.pick(partitions) ?? 0): number {
    return partition * PARTITION_IDS + this.draw(1, 6)
  }

  allow(reaction: Reaction, name: string): void {
    this.allowed[reaction].add(name)
  }

  /** Notes that the log does not tell all that happened to these tables. */
  harm(...tables: readonly Pick<Table, 'name'>[]): void {
    for (const { name } of tables) for (const names of Object.values(this.allowed)) names.add(name)
  }

  allows(reaction: Reaction, name: string): boolean {
    const names = this.allowed[reaction]
    return names.has(name) || (names.has(rootOf(name)) && !this.plainPartitions.has(name))
  }
}
