// SQLite compares text byte by byte, and Node has no API for custom collations. So each statement is rewritten to
// compare, sort and group through the functions in `functions.ts`. The rest of the statement and the stored values are
// unchanged.
import { FUNCTIONS } from '../functions.ts'
import { type ColumnFormat, COLUMNS, type Findings, type ShownNames, type Uses } from '../messages.ts'
import { Catalog, extraName } from './catalog.ts'
import { combineOutputs, type Output, type TableColumn } from './column-types.ts'
import { Cursor } from './cursor.ts'
import { ExpressionRewriter, type StatementContext } from './expressions.ts'
import { Grouping, normalize } from './grouping.ts'
import { meetsOtherType, MIXED_JSON } from './json-operands.ts'
import { findLookups, type Lookup } from './lookups.ts'
import { RecordUses } from './record-uses.ts'
import { Scope } from './scope.ts'
import { type StoredQuery, type TableContext, TableRewriter } from './tables.ts'
import {
  asCondition,
  firstSpellingSql,
  isRandom,
  quoteIdentifier,
  RefusedExpression,
  sortKeySql,
  type Term,
} from './terms.ts'

export interface RewriteOptions extends Partial<Findings> {
  /** Whether a column that is JSON in some rows and text in others also gets an extra column with its JSON form. */
  readonly withJsonForms?: boolean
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
  /** The tables that the given lookups need. */
  readonly stored: readonly StoredQuery[]
  readonly uses: Uses
  /** Returns the format of the result's column with this name. */
  formatOf(column: string): ColumnFormat
  /** The names of the extra columns of `withJsonForms`, by the place of the column whose JSON form they hold. */
  readonly jsonForms: ReadonlyMap<number, string>
}

/** The position of the whole statement as a table. No subquery can begin there. */
const RESULT = 0

/** Limits the passes. Each level of nested subqueries takes up to two. */
const MAX_PASSES = 200

/**
 * Rewrites a statement to use our comparison rules. SQLite must already have accepted the statement. Throws if the
 * rewriter cannot parse it.
 */
export function rewriteStatement(sql: string, options: RewriteOptions = {}): RewriteResult {
  const catalog = new Catalog(options.topics ?? [], options.hexParts)
  for (let pass = 1; pass <= MAX_PASSES; pass++) {
    const rewriter = new StatementRewriter(sql, catalog, options)
    const result = rewriter.rewrite(options.withJsonForms === true)
    const parts = [result, ...result.stored].map((part) => part.sql)
    const forms = Array.from(result.jsonForms.keys(), (at) => `.${extraName({ query: RESULT }, at, 'json')}`)
    if (catalog.endPass([...parts, ...forms].join(), result.uses.checkedTopics)) continue
    if (rewriter.unknownKey === null) return result
    throw new RefusedExpression(`It is not known which column "by ${rewriter.unknownKey}" means. Write its name.`)
  }
  throw new RefusedExpression('The statement has too many levels of subqueries.')
}

/** An item of the select list, or null for `*`. */
type Item = { readonly term: Term; readonly name: string; readonly isNamed: boolean } | null

/** The parsed parts of a query that are needed to resolve its `group by` and `order by` terms. */
interface Query {
  /** The items of the query's last `select`. */
  last: readonly Item[]
  /** The columns of each `select`, and of each row of `values`. */
  readonly outputs: (readonly Output[])[]
  /** Where it begins in the statement. */
  readonly start: number
  /** Its position, if it is used as a table. */
  readonly position: number | null
  /** The scope around it. */
  readonly outer: Scope
  hasValues: boolean
  isCompound: boolean
  /** Whether it has a set operator other than `union all`. */
  isSet: boolean
  isDistinct: boolean
  /** Whether the query's last `select` returns at most one row. */
  givesOneRow: boolean
}

const AFTER_ITEM = /^(?:,|from|where|group|having|window|order|limit|union|intersect|except)$/
const DIRECTION = /^(?:asc|desc|nulls|first|last)$/
/** The topic columns in which equal values are always spelled the same. */
const PLAIN_COLUMNS: readonly string[] = ['partition', 'offset', 'time']

class StatementRewriter implements StatementContext, TableContext {
  readonly constructs = new Set<string>()
  readonly names: ShownNames
  readonly records = new RecordUses()
  readonly catalog: Catalog
  readonly lookups: readonly Lookup[]
  grouping = new Grouping()
  scope: Scope
  /** A term of `order by` or `group by` that could not be resolved. A later pass may know more columns. */
  unknownKey: string | null = null
  private readonly scopes: Scope[] = []
  /** Whether the statement has `intersect`, `except`, or a table after `in`. */
  private hasSetLookup = false
  private readonly cursor: Cursor
  private readonly expressions: ExpressionRewriter
  private readonly tables: TableRewriter

