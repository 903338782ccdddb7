// Orders the statements of a transaction. Changes keep their original order only where a constraint depends on it:
//
// | The table has | Its changes keep their order |
// |---|---|
// | only its key | within each row |
// | a second unique index | within the table |
// | foreign keys | within the table; parents go first, unless they remove a referenced value |
// | triggers, or a cycle of foreign keys | across all tables |
import { getOrInsert } from '@millrace/base'
import type { Constraints, Reference, TableName, Write } from '../database/database.ts'
import { plainName } from '../database/table-name.ts'
import type { SinkSettings } from './sink-config.ts'
import { type Row, TableBatch } from './table-batch.ts'

export interface RowChange {
  readonly table: TableName
  readonly operation: 'write' | 'delete'
  readonly row: Row
}

interface TableOrder {
  readonly table: TableName
  readonly isOrdered: boolean
  /** Whether the table's changes may depend on changes to other tables. */
  readonly isLinked: boolean
  /** The columns that foreign keys point to. */
  readonly referenced: readonly string[]
  /** The table's position in the write order, which is always after its parent tables. */
  readonly rank: number
}

/** Turns the changes of a transaction into as few statements as the constraints of its tables allow. */
export class WriteOrder {
  private readonly tables = new Map<TableName, TableOrder>()
  /** Whether all changes must keep their original order. */
  private readonly isStrict: boolean

  constructor(constraints: ReadonlyMap<TableName, Constraints>) {
    const all = [...constraints.values()]
    const references = all.flatMap((entry) => entry.references)
    const sorted = parentsFirst([...constraints.keys()], references)
    this.isStrict = sorted === null || all.some(({ hasUnknownEffects }) => hasUnknownEffects)
    // Several topics can map to the same table.
    const byName = new Map<string, TableOrder>()
    for (const [table, own] of constraints) {
      const referenced = references
        .filter(({ parent }) => isSameName(parent, table.name))
        .map((reference) => reference.parentColumn)
      const isLinked = this.isStrict || referenced.length > 0 || own.references.length > 0
      const isOrdered = isLinked || own.hasSecondUniqueIndex
      const order = { table, isOrdered, isLinked, referenced, rank: sorted?.indexOf(table) ?? 0 }
      this.tables.set(
        table,
        getOrInsert(byName, plainName(table), () => order),
      )
    }
  }

  /** Whether any table is sensitive to the order of changes to different rows. */
  get isSensitive(): boolean {
    return [...this.tables.values()].some(({ isOrdered }) => isOrdered)
  }

  statements(changes: readonly RowChange[], mode: SinkSettings['mode']): readonly Write[] {
    return this.stages(changes).flatMap((stage) =>
      [...Map.groupBy(stage, (change) => this.orderOf(change))]
        .toSorted(([one], [other]) => one.rank - other.rank)
        .flatMap(([order, own]) => tableStatements(order, own, mode)),
    )
  }

  /** Splits the changes into stages, each of which can be written table by table. */
  private stages(changes: readonly RowChange[]): readonly (readonly RowChange[])[] {
    const independent: RowChange[] = []
    const stages: RowChange[][] = [[]]
    let lastBarrier: TableOrder | null = null
    for (const change of changes) {
      const order = this.orderOf(change)
      if (!order.isLinked) {
        independent.push(change)
        continue
      }
      const barrier = this.isStrict || mayAffectChildren(change, order) ? order : null
      if (barrier !== lastBarrier) stages.push([])
      lastBarrier = barrier
      stages.at(-1)?.push(change)
    }
    return [independent, ...stages]
  }

  private orderOf({ table }: RowChange): TableOrder {
    return this.tables.get(table) as TableOrder
  }
}

/**
 * Whether the change may remove a value that a foreign key points to. An insert or update leaves the row's key intact,
 * so it counts only if a foreign key points to a column outside that key.
 */
function mayAffectChildren({ operation, row }: RowChange, { referenced }: TableOrder): boolean {
  if (operation === 'delete') return referenced.length > 0
  const key = row.columns.slice(0, row.keyLength)
  return key.length > 0 && !referenced.every((column) => key.some(({ name }) => isSameName(name, column)))
}

function tableStatements(
  { table, isOrdered }: TableOrder,
  changes: readonly RowChange[],
  mode: SinkSettings['mode'],
): readonly Write[] {
  const batches: TableBatch[] = []
  for (const { operation, row } of changes) {
    if (batches.at(-1)?.continues(operation, row) !== true) batches.push(new TableBatch(table, { mode, isOrdered }))
    batches.at(-1)?.[operation](row)
  }
  return batches.flatMap((batch) => batch.statements())
}

/** Sorts the tables topologically. Returns null if their foreign keys form a cycle of several tables. */
function parentsFirst(tables: readonly TableName[], references: readonly Reference[]): readonly TableName[] | null {
  const byChild = Map.groupBy(references, ({ child }) => child.toLowerCase())
  const sorted: TableName[] = []
  for (let left = tables; left.length > 0; left = left.filter((table) => !sorted.includes(table))) {
    const waits = (table: TableName): boolean =>
      (byChild.get(table.name.toLowerCase()) ?? []).some(({ parent }) =>
        left.some((other) => other !== table && isSameName(other.name, parent)),
      )
    const ready = left.filter((table) => !waits(table))
    if (ready.length === 0) return null
    sorted.push(...ready)
  }
  return sorted
}

function isSameName(one: string, other: string): boolean {
  return one === other || one.toLowerCase() === other.toLowerCase()
}
