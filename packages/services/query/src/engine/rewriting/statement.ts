// SQLite compares text byte by byte, and Node has no API for custom collations. So each statement is rewritten to
// compare, sort and group through the functions in `functions.ts`. The rest of the statement and the stored values are
// unchanged.
import { tokenize } from '../../tokens.ts'
import { FUNCTIONS } from '../functions.ts'
import { COLUMNS, type ShownNames } from '../messages.ts'
import { Cursor } from './cursor.ts'
import { ExpressionRewriter, type StatementContext } from './expressions.ts'
import { Grouping, normalize } from './grouping.ts'
import { ColumnTypes, type HoldsJson, meetsOtherType, MIXED_JSON, typeOf } from './json-operands.ts'
import { asCondition, DECIMAL_TYPE, isRandom, RefusedExpression, sortKeySql, type Term } from './terms.ts'
import { SPECIAL_CLAUSE } from './verified.ts'

export interface RewriteResult {
  readonly sql: string
  /** The functions, casts and keywords that the statement uses, named as in `VERIFIED`. */
  readonly constructs: ReadonlySet<string>
  /**
   * The join columns that are left to SQLite's comparison, which can miss equal values that are spelled differently.
   */
  readonly inexactJoins: readonly string[]
  /**
   * The `order by` and `group by` terms that are left to SQLite, because they could not be resolved to an expression.
   */
  readonly inexactKeys: readonly string[]
}

/**
 * Rewrites a statement to use our comparison rules. SQLite must already have accepted the statement. Throws if the
 * rewriter cannot parse it.
 *
 * Equality tests on `indexed` columns are left unchanged, so that joins can still use SQLite's automatic index.
 * Equality tests on `keyed` columns follow our rules, and use an index on the normalized join keys.
 */
export function rewriteStatement(
  sql: string,
  indexed: ReadonlySet<string>,
  keyed: ReadonlySet<string> = new Set(),
  names: ShownNames = new Map(),
): RewriteResult {
  const types = new ColumnTypes()
  // A column can be used before the subquery that defines it, so a statement with JSON columns takes several passes.
  for (;;) {
    const statement = new StatementRewriter(sql, { indexed, keyed, names, types })
    const rewritten = statement.clauses()
    if (types.endPass()) continue
    const { constructs, inexactJoins, inexactKeys } = statement
    return { sql: rewritten, constructs, inexactJoins: [...inexactJoins], inexactKeys: [...inexactKeys] }
  }
}

interface RewriteOptions {
  readonly indexed: ReadonlySet<string>
  readonly keyed: ReadonlySet<string>
  readonly names: ShownNames
  readonly types: ColumnTypes
}

/** An item of the select list, or null for `*`. */
type Item = { readonly term: Term; readonly name: string; readonly isNamed: boolean } | null

/** The parsed parts of a query that are needed to resolve its `group by` and `order by` terms. */
interface Query {
  /** The items of the query's first and last `select`. The first `select` names the result's columns. */
  first: readonly Item[] | null
  last: readonly Item[]
  isCompound: boolean
  isDistinct: boolean
  /** Whether the query's last `select` returns at most one row. */
  givesOneRow: boolean
  /** The names in `with name(a, b) as`, until the query that they belong to has been read. */
  columnList: readonly string[]
}

function newQuery(): Query {
  return { first: null, last: [], isCompound: false, isDistinct: false, givesOneRow: false, columnList: [] }
}

const AFTER_ITEM = /^(?:,|from|where|group|having|window|order|limit|union|intersect|except)$/
const DIRECTION = /^(?:asc|desc|nulls|first|last)$/
/** The topic columns in which equal values are always spelled the same. */
const PLAIN_COLUMNS: readonly string[] = ['partition', 'offset', 'time']