  constructor(sql: string, catalog: Catalog, { names = new Map(), lookups = [] }: RewriteOptions) {
    this.catalog = catalog
    this.names = names
    this.lookups = lookups
    this.scope = new Scope(-1, null, catalog)
    this.cursor = new Cursor(sql)
    this.expressions = new ExpressionRewriter(this.cursor, this)
    this.tables = new TableRewriter(this.cursor, this.expressions, this)
  }

  rewrite(withJsonForms: boolean): RewriteResult {
    const { sql, columns } = this.table(RESULT)
    this.catalog.queries.set(RESULT, columns)
    const mixed = columns.flatMap(({ type, forms = [] }, at) =>
      withJsonForms && type.format === 'mixed' && forms.includes('json') ? at : [],
    )
    const formats = columns.map(({ type: { format } }, at) =>
      format === 'mixed' ? (mixed.includes(at) ? 'json' : 'plain') : format,
    )
    const matchesTables = this.hasSetLookup || this.scopes.some((scope) => scope.matchesTables)
    return {
      sql,
      constructs: this.constructs,
      lookups: this.scopes.flatMap(findLookups),
      stored: this.tables.storedQueries,
      uses: { ...this.records.uses, matchesTables },
      jsonForms: new Map(mixed.map((at) => [at, extraName({ query: RESULT }, at, 'json').slice(1, -1)])),
      formatOf: (column) =>
        formats[columns.findIndex(({ name }) => name?.toLowerCase() === column.toLowerCase())] ?? 'plain',
    }
  }

  clauses(query = this.newQuery()): string {
    if (!/^(?:select|with|where)$/.test(this.cursor.word()) && !this.cursor.isAtEnd && hasDistance(this.cursor, 1))
      throw new RefusedExpression(
        'A range frame with a distance cannot take its order from a named window. Write "order by" before "range".',
      )
    const { grouping, scope } = this
    let sql = ''
    this.tables.readQuery(() => {
      while (!this.cursor.isAtEnd)
        sql = this.cursor.accept('order', 'by') ? this.withOrderBy(sql, query) : `${sql} ${this.clause(query)}`
    })
    this.endSelect(query)
    if (query.isSet) {
      const areHex = combineOutputs(query.outputs).map(({ type }) => type.origin?.isHex === true)
      this.catalog.sets.set(query.start, areHex)
    }
    this.grouping = grouping
    this.scope = scope
    return sql
  }

  subquery(use: 'value' | 'list'): Term {
    const query = this.newQuery()
    const sql = this.clauses(query)
    if (use === 'value' && (query.isCompound || !query.givesOneRow) && !/ limit 1(?: offset .*)?$/i.test(sql))
      this.constructs.add('a subquery that may give several rows (only the first one is used)')
    const types = combineOutputs(query.outputs).map(({ type }) => type)
    const { isDecimal = false, format = 'plain', origin } = types[0] ?? {}
    return { sql: `(${sql})`, columns: types, isDecimal, format, origin }
  }

  tableList(): Term {
    this.hasSetLookup = true
    return this.tables.readList()
  }

  table(position: number): { readonly sql: string; readonly columns: readonly TableColumn[] } {
    const query = this.newQuery(position)
    const sql = this.clauses(query)
    const columns = combineOutputs(query.outputs)
    // Only a `select` can have extra columns.
    return { sql, columns: query.hasValues ? columns.map((column) => ({ ...column, forms: [] })) : columns }
  }

  condition(): string {
    const read = (): string => `${this.cursor.take()} ${asCondition(this.expressions.read())}`
    return this.grouping.ignoring(() => this.scope.readCondition(read))
  }

  nested<T>(read: () => T): T {
    const { scope } = this
    this.beginScope(scope.parent)
    const result = read()
    this.scope = scope
    return result
  }

  private newQuery(position: number | null = null): Query {
    const flags = { hasValues: false, isCompound: false, isSet: false, isDistinct: false, givesOneRow: false }
    return { last: [], outputs: [], start: this.cursor.next.at, position, outer: this.scope, ...flags }
  }

  private beginScope(parent: Scope | null): void {
    this.scope = new Scope(this.cursor.next.at, parent, this.catalog)
    this.scopes.push(this.scope)
  }

