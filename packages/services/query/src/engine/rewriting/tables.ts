import { type Catalog, queryOf, type Source, type Table } from './catalog.ts'
import { columnTypeOf, formsOf, type TableColumn } from './column-types.ts'
import type { Cursor } from './cursor.ts'
import { type ExpressionRewriter, QUERY, type StatementContext } from './expressions.ts'
import { findColumn, joinColumns, type ScopeColumn } from './scope.ts'
import { quoteIdentifier, RefusedExpression, type Term } from './terms.ts'

/** What the tables of a statement need from the rest of it. */
export interface TableContext extends Pick<StatementContext, 'clauses' | 'constructs' | 'lookups' | 'scope'> {
  readonly catalog: Catalog
  /** Reads the query with this position, up to the closing parenthesis. */
  table(position: number): { readonly sql: string; readonly columns: readonly TableColumn[] }
  /** Reads a `where` or `on` clause. */
  condition(): string
  /** Reads something that cannot use the sources of the current `select`, in a scope of its own. */
  nested<T>(read: () => T): T
}

/** A table that has to be filled with the rows of a subquery before the statement runs. */
export interface StoredQuery {
  readonly table: string
  readonly sql: string
}

interface WithClause {
  readonly position: number
  /** Empty until the clause has been read. */
  sql: string
}

/** A source up to its alias, and the name by which it is known without one. */
interface TableText {
  readonly sql: string
  readonly table: Table
  readonly name: string
}

const JOIN_WORD = /^(?:natural|left|right|full|outer|inner|cross|join|,)$/
const AFTER_TABLE = /^(?:on|using|not|where|group|having|window|order|limit|union|intersect|except)$/

/** Reads the clauses `with` and `from`. */
export class TableRewriter {
  /**
   * Whether every table so far is a topic. Only then does a column name such as `offset` imply the column's type,
   * because a subquery can give that name to any value.
   */
  readsOnlyTopics = true
  /** The `with` clauses around the cursor, the innermost last. */
  private withClauses: readonly WithClause[] = []
  private readonly stored = new Map<string, { readonly sql: string; readonly within: readonly WithClause[] }>()
  private readonly cursor: Cursor
  private readonly expressions: ExpressionRewriter
  private readonly context: TableContext

  constructor(cursor: Cursor, expressions: ExpressionRewriter, context: TableContext) {
    this.cursor = cursor
    this.expressions = expressions
    this.context = context
  }

  /** The subqueries that lookups need as tables, inner ones first. Complete once the statement has been read. */
  get storedQueries(): readonly StoredQuery[] {
    return Array.from(this.stored, ([table, { sql, within }]) => ({
      table,
      sql: within.reduceRight((inner, clause) => `${clause.sql} select * from (${inner})`, `select * from ${sql}`),
    }))
  }

  /** Reads a query. The names of its `with` clause end with it. */
  readQuery<T>(read: () => T): T {
    const { withClauses } = this
    const result = read()
    this.withClauses = withClauses
    return result
  }

  readWith(): string {
    const { cursor, context } = this
    const clause = { position: cursor.next.at, sql: '' }
    cursor.expect('with')
    const isRecursive = cursor.accept('recursive')
    if (isRecursive) context.constructs.add('recursive')
    this.withClauses = [...this.withClauses, clause]
    const tables = cursor.list(() => this.commonTable())
    context.catalog.commonTables.set(
      clause.position,
      Object.fromEntries(tables.map(({ name, query }) => [name, query])),
    )
    clause.sql = `with ${isRecursive ? 'recursive ' : ''}${tables.map(({ sql }) => sql).join(', ')}`
    return clause.sql
  }

  private commonTable(): { readonly name: string; readonly query: number; readonly sql: string } {
    const { cursor, context } = this
    const query = cursor.next.at
    const name = cursor.takeName()
    const names = cursor.word() === '(' ? this.columnList() : null
    const start = cursor.next
    while (cursor.word() !== '(') cursor.take()
    const keywords = cursor.since(start)
    const extras = context.catalog.extrasOf({ query }).map((extra) => extra.name)
    const list = names === null ? '' : `(${[...names.map(quoteIdentifier), ...extras].join()})`
    const sql = `${quoteIdentifier(name)}${list} ${keywords} ${this.subquery(query, names)}`
    return { name: name.toLowerCase(), query, sql }
  }

  private columnList(): readonly string[] {
    this.cursor.expect('(')
    const names = this.cursor.list(() => this.cursor.takeName())
    this.cursor.expect(')')
    return names
  }

  private subquery(query: number, names: readonly string[] | null): string {
    this.readsOnlyTopics = false
    this.cursor.expect('(')
    const { sql, columns } = this.context.table(query)
    this.cursor.expect(')')
    const named = names?.map((name, at) => ({ type: columnTypeOf({ sql: '' }), ...columns[at], name }))
    this.context.catalog.queries.set(query, named ?? columns)
    return `(${sql})`
  }

  /** Reads the table after `in`. */
  readList(): Term {
    const { sql, table } = this.table('first')
    const columns = this.context.catalog.columnsOf(table)
    const names = columns.map(({ name }) => (name === null ? '*' : quoteIdentifier(name)))
    return { sql: `(select ${names.join()} from ${sql})`, columns: columns.map(({ type }) => type) }
  }

  /** Reads what follows the keyword `from`. */
  readFrom(): string {
    const sources: Source[] = []
    const sql = this.joins(sources)
    this.context.catalog.sources.set(this.context.scope.position, sources)
    return sql
  }

