import { type Catalog, extraName, type Source } from './catalog.ts'
import {
  type ColumnName,
  columnTypeOf,
  commonColumnType,
  elementForms,
  formsOf,
  type Output,
  TOPIC_COLUMNS,
} from './column-types.ts'
import { asJsonElement, asText, quoteIdentifier, type Term } from './terms.ts'

/** An operand of an equality. */
export interface Side {
  readonly term: Term
  /** The positions of the sources whose columns it uses; null for a name that belongs to no source. */
  readonly references: readonly (number | null)[]
}

/** An `=` or `is` in a `where` or `on` clause. */
export interface Equality {
  /** Identifies it by its place in the statement. */
  readonly position: number
  readonly sides: readonly [Side, Side]
}

/** A column that the expressions of a `select` can use. */
export interface ScopeColumn extends ColumnName, Side {
  /** Whether SQLite cannot find the column by its name in the rewritten statement. */
  readonly isRenamed?: boolean
}

/** The names that one `select` can use, and the equalities that may join its tables. */
export class Scope {
  /** Where it begins in the statement. */
  readonly position: number
  /** The `select` whose columns a correlated subquery can use. */
  readonly parent: Scope | null
  readonly references: (number | null)[] = []
  readonly equalities: Equality[] = []
  /** The select list, once it has been read. */
  outputs: readonly Output[] = []
  private readonly catalog: Catalog
  private isInCondition = false

  constructor(position: number, parent: Scope | null, catalog: Catalog) {
    this.position = position
    this.parent = parent
    this.catalog = catalog
  }

  get sources(): readonly Source[] {
    return this.catalog.sources.get(this.position) ?? []
  }

  /** Whether the rows of one of its tables meet those of another, or those of a surrounding `select`. */
  get matchesTables(): boolean {
    return this.ownTables > 0 && this.tables > 1
  }

  private get ownTables(): number {
    return this.sources.filter(({ table }) => table !== 'json_each').length
  }

  private get tables(): number {
    return this.ownTables + (this.parent?.tables ?? 0)
  }

  /** Reads a `where` or `on` clause. */
  readCondition<T>(read: () => T): T {
    const wasInCondition = this.isInCondition
    this.isInCondition = true
    const result = read()
    this.isInCondition = wasInCondition
    return result
  }

  addEquality(equality: Equality): void {
    if (this.isInCondition) this.equalities.push(equality)
  }

  /**
   * Resolves a name as SQLite does: to a column of a source, or else to an alias of the select list, or else in the
   * surrounding `select`. `sql` is the name as it is written.
   */
  resolve(alias: string | null, name: string, sql: string): Side {
    const column = findColumn(joinColumns(this.sources, this.catalog), alias, name)
    if (column !== undefined) {
      const term = { ...column.term, declaredName: column.name ?? name, ...(column.isRenamed !== true && { sql }) }
      return { ...column, term }
    }
    const output = alias === null ? this.outputs.find((own) => own.name?.toLowerCase() === name) : undefined
    if (output !== undefined) {
      const { text, json } = output.term
      return {
        term: { sql, ...columnTypeOf(output.term), ...(text && { text }), ...(json && { json }) },
        references: [null],
      }
    }
    const type = TOPIC_COLUMNS.find((own) => own.name === name)?.type
    return this.parent?.resolve(alias, name, sql) ?? { term: { sql, ...type }, references: [null] }
  }

  /** Returns the columns of `*` or `alias.*`, and their SQL if SQLite would expand the star differently. */
  expand(alias: string | null): { readonly outputs: readonly Output[]; readonly sql: string | null } {
    const { sources, catalog } = this
    const all = joinColumns(sources, catalog)
    const outputs = all.filter((column) => (alias === null ? column.isMerged !== true : column.alias === alias))
    const differs =
      all.some(({ isRenamed }) => isRenamed === true) || sources.some(({ table }) => catalog.extrasOf(table).length > 0)
    const items = outputs.map(({ name, term }) =>
      name === null ? term.sql : `${term.sql} as ${quoteIdentifier(name)}`,
    )
    if (outputs.length === 0) return { outputs: [{ name: null, term: { sql: '*' } }], sql: null }
    return { outputs, sql: differs ? items.join(', ') : null }
  }
}

export function findColumn(all: readonly ScopeColumn[], alias: string | null, name: string): ScopeColumn | undefined {
  return all.find(
    (column) => column.name?.toLowerCase() === name && (alias === null ? !column.isMerged : column.alias === alias),
  )
}

/** Returns the columns of joined sources, in the order of `*`. */
export function joinColumns(sources: readonly Source[], catalog: Catalog): readonly ScopeColumn[] {
  let all: readonly ScopeColumn[] = []
  for (const source of sources) {
    const own = sourceColumns(source, catalog)
    const pairs = source.merged.map((name) => [findColumn(all, null, name), findColumn(own, null, name)] as const)
    all = [...all, ...own].flatMap((column) => {
      const [left, right] = pairs.find((pair) => pair.includes(column)) ?? []
      if (left === undefined || right === undefined) return column
      const hidden = { ...column, isMerged: true }
      return column === left ? [mergeColumns(left, right, source), hidden] : hidden
    })
  }
  return all
}

function sourceColumns({ position, alias, table }: Source, catalog: Catalog): readonly ScopeColumn[] {
  const prefix = `${quoteIdentifier(alias)}.`
  return catalog.columnsOf(table).map(({ name, type, forms = [], inner }, at) => {
    const term = {
      sql: prefix + (name === null ? '*' : quoteIdentifier(name)),
      ...type,
      ...(table === 'json_each' && name === 'value' && elementForms(prefix)),
      ...(forms.includes('text') && { text: prefix + extraName(table, at, 'text') }),
      ...(forms.includes('json') && { json: `json(${prefix}${extraName(table, at, 'json')})` }),
    }
    return { alias, name, ...inner, term, references: [position], isRenamed: inner !== undefined }
  })
}

/** Returns the column that `using` makes of two. */
function mergeColumns(left: ScopeColumn, right: ScopeColumn, { join }: Source): ScopeColumn {
  const name = { alias: null, name: left.name, isRenamed: true }
  if (join !== 'full') return { ...(join === 'right' ? right : left), ...name }
  const terms = [left.term, right.term]
  const either = (write: (term: Term) => string): string => `coalesce(${terms.map(write).join()})`
  const forms = formsOf(terms)
  const term = {
    sql: either(({ sql }) => sql),
    ...commonColumnType(terms),
    ...(forms.includes('text') && { text: either(asText) }),
    ...(forms.includes('json') && { json: either(asJsonElement) }),
  }
  return { ...name, term, references: [...left.references, ...right.references] }
}