class StatementRewriter implements StatementContext {
  readonly inexactJoins = new Set<string>()
  readonly inexactKeys = new Set<string>()
  readonly constructs = new Set<string>()
  readonly hasDecimals: boolean
  readonly names: ShownNames
  grouping = new Grouping()
  /** The aliases that the statement has defined so far. */
  private readonly aliases = new Set<string>()
  private readonly types: ColumnTypes
  private readonly cursor: Cursor
  private readonly expressions: ExpressionRewriter
  private readonly indexed: ReadonlySet<string>
  private readonly keyed: ReadonlySet<string>
  /**
   * Whether every table in the statement is a topic. Only then does a column name such as `offset` imply the column's
   * type, because a subquery can give that name to any value.
   */
  private readsOnlyTopics = true

  constructor(sql: string, { indexed, keyed, names, types }: RewriteOptions) {
    this.types = types
    this.names = names
    this.hasDecimals = DECIMAL_TYPE.test(sql) || mayHaveFieldColumns(sql)
    this.cursor = new Cursor(sql)
    this.expressions = new ExpressionRewriter(this.cursor, this)
    this.indexed = indexed
    this.keyed = keyed
  }

  isKeyed(a: Term, b: Term): boolean {
    return a.isCollated !== true && b.isCollated !== true && [a, b].some(({ column = '' }) => this.keyed.has(column))
  }

  isIndexed(a: Term, b: Term): boolean {
    const column = [a.column, b.column].find((name) => name !== undefined && this.indexed.has(name))
    if (column === undefined || a.literal !== undefined || b.literal !== undefined) return false
    const isPlain = PLAIN_COLUMNS.includes(column) && a.column === b.column
    if (!isPlain || this.aliases.has(column)) this.inexactJoins.add(column)
    return true
  }

  clauses(query = newQuery()): string {
    if (!/^(?:select|with|where)$/.test(this.cursor.word()) && !this.cursor.isAtEnd && hasDistance(this.cursor, 1))
      throw new RefusedExpression(
        'A range frame with a distance cannot take its order from a named window. Write "order by" before "range".',
      )
    const outer = this.grouping
    let sql = ''
    while (!this.cursor.isAtEnd)
      sql = this.cursor.accept('order', 'by') ? this.withOrderBy(sql, query) : `${sql} ${this.clause(query)}`
    this.endSelect(query)
    this.grouping = outer
    return sql
  }

  columnType(name: string | null): HoldsJson {
    return this.types.get(name)
  }

  subquery(use: 'value' | 'list'): Term {
    const query = newQuery()
    const sql = this.clauses(query)
    if (use === 'value' && (query.isCompound || !query.givesOneRow) && !/ limit 1(?: offset .*)?$/i.test(sql))
      this.constructs.add('a subquery that may give several rows (only the first one is used)')
    return this.queryTerm(sql, query)
  }

  private queryTerm(sql: string, { last }: Query): Term {
    const items = last.filter((item) => item !== null)
    return {
      sql: `(${sql})`,
      columns: items.length < last.length ? [this.types.get(null)] : items.map(({ term }) => typeOf(term)),
    }
  }

