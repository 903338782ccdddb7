// SQLite compares text byte by byte, and Node has no API for custom collations. So each statement is rewritten to
// compare, sort and group through the functions in `functions.ts`. The rest of the statement and the stored values are
// unchanged.
import { FUNCTIONS } from '../functions.ts'
import { type ColumnFormat, COLUMNS, type ShownNames } from '../messages.ts'
import { columnTypeOf, type ColumnType, ColumnTypes } from './column-types.ts'
import { Cursor } from './cursor.ts'
import { ExpressionRewriter, type StatementContext } from './expressions.ts'
import { Grouping, normalize } from './grouping.ts'
import { meetsOtherType, MIXED_JSON, typeOf } from './json-operands.ts'
import { findLookups, type Lookup, LookupWriter } from './lookups.ts'
import { Names, Scope } from './scope.ts'
import { type TableContext, type TableQuery, TableRewriter } from './tables.ts'
import {
  asCondition,
  hasDecimal,
  isRandom,
  quoteIdentifier,
  RefusedExpression,
  sortKeySql,
  type Term,
} from './terms.ts'

export interface RewriteOptions {
  readonly names?: ShownNames
  /** The topics that the statement reads. */
  readonly topics?: readonly string[]
  /** The lookups that the statement is to use, from an earlier result for the same statement. */
  readonly lookups?: readonly Lookup[]
}

export interface RewriteResult {
  readonly sql: string
  /** The functions, casts and keywords that the statement uses, named as in `VERIFIED`. */
  readonly constructs: ReadonlySet<string>
  /** The lookups that its joins and subqueries could use. */
  readonly lookups: readonly Lookup[]
  /**
   * The `order by` and `group by` terms that are left to SQLite, because they could not be resolved to an expression.
   */
  readonly inexactKeys: readonly string[]
  /** Returns the format of the result's column with this name. */
  formatOf(column: string): ColumnFormat
}

/** Limits the passes, in case columns that share a name keep changing each other's type. */
const MAX_PASSES = 20

/**
 * Rewrites a statement to use our comparison rules. SQLite must already have accepted the statement. Throws if the
 * rewriter cannot parse it.
 */
export function rewriteStatement(sql: string, options: RewriteOptions = {}): RewriteResult {
  const types = new ColumnTypes()
  // A column can be used before the subquery that defines it, so its type is known only in the next pass.
  for (let pass = 1; ; pass++) {
    const result = new StatementRewriter(sql, types, options).rewrite()
    if (!types.endPass() || pass === MAX_PASSES) return result
  }
}

/** An item of the select list, or null for `*`. */
type Item = { readonly term: Term; readonly name: string; readonly isNamed: boolean } | null

/** The parsed parts of a query that are needed to resolve its `group by` and `order by` terms. */
interface Query {
  /** The items of the query's first and last `select`. The first `select` names the result's columns. */
  first: readonly Item[] | null
  last: readonly Item[]
  firstScope: Scope | null
  isCompound: boolean
  isDistinct: boolean
  /** Whether the query's last `select` returns at most one row. */
  givesOneRow: boolean
}

function newQuery(): Query {
  return { first: null, last: [], firstScope: null, isCompound: false, isDistinct: false, givesOneRow: false }
}

const AFTER_ITEM = /^(?:,|from|where|group|having|window|order|limit|union|intersect|except)$/
const DIRECTION = /^(?:asc|desc|nulls|first|last)$/
/** The topic columns in which equal values are always spelled the same. */
const PLAIN_COLUMNS: readonly string[] = ['partition', 'offset', 'time']

class StatementRewriter implements StatementContext, TableContext {
  readonly constructs = new Set<string>()
  readonly names: ShownNames
  readonly types: ColumnTypes
  readonly tableNames: Names
  readonly lookups: LookupWriter
  grouping = new Grouping()
  scope = new Scope(-1)
  private readonly scopes: Scope[] = []
  private readonly inexactKeys = new Set<string>()
  private readonly cursor: Cursor
  private readonly expressions: ExpressionRewriter
  private readonly tables: TableRewriter

  constructor(sql: string, types: ColumnTypes, { names = new Map(), topics = [], lookups = [] }: RewriteOptions) {
    this.types = types
    this.names = names
    this.tableNames = new Names(topics)
    this.lookups = new LookupWriter(lookups)
    this.cursor = new Cursor(sql)
    this.expressions = new ExpressionRewriter(this.cursor, this)
    this.tables = new TableRewriter(this.cursor, this.expressions, this)
  }

