import type { CurrentTable } from './current-tables.ts'
import { packJson, unpackJson } from './topic-tables.ts'

type Listed = Pick<CurrentTable, 'id' | 'entries'>

/**
 * The tables of the database, captured or not, and their publication entries, as of the last catalog search. Offsets
 * store them, so that the connector can tell what is new even after a restart.
 */
export class KnownTables {
  private readonly ids: Set<number>
  private written: string | null

  constructor(text: string) {
    const { steps } = unpackJson(text) as { readonly steps: readonly number[] }
    let id = 0
    this.ids = new Set(steps.map((step) => (id += step)))
    this.written = text
  }

  static textOf(tables: readonly Listed[]): string {
    return pack(idsOf(tables))
  }

  /** The serialized state, for storing in an offset. */
  get text(): string {
    return (this.written ??= pack(this.ids))
  }

  has(id: number): boolean {
    return this.ids.has(id)
  }

  /** Whether only new entries publish a table: it is newly published, or has a new row filter or column list. */
  hasNewEntry({ entries }: Listed): boolean {
    return entries.length > 0 && !entries.some((entry) => this.ids.has(entry))
  }

  add(table: Listed): void {
    const { size } = this.ids
    for (const id of idsOf([table])) this.ids.add(id)
    if (this.ids.size > size) this.written = null
  }

  /** The IDs that a catalog search lacks. Call this before streaming goes on, because it can add newer tables. */
  goneFrom(tables: readonly Listed[]): ReadonlySet<number> {
    const present = idsOf(tables)
    return new Set([...this.ids].filter((id) => !present.has(id)))
  }

  update(tables: readonly Listed[], gone: ReadonlySet<number>): void {
    for (const id of gone) this.ids.delete(id)
    for (const id of idsOf(tables)) this.ids.add(id)
    this.written = null
  }
}

function idsOf(tables: readonly Listed[]): Set<number> {
  return new Set(tables.flatMap(({ id, entries }) => [id, ...entries]))
}

/** Stores the differences between the sorted IDs, because they compress well. */
function pack(ids: ReadonlySet<number>): string {
  const sorted = [...ids].sort((one, other) => one - other)
  return packJson({ steps: sorted.map((id, at) => id - (sorted[at - 1] ?? 0)) })
}