  private endSelect(query: Query): void {
    if (query.last.length === 0) return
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
    if (word === 'with') return this.tables.readWith()
    if (cursor.accept('from')) return `from ${this.tables.readFrom()}`
    if (word === 'where') return this.condition()
    if (word === 'having') return `${cursor.take()} ${asCondition(expressions.read())}`
    if (cursor.accept('values')) return `values ${cursor.list(() => this.row(query)).join(', ')}`
    if (cursor.accept('group', 'by')) return `group by ${cursor.list(() => this.readGroupKey(query)).join()}`
    if (cursor.accept('partition', 'by'))
      return `partition by ${cursor.list(() => sortKeySql(expressions.read())).join()}`
    if (/^(?:union|intersect|except)$/.test(word)) {
      query.isCompound = true
      this.hasSetLookup ||= word !== 'union'
      query.isSet ||= cursor.word(1) !== 'all'
    }
    if (!cursor.accept('(')) return cursor.take()
    const sql = this.clauses()
    cursor.expect(')')
    return `(${sql})`
  }

  private row(query: Query): string {
    const row = this.expressions.read()
    query.hasValues = true
    const terms = row.parts ?? [row]
    query.outputs.push(terms.map((term, at) => ({ name: `column${at + 1}`, term })))
    if (!this.catalog.sets.has(query.start)) return row.sql
    return `(${terms.map((term, at) => this.setColumn(term, query.start, at)).join(', ')})`
  }

  private select(query: Query): string {
    const { cursor } = this
    this.endSelect(query)
    this.grouping = new Grouping()
    this.beginScope(query.outer)
    query.isDistinct = cursor.word(1) === 'distinct'
    const start = `${cursor.take()} ${/^(?:distinct|all)$/.test(cursor.word()) ? cursor.take() : ''}`
    const items = cursor.list(() => this.item())
    const outputs = (this.scope.outputs = items.flatMap((item) => item.outputs))
    // `union`, `intersect` and `except` compare the columns of their queries.
    for (const [at, { term }] of outputs.entries()) {
      const first = query.outputs[0]?.[at]?.term
      if (first && (meetsOtherType(first, term) || meetsOtherType(term, first))) this.constructs.add(MIXED_JSON)
    }
    query.outputs.push(outputs)
    query.last = items.map(({ item }) => item)
    query.givesOneRow = cursor.word() !== 'from'
    if (query.last.includes(null)) this.grouping.addColumn('*')
    const terms = outputs.map(({ term }) => term)
    const set = this.catalog.sets.has(query.start) ? query.start : query.isDistinct ? this.scope.position : null
    const columns =
      set === null || outputs.some(({ name }) => name === null)
        ? items.map(({ sql }) => sql)
        : outputs.map(({ name, term }, at) => `${this.setColumn(term, set, at)} as ${quoteIdentifier(name ?? '')}`)
    const extras = query.position === null ? [] : this.catalog.extraItems(query.position, terms, set)
    return `${start} ${[...columns, ...extras].join(', ')}`
  }

  /** Returns the SQL for column `at` of the `distinct` or set operator at `position`. */
  private setColumn(term: Term, position: number, at: number): string {
    const meetsHex = this.catalog.sets.get(position)?.[at] === true
    return firstSpellingSql(meetsHex ? { ...term, sql: `${FUNCTIONS.besideHex}(${term.sql})` } : term, position, at)
  }