  rewrite(): RewriteResult {
    const query = newQuery()
    const sql = this.clauses(query)
    const formatOf = (column: string): ColumnFormat => {
      // SQLite appends a number to a repeated name, as in `value:1`.
      const [, name = '', repeats = '0'] = /^(.*?)(?::(\d+))?$/s.exec(column.toLowerCase()) ?? []
      const item = query.first?.filter((candidate) => candidate?.name.toLowerCase() === name)[Number(repeats)]
      return item ? columnTypeOf(item.term).format : this.types.get(name).format
    }
    const lookups = this.scopes.flatMap((scope) => findLookups(scope, this.tableNames))
    return { sql, constructs: this.constructs, lookups, inexactKeys: [...this.inexactKeys], formatOf }
  }

  clauses(query = newQuery()): string {
    if (!/^(?:select|with|where)$/.test(this.cursor.word()) && !this.cursor.isAtEnd && hasDistance(this.cursor, 1))
      throw new RefusedExpression(
        'A range frame with a distance cannot take its order from a named window. Write "order by" before "range".',
      )
    const { grouping, scope } = this
    let sql = ''
    while (!this.cursor.isAtEnd)
      sql = this.cursor.accept('order', 'by') ? this.withOrderBy(sql, query) : `${sql} ${this.clause(query)}`
    this.endSelect(query)
    this.grouping = grouping
    this.scope = scope
    return sql
  }

  subquery(use: 'value' | 'list'): Term {
    const query = newQuery()
    const sql = this.clauses(query)
    if (use === 'value' && (query.isCompound || !query.givesOneRow) && !/ limit 1(?: offset .*)?$/i.test(sql))
      this.constructs.add('a subquery that may give several rows (only the first one is used)')
    const items = query.last.filter((item) => item !== null)
    const columns =
      items.length < query.last.length ? [this.types.unknown.holdsJson] : items.map(({ term }) => typeOf(term))
    const { isDecimal, format } = this.typeAt(query, 0)
    return { sql: `(${sql})`, columns, isDecimal, format }
  }

  table(): TableQuery {
    const query = newQuery()
    return { sql: this.clauses(query), first: query.firstScope, typeAt: (column) => this.typeAt(query, column) }
  }

  private typeAt({ first, last }: Query, column: number): ColumnType {
    if (first === null) return columnTypeOf({ sql: '' })
    const [own, other] = [last, first].map((items) => itemAt(items, String(column + 1)))
    if (!own || !other) return this.types.unknown
    return { ...columnTypeOf(own.term), isDecimal: hasDecimal([own.term, other.term]) }
  }

  condition(clause: 'where' | 'on'): string {
    const read = (): string => `${this.cursor.take()} ${asCondition(this.expressions.read())}`
    return this.grouping.ignoring(() => this.scope.readCondition(clause, read))
  }

  nested(read: () => string): string {
    const { scope } = this
    this.beginScope()
    const sql = read()
    this.scope = scope
    return sql
  }

  private beginScope(): void {
    this.scope = new Scope(this.cursor.next.at)
    this.scopes.push(this.scope)
  }

  private endSelect(query: Query): void {
    if (query.first === null) return
    query.givesOneRow ||= this.grouping.givesOneRow
    for (const name of this.grouping.ungrouped())
      if (this.aliasedItem(name, query) === undefined)
        this.constructs.add(`the ungrouped column ${name} (it comes from one row of each group)`)
  }

  /** Resolves a name in an expression to a select item. A topic column of the same name takes precedence. */
  private aliasedItem(name: string | undefined, { last }: Query): Item | undefined {
    if (this.tables.readsOnlyTopics && COLUMNS.some((column) => column === name)) return undefined
    return last.find((item) => item?.isNamed === true && item.name === name && item.term.column !== name)
  }

