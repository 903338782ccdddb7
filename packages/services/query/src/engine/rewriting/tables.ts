import { type ColumnType, type ColumnTypes } from './column-types.ts'
import type { Cursor } from './cursor.ts'
import { type ExpressionRewriter, QUERY, type StatementContext } from './expressions.ts'
import type { Names, Scope, Source } from './scope.ts'
import { quoteIdentifier } from './terms.ts'

/** A query that is used as a table. */
export interface TableQuery {
  /** Its SQL, without parentheses. */
  readonly sql: string
  /** Its first `select`, or null for `values`. */
  readonly first: Scope | null
  typeAt(column: number): ColumnType
}

/** What the tables of a statement need from the rest of it. */
export interface TableContext extends Pick<StatementContext, 'clauses' | 'constructs' | 'lookups' | 'scope'> {
  readonly types: ColumnTypes
  readonly tableNames: Names
  /** Reads a query, up to the closing parenthesis. */
  table(): TableQuery
  /** Reads a `where` or `on` clause. */
  condition(clause: 'where' | 'on'): string
  /** Reads something in a scope of its own. */
  nested(read: () => string): string
}

const JOIN_WORD = /^(?:natural|left|right|full|outer|inner|cross|not|indexed)$/
const AFTER_TABLE = /^(?:,|join|on|using|where|group|having|window|order|limit|union|intersect|except)$/

/** Reads the clauses `with` and `from`. */
export class TableRewriter {
  /**
   * Whether every table so far is a topic. Only then does a column name such as `offset` imply the column's type,
   * because a subquery can give that name to any value.
   */
  readsOnlyTopics = true
  private readonly cursor: Cursor
  private readonly expressions: ExpressionRewriter
  private readonly context: TableContext

  constructor(cursor: Cursor, expressions: ExpressionRewriter, context: TableContext) {
    this.cursor = cursor
    this.expressions = expressions
    this.context = context
  }

  /** Reads what follows the keyword `with`. */
  readWith(): string {
    const isRecursive = this.cursor.accept('recursive')
    if (isRecursive) this.context.constructs.add('recursive')
    return `${isRecursive ? 'recursive ' : ''}${this.cursor.list(() => this.commonTable()).join(', ')}`
  }

  private commonTable(): string {
    const { cursor, context } = this
    const start = cursor.next
    cursor.take()
    const columns = cursor.word() === '(' ? this.columnList() : null
    while (cursor.word() !== '(') cursor.take()
    const head = cursor.since(start)
    const query = this.subquery()
    for (const [at, name] of columns?.entries() ?? []) context.types.define(name.toLowerCase(), query.typeAt(at))
    context.tableNames.addCommonTable(start.text.toLowerCase(), columns ?? query.first)
    return `${head} (${query.sql})`
  }

  private columnList(): readonly string[] {
    this.cursor.expect('(')
    const names = this.cursor.list(() => this.cursor.takeName())
    this.cursor.expect(')')
    return names
  }

  private subquery(): TableQuery {
    this.readsOnlyTopics = false
    this.cursor.expect('(')
    const query = this.context.table()
    this.cursor.expect(')')
    return query
  }

  /** Reads what follows the keyword `from`. */
  readFrom(): string {
    const { cursor, context } = this
    const parts = [this.source('first')]
    for (;;) {
      const word = cursor.word()
      if (word === ',' || word === 'join') parts.push(cursor.take(), this.source('joined'))
      else if (word === 'on') parts.push(context.condition('on'))
      else if (word === 'using') parts.push(this.using())
      else if (JOIN_WORD.test(word)) parts.push(cursor.take())
      else return parts.join(' ')
      if (word === 'natural') context.constructs.add(word)
      context.scope.hasMergedColumns ||= word === 'natural' || word === 'using'
      context.scope.hasOuterJoin ||= /^(?:left|right|full)$/.test(word)
    }
  }

  private using(): string {
    if (!this.readsOnlyTopics) this.context.constructs.add('"using" with a subquery (5 does not match "5")')
    return `${this.cursor.take()} (${this.columnList().map(quoteIdentifier).join()})`
  }

  private source(place: 'first' | 'joined'): string {
    const { cursor, context } = this
    const position = cursor.next.at
    const { sql, table, alias: ownName } = this.table(place)
    const hasAlias =
      cursor.accept('as') || !(cursor.isAtEnd || AFTER_TABLE.test(cursor.word()) || JOIN_WORD.test(cursor.word()))
    const name = hasAlias ? cursor.takeName() : ownName
    const source = { position, table, alias: name?.toLowerCase() ?? null }
    context.scope.sources.push(source)
    return name === null ? sql : `${context.lookups.source(source, sql)} as ${quoteIdentifier(name)}`
  }

  /** Reads a source up to its alias. The result has the name by which it is known without one. */
  private table(place: 'first' | 'joined'): Omit<Source, 'position'> & { readonly sql: string } {
    const { cursor, context } = this
    const start = cursor.next
    if (/^jsonb?_(?:each|tree)$/.test(cursor.word()) && cursor.word(1) === '(')
      return { sql: this.expressions.readTableFunction(place), table: null, alias: start.text }
    if (cursor.word() === '(' && QUERY.test(cursor.word(1))) {
      const { sql, first } = this.subquery()
      return { sql: `(${sql})`, table: first, alias: `subquery ${start.at}` }
    }
    if (cursor.accept('(')) {
      const joins = context.nested(() => this.readFrom())
      cursor.expect(')')
      return { sql: `(${joins})`, table: null, alias: null }
    }
    let alias = cursor.takeName()
    while (cursor.accept('.')) alias = cursor.takeName()
    const sql = cursor.since(start)
    if (!cursor.accept('(')) return { sql, table: alias.toLowerCase(), alias }
    const values = context.clauses()
    cursor.expect(')')
    return { sql: `${sql}(${values})`, table: null, alias }
  }
}
