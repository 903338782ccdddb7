import { OPERATORS } from '../comparing/comparison.ts'
import { parseTime } from '../comparing/times.ts'
import { type Column, COLUMNS } from '../engine/messages.ts'
import { mergeTokens } from '../engine/rewriting/cursor.ts'
import { type Token, tokenize } from '../tokens.ts'

/** Predicate pushdown: restrictions derived from a statement, so that irrelevant data is not read or decoded. */
export interface Pushdown {
  readonly columns: ReadonlySet<Column>
  /** The only top-level fields of values that the statement uses, or null if it may use whole values. */
  readonly valueFields: readonly string[] | null
  /** The only key that can match, or null for any key. */
  readonly key: string | null
  /** A record can match only if its fields have these values. */
  readonly fields: readonly FieldPredicate[]
  readonly partitions: readonly number[] | null
  /** The first offset that can match, or null for no bound. */
  readonly startOffset: number | null
  /** The exclusive upper bound of the offsets that can match. */
  readonly endOffset: number
  /** The earliest timestamp that can match, or null for no bound. */
  readonly fromMs: number | null
  /** The earliest time that can match, as a constant SQL expression such as datetime('now', '-10 minutes'). */
  readonly fromSql: string | null
}

export interface FieldPredicate {
  readonly name: string
  readonly equals: string | number
}

interface Condition {
  readonly column: string
  readonly operator: string
  readonly value: readonly Token[]
}

/**
 * Finds the conditions that can be used to skip records of a topic before they are loaded. Only the `where` clause of
 * the outermost `select` is analyzed, and only if the statement reads the topic nowhere else.
 */
export function planPushdown(sql: string, topic: string): Pushdown {
  const tokens = mergeTokens(tokenize(sql), sql)
  const conditions = extractConditions(tokens, topic.toLowerCase())
  const valuesOf = (column: string, operators: string): readonly (readonly Token[])[] =>
    conditions.flatMap((condition) =>
      condition.column === column && operators.split(' ').includes(condition.operator) ? [condition.value] : [],
    )
  const wholeOf = (column: string, operators: string): readonly number[] =>
    valuesOf(column, operators).flatMap((value) => {
      const text = value.map((token) => token.text).join('')
      return value.at(-1)?.kind === 'number' && /^-?\d{1,15}$/.test(text) ? [Number(text)] : []
    })
  const [partition] = wholeOf('partition', '= ==')
  const [key] = valuesOf('key', '= ==')
  const since = valuesOf('time', '= == > >=')
  const times = since.flatMap(([token, ...more]) =>
    more.length === 0 && token?.kind === 'string' ? Math.floor(parseTime(token.text)) : [],
  )
  const computed = since.find((value) => value[0]?.text === 'datetime' && value.length > 1)
  return {
    columns: usedColumns(tokens),
    valueFields: usedFields(tokens),
    key: key?.length === 1 && key[0]?.kind === 'string' ? key[0].text : null,
    fields: conditions.flatMap(({ column, operator, value: [token] }) =>
      column.startsWith(FIELD) && /^==?$/.test(operator) && token !== undefined && isPlainValue(token)
        ? { name: column.slice(FIELD.length), equals: token.kind === 'number' ? Number(token.text) : token.text }
        : [],
    ),
    partitions: partition === undefined ? null : [partition],
    startOffset: latestStart([...wholeOf('offset', '= == >='), ...wholeOf('offset', '>').map((offset) => offset + 1)]),
    endOffset: Math.min(
      Number.POSITIVE_INFINITY,
      ...wholeOf('offset', '= == <=').map((offset) => offset + 1),
      ...wholeOf('offset', '<'),
    ),
    fromMs: latestStart([...times, ...wholeOf('time', '= == > >=')]),
    fromSql: computed === undefined ? null : sql.slice(computed[0]?.at, computed.at(-1)?.end),
  }
}

/** Returns the highest lower bound, or null if there is none. A bound before the first record still sets a start. */
export function latestStart(bounds: readonly (number | null)[]): number | null {
  const known = bounds.filter((bound): bound is number => bound !== null && !Number.isNaN(bound))
  return known.length === 0 ? null : Math.max(0, ...known)
}

/** The prefix that marks a condition's `column` as a field inside the record's value. */
const FIELD = 'value->>'

