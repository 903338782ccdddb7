import type { Client } from 'pg'
import { queryWithTimeout } from '../server/connection.ts'

export interface ForeignKey {
  /** The OID of the referenced table. */
  readonly parent: number
  /** The OID of the referencing table. */
  readonly child: number
  readonly childPath: readonly [string, string]
  /** Whether deleting a parent row deletes or changes the rows that reference it. */
  readonly cascades: boolean
}

type KeyFilter = (key: ForeignKey) => boolean

const isCascading: KeyFilter = ({ cascades }) => cascades

const FOREIGN_KEYS = `
  SELECT confrelid AS parent, conrelid AS child, ARRAY[nspname, relname]::text[] AS "childPath",
    confdeltype IN ('c', 'n', 'd') AS cascades
  FROM pg_constraint JOIN pg_class c ON c.oid = conrelid JOIN pg_namespace n ON n.oid = relnamespace
  WHERE contype = 'f'`

/**
 * The foreign keys of the source database. If a downstream database has the same foreign keys, truncating a table there
 * also removes the rows that reference it, so the connector must send those rows again.
 */
export class ForeignKeys {
  private readonly byChild: ReadonlyMap<number, readonly ForeignKey[]>
  private readonly keys: readonly ForeignKey[]

  constructor(keys: readonly ForeignKey[]) {
    this.keys = keys
    this.byChild = Map.groupBy(keys, ({ child }) => child)
  }

  static async read(sql: Client): Promise<ForeignKeys> {
    return new ForeignKeys((await sql.query<ForeignKey>(queryWithTimeout(FOREIGN_KEYS))).rows)
  }

  /**
   * Sorts parent tables before their children. Sorting by ancestor count works because, outside of cycles, a table has
   * more ancestors than any of its parents.
   */
  parentsFirst<One>(tables: readonly One[], idOf: (table: One) => number): One[] {
    const count = (table: One, follows: KeyFilter): number => this.withAncestors(idOf(table), follows).size
    return tables
      .map((table) => ({ table, all: count(table, () => true), cascading: count(table, isCascading) }))
      .toSorted((one, other) => one.all - other.all || one.cascading - other.cascading)
      .map(({ table }) => table)
  }

  /**
   * Returns the tables that a delete from this table cascades to. Tables that cascade back to this table are excluded,
   * because the tables would trigger each other's rereads forever.
   */
  dependents(id: number): readonly ForeignKey['childPath'][] {
    const cascading = this.keys.filter(isCascading)
    const ancestors = this.withAncestors(id, isCascading)
    return cascading.filter(({ parent, child }) => parent === id && !ancestors.has(child)).map((key) => key.childPath)
  }

  private withAncestors(id: number, follows: KeyFilter): ReadonlySet<number> {
    const found = new Set([id])
    for (const tableId of found)
      for (const key of this.byChild.get(tableId) ?? []) if (follows(key)) found.add(key.parent)
    return found
  }
}