  /** Reads and rewrites the next clause, such as `where …`. Any other token is passed through unchanged. */
  private clause(query: Query): string {
    const { cursor, expressions } = this
    const word = cursor.word()
    if (word === 'select') return this.select(query)
    if (cursor.accept('with')) return `with ${this.tables.readWith()}`
    if (cursor.accept('from')) return `from ${this.tables.readFrom()}`
    if (word === 'where') return this.condition(word)
    if (word === 'having') return `${cursor.take()} ${asCondition(expressions.read())}`
    if (word === 'values') return `${cursor.take()} ${cursor.list(() => expressions.read().sql).join(', ')}`
    if (cursor.accept('group', 'by')) return `group by ${cursor.list(() => this.readGroupKey(query)).join()}`
    if (cursor.accept('partition', 'by'))
      return `partition by ${cursor.list(() => sortKeySql(expressions.read())).join()}`
    query.isCompound ||= /^(?:union|intersect|except)$/.test(word)
    if (!cursor.accept('(')) return cursor.take()
    const sql = this.clauses()
    cursor.expect(')')
    return `(${sql})`
  }

  private select(query: Query): string {
    const { cursor } = this
    this.endSelect(query)
    this.grouping = new Grouping()
    this.beginScope()
    // In `values … union select …`, the columns have the names that `values` gives them.
    if (!query.isCompound) query.firstScope = this.scope
    query.isDistinct = cursor.word(1) === 'distinct'
    const start = `${cursor.take()} ${/^(?:distinct|all)$/.test(cursor.word()) ? cursor.take() : ''}`
    const items = cursor.list(() => this.item())
    query.last = items.map(({ item }) => item)
    for (const [at, item] of query.last.entries()) {
      if (item === null) continue
      if (item.name !== item.term.column) this.types.define(item.name, columnTypeOf(item.term))
      // `union`, `intersect` and `except` compare the columns of their queries.
      const first = query.first?.[at]
      if (!first) continue
      if (meetsOtherType(first.term, item.term) || meetsOtherType(item.term, first.term))
        this.constructs.add(MIXED_JSON)
      if (item.term.isDecimal === true) this.types.define(first.name, { ...columnTypeOf(first.term), isDecimal: true })
    }
    query.first ??= query.last
    query.givesOneRow = cursor.word() !== 'from'
    if (query.last.includes(null)) this.grouping.addColumn('*')
    return `${start} ${items.map(({ sql }) => sql).join(', ')}`
  }

  /** Reads a select item. An item without an alias is named after its original text, not the rewritten SQL. */
  private item(): { readonly sql: string; readonly item: Item } {
    const { cursor } = this
    const start = cursor.next
    if (cursor.word() === '*' || (cursor.word(1) === '.' && cursor.word(2) === '*'))
      return { sql: this.star(), item: null }
    const term = this.expressions.read()
    if (cursor.isAtBracket) this.constructs.add('[…] after a value (it names the column, and selects no element)')
    if (cursor.accept('as') || !(cursor.isAtEnd || AFTER_ITEM.test(cursor.word()))) {
      const alias = cursor.takeName()
      this.scope.outputs.push(alias)
      return {
        sql: `${term.sql} as ${quoteIdentifier(alias)}`,
        item: { term, name: alias.toLowerCase(), isNamed: true },
      }
    }
    const name = term.column ?? cursor.since(start)
    this.scope.outputs.push(name)
    const keepsName = term.column !== undefined || (term.isCollated === true && !term.sql.includes('('))
    return {
      sql: keepsName ? term.sql : `${term.sql} as ${quoteIdentifier(name)}`,
      item: { term, name, isNamed: false },
    }
  }

  private star(): string {
    const { cursor, scope } = this
    const start = cursor.next
    const alias = cursor.word() === '*' ? null : cursor.takeName().toLowerCase()
    cursor.accept('.')
    cursor.expect('*')
    scope.outputs.push({ star: alias })
    return this.lookups.star(scope, alias) ?? cursor.since(start)
  }

  /** Reads an `order by` clause, and applies it to the SQL in `before`. */
  private withOrderBy(before: string, query: Query): string {
    const { cursor } = this
    const terms = cursor.list(() => {
      const term = this.readOrderTerm(query)
      let direction = ''
      while (DIRECTION.test(cursor.word())) direction += ` ${cursor.take()}`
      return { term, direction }
    })
    const by = (keys: readonly (string | null)[]): string =>
      `order by ${terms.map(({ term, direction }, at) => `${keys[at] ?? term.sql}${direction}`).join(', ')}`
    // A window frame such as `range 5 preceding` needs a numeric sort key.
    if (hasDistance(cursor)) return `${before} ${by(terms.map(({ term }) => `${FUNCTIONS.frameKey}(${term.sql})`))}`
    if (!query.isCompound) return `${before} ${by(terms.map(({ term }) => this.orderKey(term, query)))}`
    // A compound query can be sorted only by plain result columns, so wrap it in a subquery to apply sort keys. Leave a
    // recursive query alone, because its `order by` also controls the recursion.
    const names = terms.map(({ term }) => columnOfCompound(term, query))
    if (this.constructs.has('recursive') || names.includes(null)) {
      for (const { term } of terms) if (term.isCollated !== true) this.inexactKeys.add(term.sql)
      return `${before} ${by([])}`
    }
    return `select * from (${before}) ${by(names.map((name) => sortKeySql({ sql: quoteIdentifier(name as string) })))}`
  }