function isPlainValue({ kind, text }: Token): boolean {
  return kind === 'string' || (kind === 'number' && /^\d{1,15}$/.test(text))
}

/** Whether the statement can use columns without naming them. The `*` of `count(*)` or a product does not count. */
function hasWildcard(tokens: readonly Token[]): boolean {
  return tokens.some(({ kind, text }, at) => {
    if (text === 'natural') return true
    return text === '*' && /^(?:,|from)$/.test(tokens[at + 1]?.text ?? '') && kind === 'sign'
  })
}

/** Whether a statement may use the column `error` by name. */
export function namesErrorColumn(sql: string): boolean {
  return tokenize(sql).some(({ kind, text }) => kind !== 'string' && text.toLowerCase() === 'error')
}

function usedColumns(tokens: readonly Token[]): ReadonlySet<Column> {
  const [hasAll, named] = [hasWildcard(tokens), new Set(tokens.map(({ text }) => text.toLowerCase()))]
  return new Set(COLUMNS.filter((column) => hasAll || named.has(column)))
}

/** Matches a path that begins with a plain name, as in `'total'` or `'$.customer.id'`. */
const FIRST_STEP = /^([a-z_][\w-]*)$|^\$\.([a-z_]\w*)(?:$|[.[])/i

/** Returns the first steps of the paths after `value->` and `value->>`, or null if `value` has any other use. */
function usedFields(tokens: readonly Token[]): readonly string[] | null {
  const isArrow = (at: number): boolean => tokens[at]?.kind === 'sign' && tokens[at].text.startsWith('->')
  const fields = tokens.flatMap(({ kind, text }, at) => {
    if (text.toLowerCase() !== 'value' || (kind === 'string' && isArrow(at - 1))) return []
    const isSource = isArrow(at + 1) && !isArrow(tokens[at - 1]?.text === '.' ? at - 3 : at - 1)
    const path = tokens[at + 2]
    const [, name, step] = (isSource && path?.kind === 'string' ? FIRST_STEP.exec(path.text) : null) ?? []
    return name ?? step ?? null
  })
  const names = fields.filter((name) => name !== null)
  return names.length === 0 || names.length < fields.length || hasWildcard(tokens) ? null : names
}

const CLAUSES: ReadonlySet<string> = new Set(['group', 'having', 'window', 'order', 'limit'])
const NOT_PLAIN: ReadonlySet<string> = new Set(['union', 'intersect', 'except', 'or', 'case', 'collate'])
const AFTER_TABLE = /^(?:natural|left|right|full|inner|cross|join|on|using|not|indexed|where)$/

function wordOf(token: Token | undefined): string {
  return token?.kind === 'name' || token?.kind === 'sign' ? token.text : ''
}

/** Returns the lowercase name by which the columns of a topic are qualified, if it is read only in `from`. */
function findAlias(topic: string, tokens: readonly Token[], from: readonly Token[]): string | null {
  const [use, second] = tokens.filter(
    ({ text }, at) =>
      text.toLowerCase() === topic &&
      wordOf(tokens[at + 1]) !== '.' &&
      !/^(?:as|by|->>?)$/.test(wordOf(tokens[at - 1])),
  )
  const at = from.indexOf(use as Token)
  if (second !== undefined || at < 0 || !/^(?:from|join|,)$/.test(wordOf(from[at - 1]))) return null
  const next = from[wordOf(from[at + 1]) === 'as' ? at + 2 : at + 1]
  return next === undefined || wordOf(next) === ',' || AFTER_TABLE.test(wordOf(next)) ? topic : next.text.toLowerCase()
}

/**
 * Extracts a topic's `and`-joined conditions from the `where` clause. None of them holds for null, so they also rule
 * out the rows that an outer join adds in place of a skipped record.
 */
function extractConditions(tokens: readonly Token[], topic: string): readonly Condition[] {
  const outer = outerTokens(tokens)
  const words = outer.map(wordOf)
  const [from, where] = [words.indexOf('from'), words.indexOf('where')]
  if (from < 0 || where < from || words.indexOf('select') !== words.lastIndexOf('select')) return []
  const source = outer.slice(from + 1, where).filter((token) => wordOf(token) !== 'as')
  // In a statement with nothing but a topic and its alias, every column belongs to that topic.
  const isOnlyTable =
    tokens.map(wordOf).lastIndexOf('select') === 0 &&
    source.length <= 2 &&
    source.every(({ kind }) => kind === 'name' || kind === 'quoted')
  const alias = findAlias(topic, tokens, outer.slice(from, where))
  const isOwn = ([table, dot]: readonly Token[]): boolean =>
    isOnlyTable || (wordOf(dot) === '.' && table?.text.toLowerCase() === alias)
  const rest = outer.slice(where + 1)
  const end = rest.findIndex(
    ({ kind, text }) => kind === 'end' || (kind === 'sign' && text === ';') || (kind === 'name' && CLAUSES.has(text)),
  )
  const clause = rest.slice(0, end)
  if (clause.some(({ kind, text }) => kind === 'name' && NOT_PLAIN.has(text))) return []
  return splitAtAnd(clause)
    .filter(isOwn)
    .flatMap((part) => parseCondition(part, tokens))
}

/** Drops the tokens inside parentheses, but keeps the parentheses. */
function outerTokens(tokens: readonly Token[]): readonly Token[] {
  let depth = 0
  return tokens.filter(({ kind, text }) => {
    if (kind === 'sign' && text === ')') depth--
    const isOuter = depth === 0
    if (kind === 'sign' && text === '(') depth++
    return isOuter
  })
}

/** Splits tokens at each `and`, except that of `between … and …`. */
function splitAtAnd(tokens: readonly Token[]): readonly (readonly Token[])[] {
  const parts: Token[][] = [[]]
  let isBetween = false
  for (const token of tokens) {
    const word = token.kind === 'name' ? token.text : ''
    if (word === 'and' && !isBetween) parts.push([])
    else parts.at(-1)?.push(token)
    isBetween = word === 'between' || (isBetween && word !== 'and')
  }
  return parts
}

/** Merges the tokens of `value->>'name'` into a single column token. */
function withField(part: readonly Token[]): readonly Token[] {
  const [column, arrow, name, ...rest] = part
  const isField = /^value$/i.test(column?.text ?? '') && arrow?.text === '->>' && name?.kind === 'string'
  if (column === undefined || !isField || !/^[a-z_]\w*$/i.test(name.text)) return part
  return [{ ...column, text: FIELD + name.text }, ...rest]
}

/** Whether these tokens are a single one, or a negative number. */
function isSingleValue(tokens: readonly Token[]): boolean {
  const [sign, number] = tokens
  return (
    tokens.length === 1 ||
    (tokens.length === 2 && sign?.kind === 'sign' && sign.text === '-' && number?.kind === 'number')
  )
}

/** Parses `column operator value` and `column between value and value`. Any other form yields no conditions. */
function parseCondition(part: readonly Token[], all: readonly Token[]): readonly Condition[] {
  const own = withField(part[1]?.text === '.' ? part.slice(2) : part)
  const [column, operator, first, ...more] = own
  if (column === undefined || operator === undefined || first === undefined) return []
  if (column.kind !== 'name' && column.kind !== 'quoted') return []
  const name = column.text.startsWith(FIELD) ? column.text : column.text.toLowerCase()
  const condition = { column: name, operator: operator.text }
  const operands = [first, ...more]
  if (operator.text === 'between') {
    const [low = [], high = []] = splitAtAnd(operands)
    const bounds = [
      { ...condition, operator: '>=', value: low },
      { ...condition, operator: '<=', value: high },
    ]
    return isSingleValue(low) && isSingleValue(high) ? bounds : []
  }
  if (operator.kind !== 'sign' || !Object.hasOwn(OPERATORS, operator.text)) return []
  if (isSingleValue(operands)) return [{ ...condition, value: operands }]
  // A call appears as `name ( )` here, because `outerTokens` dropped its arguments.
  const isCall = first.kind === 'name' && more.length === 2 && more[0]?.text === '(' && more[1]?.text === ')'
  if (!isCall) return []
  const value = all.slice(all.indexOf(first), all.indexOf(more[1] as Token) + 1)
  const isConstant = value
    .slice(2, -1)
    .every(({ kind, text }) => kind === 'string' || kind === 'number' || text === ',')
  return isConstant ? [{ ...condition, value }] : []
}
