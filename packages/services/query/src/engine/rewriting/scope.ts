import { COLUMNS } from '../messages.ts'
import type { Term } from './terms.ts'

/** A table in a `from` clause. */
export interface Source {
  /** Where it begins in the statement. */
  readonly position: number
  /** The lowercase name by which columns refer to it; null for a join in parentheses. */
  readonly alias: string | null
  /** The topic or common table expression, in lowercase, or the first `select` of a subquery, or else null. */
  readonly table: string | Scope | null
}

export interface ColumnReference {
  readonly alias: string | null
  readonly name: string
}

/** An operand of an equality, and the columns that it uses. */
export interface Side {
  readonly term: Term
  readonly references: readonly ColumnReference[]
}

/** An `=` or `is` in a `where` or `on` clause. */
export interface Equality {
  /** Where its operator is in the statement. */
  readonly position: number
  readonly sides: readonly [Side, Side]
  /** The source to whose `on` clause it belongs, or null in `where`. */
  readonly joined: Source | null
}

/** A column of a select list, or `*` with the alias before it. */
type Output = string | { readonly star: string | null }

/** What has been read of one `select`: its tables, its columns, and the equalities that may join the tables. */
export class Scope {
  /** Where it begins in the statement. */
  readonly position: number
  readonly sources: Source[] = []
  readonly outputs: Output[] = []
  readonly references: ColumnReference[] = []
  readonly equalities: Equality[] = []
  hasOuterJoin = false
  /** Whether `using` or `natural` merges the columns of two sources. */
  hasMergedColumns = false
  private condition: Pick<Equality, 'joined'> | null = null

  constructor(position: number) {
    this.position = position
  }

  /** Reads a `where` or `on` clause. */
  readCondition<T>(clause: 'where' | 'on', read: () => T): T {
    const outer = this.condition
    this.condition = { joined: clause === 'on' ? (this.sources.at(-1) ?? null) : null }
    const result = read()
    this.condition = outer
    return result
  }

  addEquality(position: number, sides: Equality['sides']): void {
    if (this.condition !== null) this.equalities.push({ position, sides, ...this.condition })
  }
}

/** Resolves the names of a statement's tables and columns, once all of it has been read. */
export class Names {
  private readonly topics: readonly string[]
  /** The columns or the first `select` of each common table expression; null if its name is ambiguous. */
  private readonly commonTables = new Map<string, readonly string[] | Scope | null>()

  constructor(topics: readonly string[]) {
    this.topics = topics
  }

  addCommonTable(name: string, columns: readonly string[] | Scope | null): void {
    const isAmbiguous = this.commonTables.has(name) || this.findTopic(name) !== null
    this.commonTables.set(name, isAmbiguous ? null : columns)
  }

  topicOf({ table }: Source): string | null {
    return typeof table !== 'string' || this.commonTables.has(table) ? null : this.findTopic(table)
  }

  /** Returns the source of `scope` that has this column, or null if there is none or it is unknown. */
  sourceOf({ alias, name }: ColumnReference, scope: Scope): Source | null {
    if (alias === null && scope.hasMergedColumns) return null
    const hasColumn = (source: Source): boolean | undefined =>
      this.columnsOf(source)?.some((column) => column.toLowerCase() === name)
    const matches = (source: Source): boolean =>
      alias === null ? hasColumn(source) === true : source.alias === alias && hasColumn(source) !== false
    return scope.sources.find(matches) ?? null
  }

  /**
   * Returns the columns of a source, or null if they are unknown. `around` holds the queries that are being expanded.
   */
  columnsOf(source: Source, around: readonly Scope[] = []): readonly string[] | null {
    if (this.topicOf(source) !== null) return COLUMNS
    const query = typeof source.table === 'string' ? (this.commonTables.get(source.table) ?? null) : source.table
    if (!(query instanceof Scope)) return query
    if (around.includes(query)) return null
    const columns = query.outputs.flatMap((output) => {
      if (typeof output === 'string') return output
      if (query.hasMergedColumns) return null
      const covered = query.sources.filter(({ alias }) => output.star === null || alias === output.star)
      return covered.flatMap((inner) => this.columnsOf(inner, [...around, query]))
    })
    // SQLite renames a column whose name is taken.
    const distinct = new Set(columns.flatMap((name) => name?.toLowerCase() ?? []))
    return columns.length > 0 && distinct.size === columns.length ? (columns as readonly string[]) : null
  }

  private findTopic(name: string): string | null {
    return this.topics.find((topic) => topic.toLowerCase() === name) ?? null
  }
}