  /** Reads what follows an opening parenthesis outside an expression: a table, or a list of column names. */
  private parenthesized(query: Query): string {
    const { cursor } = this
    this.readsOnlyTopics = false
    const [start, inner] = [cursor.next, newQuery()]
    const table = this.queryTerm(this.clauses(inner), inner)
    for (const [at, name] of query.columnList.entries()) this.types.define(name, typeOf(table, at))
    const isColumnList = cursor.word(1) === 'as' && /^(?:\(|not|materialized)$/.test(cursor.word(2))
    const tokens = isColumnList ? tokenize(cursor.since(start)) : []
    query.columnList = tokens.filter(({ kind }) => kind !== 'sign').map(({ text }) => text.toLowerCase())
    cursor.expect(')')
    return table.sql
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
    if (this.readsOnlyTopics && COLUMNS.some((column) => column === name)) return undefined
    return last.find((item) => item?.isNamed === true && item.name === name && item.term.column !== name)
  }

  /** Reads and rewrites the next clause, such as `where …`. Any other token is passed through unchanged. */
  private clause(query: Query): string {
    const { cursor, expressions } = this
    const word = cursor.word()
    if (word === 'select') return this.select(query)
    const condition = (): string => `${cursor.take()} ${asCondition(expressions.read())}`
    if (word === 'where' || word === 'on') return this.grouping.ignoring(condition)
    if (word === 'having') return condition()
    if (word === 'values') return `${cursor.take()} ${cursor.list(() => expressions.read().sql).join(', ')}`
    if (cursor.accept('group', 'by')) return `group by ${cursor.list(() => this.readGroupKey(query)).join()}`
    if (cursor.accept('partition', 'by'))
      return `partition by ${cursor.list(() => sortKeySql(expressions.read())).join()}`
    if (/^jsonb?_(?:each|tree)$/.test(word) && cursor.word(1) === '(')
      return expressions.readTableFunction(cursor.word(-1) === 'from' ? 'first' : 'joined')
    if (cursor.accept('(')) return this.parenthesized(query)
    query.isCompound ||= /^(?:union|intersect|except)$/.test(word)
    if (SPECIAL_CLAUSE.test(word)) this.constructs.add(word)
    if (word === 'using' && !this.readsOnlyTopics) this.constructs.add('"using" with a subquery (5 does not match "5")')
    return cursor.take()
  }

  private select(query: Query): string {
    const { cursor } = this
    this.endSelect(query)
    this.grouping = new Grouping()
    query.isDistinct = cursor.word(1) === 'distinct'
    const start = `${cursor.take()} ${/^(?:distinct|all)$/.test(cursor.word()) ? cursor.take() : ''}`
    const items = cursor.list(() => this.item())
    query.last = items.map(({ item }) => item)
    for (const [at, item] of query.last.entries()) {
      if (item === null) continue
      if (item.name !== item.term.column) this.types.define(item.name, typeOf(item.term))
      // `union`, `intersect` and `except` compare the columns of their queries.
      const first = query.first?.[at]?.term
      if (first && (meetsOtherType(first, item.term) || meetsOtherType(item.term, first)))
        this.constructs.add(MIXED_JSON)
    }
    query.first ??= query.last
    query.givesOneRow = cursor.word() !== 'from'
    if (query.last.includes(null)) this.grouping.addColumn('*')
    return `${start} ${items.map(({ sql }) => sql).join(', ')}`
  }

  /** Reads a select item. An item without an alias is named after its original text, not the rewritten SQL. */
  private item(): { readonly sql: string; readonly item: Item } {
    const { cursor } = this
    if (cursor.accept('*')) return { sql: '*', item: null }
    if (cursor.word(1) === '.' && cursor.word(2) === '*')
      return { sql: cursor.take() + cursor.take() + cursor.take(), item: null }
    const start = cursor.next
    const term = this.expressions.read()
    if (cursor.isAtBracket) this.constructs.add('[…] after a value (it names the column, and selects no element)')
    if (cursor.accept('as') || !(cursor.isAtEnd || AFTER_ITEM.test(cursor.word()))) {
      const name = cursor.next.text.toLowerCase()
      if (name !== term.column) this.aliases.add(name)
      return { sql: `${term.sql} as ${cursor.take()}`, item: { term, name, isNamed: true } }
    }
    const name = term.column ?? cursor.since(start)
    const keepsName = term.column !== undefined || (term.isCollated === true && !term.sql.includes('('))
    return {
      sql: keepsName ? term.sql : `${term.sql} as ${quoteIdentifier(name)}`,
      item: { term, name, isNamed: false },
    }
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
    const isPlain = this.readsOnlyTopics && PLAIN_COLUMNS.includes(term.column ?? '')
    if (named === undefined && isPlain && query.last.includes(null)) return term.sql
    return named === undefined || term.sql.includes('.') ? this.groupKey(term, query) : keyOfItem(term, named)
  }
}

/** Whether a subquery or `json_each` may turn a field into a column. */
function mayHaveFieldColumns(sql: string): boolean {
  return /_(?:each|tree)\b/i.test(sql) || (/\(\s*select\b/i.test(sql) && /->|_extract\b/i.test(sql))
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

export function quoteIdentifier(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}