  private readOrderTerm({ last, isCompound, isDistinct }: Query): Term {
    const start = this.grouping.position
    const term = this.expressions.read()
    const isSelected = last.some(
      (item) => item === null || item.name === term.column || normalize(item.term) === normalize(term),
    )
    if (isSelected || isCompound) this.grouping.ignoreSince(start)
    else if (isDistinct && term.literal === undefined)
      this.constructs.add('"select distinct" in the order of another column (it comes from one of the equal rows)')
    return term
  }

  private readGroupKey(query: Query): string {
    const term = this.expressions.read()
    const item = /^\d+$/.test(term.sql) ? itemAt(query.last, term.sql) : this.aliasedItem(term.column, query)
    for (const key of [term, item?.term ?? term]) this.grouping.addKey(key)
    return this.groupKey(term, query)
  }

  private groupKey(term: Term, { last }: Query): string {
    if (!/^\d+$/.test(term.literal ?? '') || last.length === 0) return sortKeySql(term)
    const item = itemAt(last, term.literal as string)
    if (item === undefined) this.inexactKeys.add(term.sql)
    return keyOfItem(term, item)
  }

  /**
   * Returns the sort key for an `order by` term. If the term names both a select alias and a table column, the alias
   * wins, unlike in other clauses.
   */
  private orderKey(term: Term, query: Query): string {
    const named = query.last.find((item) => item?.isNamed === true && item.name === term.column)
    // With `select *`, do not wrap a plain column in the sort key function. In a join, SQLite accepts the bare name in
    // `order by`, but would find it ambiguous inside a function call.
    const isPlain = this.tables.readsOnlyTopics && PLAIN_COLUMNS.includes(term.column ?? '')
    if (named === undefined && isPlain && query.last.includes(null)) return term.sql
    return named === undefined || term.sql.includes('.') ? this.groupKey(term, query) : keyOfItem(term, named)
  }
}

/** Whether a frame such as `range 5 preceding` comes after the next `skipped` tokens. */
function hasDistance(cursor: Cursor, skipped = 0): boolean {
  const frame = Array.from({ length: 6 }, (_, ahead) => cursor.word(skipped + ahead)).join(' ')
  return /^range (?!(?:between (?:unbounded preceding|current row) and )?(?:unbounded|current)\b)/.test(frame)
}

/**
 * Resolves a column position, as in `order by 2`, to a select item. Returns undefined if there is a `*` at or before
 * that position, because the number of columns that `*` expands to is unknown.
 */
function itemAt(items: readonly Item[], number: string): Item | undefined {
  const first = items.slice(0, Number(number))
  return first.includes(null) ? undefined : first.at(-1)
}

/**
 * Returns the sort key for the select item that `term` refers to. If the item is non-deterministic, returns `term`
 * unchanged, because the sort key would evaluate the item a second time.
 */
function keyOfItem(term: Term, item: Item | undefined): string {
  if (item === undefined || item === null) return term.sql
  return item.term.isCollated === true || isRandom(item.term) ? term.sql : sortKeySql(item.term)
}

/** Resolves a term to a column name of a compound query, or returns null. */
function columnOfCompound(term: Term, { first }: Query): string | null {
  const items = first ?? []
  const item = /^\d+$/.test(term.literal ?? '')
    ? itemAt(items, term.literal as string)
    : items.find(
        (candidate) => candidate !== null && (candidate.name === term.column || candidate.term.sql === term.sql),
      )
  if (item === undefined || item === null) return items.includes(null) ? (term.column ?? null) : null
  return items.find((candidate) => candidate?.name === item.name) === item ? item.name : null
}