  /** Reads a select item. An item without an alias is named after its original text, not the rewritten SQL. */
  private item(): { readonly sql: string; readonly item: Item; readonly outputs: readonly Output[] } {
    const { cursor } = this
    const start = cursor.next
    if (cursor.word() === '*' || (cursor.word(1) === '.' && cursor.word(2) === '*')) {
      const alias = cursor.word() === '*' ? null : cursor.takeName().toLowerCase()
      cursor.accept('.')
      cursor.expect('*')
      const { sql, outputs } = this.scope.expand(alias)
      return { sql: sql ?? cursor.since(start), item: null, outputs }
    }
    const term = this.expressions.read()
    const written = cursor.since(start)
    if (cursor.isAtBracket) this.constructs.add('[…] after a value (it names the column, and selects no element)')
    const isNamed = cursor.accept('as') || !(cursor.isAtEnd || AFTER_ITEM.test(cursor.word()))
    const name = isNamed ? cursor.takeName() : (term.declaredName ?? term.column ?? written)
    const keepsName =
      term.column === undefined ? term.isCollated === true && !term.sql.includes('(') : term.sql === written
    return {
      sql: keepsName && !isNamed ? term.sql : `${term.sql} as ${quoteIdentifier(name)}`,
      item: { term, name: isNamed ? name.toLowerCase() : (term.column ?? name), isNamed },
      outputs: [{ name, term }],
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
    // Leave alone what may be a recursive table, because its `order by` also controls the recursion.
    const mayRecurse = query.position !== null && query.position !== RESULT && this.constructs.has('recursive')
    if (mayRecurse || terms.some(({ term }) => term.isCollated === true)) return `${before} ${by([])}`
    // A compound query can be sorted only by plain result columns, so wrap it in a subquery to apply sort keys.
    const keys = terms.map(({ term }) => {
      const name = columnOfCompound(term, query)
      if (name === null) this.unknownKey = term.sql
      return name && sortKeySql({ sql: quoteIdentifier(name) })
    })
    return `select * from (${before}) ${by(keys)}`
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
    const item = /^\d+$/.test(term.sql)
      ? outputAt(query.outputs.at(-1), term.sql)
      : this.aliasedItem(term.column, query)
    for (const key of [term, item?.term ?? term]) this.grouping.addKey(key)
    return this.groupKey(term, query)
  }

  private groupKey(term: Term, { last, outputs }: Query): string {
    if (!/^\d+$/.test(term.literal ?? '') || last.length === 0) return sortKeySql(term)
    const item = outputAt(outputs.at(-1), term.literal as string)
    if (item === undefined) this.unknownKey = term.sql
    return keyOfItem(term, item)
  }

  /**
   * Returns the sort key for an `order by` term. If the term names both a select alias and a table column, the alias
   * wins, unlike in other clauses.
   */
  private orderKey(term: Term, query: Query): string {
    const named = query.last.find((item) => item?.isNamed === true && item.name === term.column)
    const hasStar = query.last.includes(null)
    const isPlain = this.tables.readsOnlyTopics && PLAIN_COLUMNS.includes(term.column ?? '')
    if (named === undefined && isPlain && hasStar) return term.sql
    // In a join, SQLite accepts the bare name of a column of `*`, but would find it ambiguous inside a function call.
    const outputs = hasStar ? query.outputs.at(-1) : []
    const item = named ?? outputs?.find(({ name }) => name?.toLowerCase() === term.column)
    return item === undefined || term.column === undefined || term.isQualified === true
      ? this.groupKey(term, query)
      : keyOfItem(term, item)
  }
}

/** Whether a frame such as `range 5 preceding` comes after the next `skipped` tokens. */
function hasDistance(cursor: Cursor, skipped = 0): boolean {
  const frame = Array.from({ length: 6 }, (_, ahead) => cursor.word(skipped + ahead)).join(' ')
  return /^range (?!(?:between (?:unbounded preceding|current row) and )?(?:unbounded|current)\b)/.test(frame)
}

/** Resolves a column position, as in `order by 2`. Returns undefined if the columns up to it are not known. */
function outputAt(outputs: readonly Output[] = [], number: string): Output | undefined {
  const first = outputs.slice(0, Number(number))
  return first.some(({ name }) => name === null) ? undefined : first.at(-1)
}

/**
 * Returns the sort key for the select item that `term` refers to. If the item is non-deterministic, returns `term`
 * unchanged, because the sort key would evaluate the item a second time.
 */
function keyOfItem(term: Term, item: Output | null | undefined): string {
  if (item === undefined || item === null) return term.sql
  return item.term.isCollated === true || isRandom(item.term) ? term.sql : sortKeySql(item.term)
}

/** Resolves a term to a column name of a compound query, or returns null. */
function columnOfCompound(term: Term, { outputs }: Query): string | null {
  const columns = combineOutputs(outputs)
  const isKnown = columns.every(({ name }) => name !== null)
  if (/^\d+$/.test(term.literal ?? '')) return isKnown ? (columns[Number(term.literal) - 1]?.name ?? null) : null
  if (!isKnown) return term.column ?? null
  // Like SQLite, search each `select` in turn: first for the name, and then for the expression.
  const places = outputs.flatMap((list) => [
    list.findIndex(({ name }) => term.isQualified !== true && name?.toLowerCase() === term.column),
    list.findIndex((output) => output.term.sql === term.sql),
    list.findIndex((output) => normalize(output.term) === normalize(term)),
  ])
  return columns[places.find((at) => at >= 0) ?? -1]?.name ?? null
}