  private joins(sources: Source[]): string {
    const { cursor } = this
    let sql = this.source(sources, 'inner')
    for (;;) {
      const words: string[] = []
      while (JOIN_WORD.test(cursor.word()) && !/^(?:join|,)$/.test(words.at(-1) ?? ''))
        words.push(cursor.take().toLowerCase())
      if (words.length === 0) return sql
      sql += ` ${this.join(sources, words)}`
    }
  }

  /** Reads a joined source and its condition. `using` and `natural` become `on`, so that our comparison rules apply. */
  private join(sources: Source[], words: readonly string[]): string {
    const { cursor, context } = this
    const left = joinColumns(sources, context.catalog)
    const table = this.source(
      sources,
      (['left', 'right', 'full'] as const).find((kind) => words.includes(kind)) ?? 'inner',
    )
    const written = `${words.join(' ')} ${table}`
    if (cursor.word() === 'on') return `${written} ${context.condition()}`
    const given = cursor.accept('using') ? this.columnList() : null
    if (given === null && !words.includes('natural')) return written
    if (given === null) context.constructs.add('natural')
    const source = sources.at(-1) as Source
    const right = joinColumns([source], context.catalog)
    if ([...left, ...right].some(({ name }) => name === null))
      return given === null ? written : `${written} using (${given.map(quoteIdentifier).join()})`
    const merged = (given ?? right.flatMap(({ name, isMerged }) => (isMerged === true ? [] : (name ?? []))))
      .map((name) => name.toLowerCase())
      .filter((name) => findColumn(left, null, name) !== undefined && findColumn(right, null, name) !== undefined)
    sources[sources.length - 1] = { ...source, merged }
    const equalities = merged.map((name, at) => {
      const [a, b] = [left, right].map((columns) => findColumn(columns, null, name)) as [ScopeColumn, ScopeColumn]
      const position = source.position + at / merged.length
      return context.scope.readCondition(() => this.expressions.equalitySql({ position, sides: [a, b] }, '='))
    })
    return `${words.filter((word) => word !== 'natural').join(' ')} ${table} on ${equalities.join(' and ') || 1}`
  }

  private source(sources: Source[], join: Source['join']): string {
    const { cursor, context } = this
    const position = cursor.next.at
    // Parentheses around the first sources change nothing.
    if (sources.length === 0 && cursor.word() === '(' && !QUERY.test(cursor.word(1))) {
      cursor.take()
      const sql = this.joins(sources)
      cursor.expect(')')
      const alias = this.alias()
      if (alias === null) return `(${sql})`
      if (sources.length > 1)
        throw new RefusedExpression('A join in parentheses cannot have an alias. Write (select … from …) instead.')
      sources[0] = { ...(sources.at(0) as Source), alias: alias.toLowerCase() }
      return `(${sql}) as ${quoteIdentifier(alias)}`
    }
    const { sql, table, name } = this.table(sources.length === 0 ? 'first' : 'joined')
    const alias = this.alias() ?? name
    cursor.accept('not', 'indexed')
    sources.push({ position, table, alias: alias.toLowerCase(), merged: [], join })
    const stored = context.lookups.find(({ source }) => source === position && queryOf(table) !== null)?.table
    if (stored === undefined) return `${sql} as ${quoteIdentifier(alias)}`
    if (!this.stored.has(stored)) this.stored.set(stored, { sql, within: this.withClauses })
    return `${quoteIdentifier(stored)} as ${quoteIdentifier(alias)}`
  }

  private alias(): string | null {
    const { cursor } = this
    const isNext = !(cursor.isAtEnd || AFTER_TABLE.test(cursor.word()) || JOIN_WORD.test(cursor.word()))
    return cursor.accept('as') || isNext ? cursor.takeName() : null
  }

  private table(place: 'first' | 'joined'): TableText {
    const { cursor, context } = this
    const start = cursor.next
    if (/^jsonb?_(?:each|tree)$/.test(cursor.word()) && cursor.word(1) === '(')
      return { sql: this.expressions.readTableFunction(place), table: 'json_each', name: start.text }
    if (cursor.word() === '(') {
      const query = start.at
      const sql = context.nested(() => (QUERY.test(cursor.word(1)) ? this.subquery(query, null) : this.group(query)))
      return { sql, table: { query }, name: `subquery ${query}` }
    }
    let name = cursor.takeName()
    const withClauses = cursor.word() === '.' ? [] : this.withClauses.map(({ position }) => position)
    while (cursor.accept('.')) name = cursor.takeName()
    const sql = cursor.since(start)
    if (!cursor.accept('(')) return { sql, table: context.catalog.findTable(name.toLowerCase(), withClauses), name }
    const values = context.clauses()
    cursor.expect(')')
    return { sql: `${sql}(${values})`, table: 'unknown', name }
  }

  /** Reads a join in parentheses, and turns it into a subquery, whose rows can be looked up. */
  private group(query: number): string {
    const { cursor, context } = this
    cursor.expect('(')
    const from = this.readFrom()
    cursor.expect(')')
    const all = joinColumns(context.scope.sources, context.catalog)
    if (all.some(({ name }) => name === null)) return `(${from})`
    const columns = all.map(({ alias, name, isMerged = false, term }, at) => ({
      name: `column ${at}`,
      type: columnTypeOf(term),
      forms: formsOf([term]),
      inner: { alias, name, isMerged },
    }))
    context.catalog.queries.set(query, columns)
    const terms = all.map(({ term }) => term)
    const items = terms.map(({ sql }, at) => `${sql} as "column ${at}"`)
    return `(select ${[...items, ...context.catalog.extraItems(query, terms)].join()} from ${from})`
  }
}
