import { type Operator, OPERATORS } from '../../comparing/comparison.ts'
import { heldNumber } from '../../comparing/numbers.ts'
import { type ArithmeticOperator, isArithmetic } from '../arithmetic.ts'
import { FUNCTIONS } from '../functions.ts'
import type { ShownNames } from '../messages.ts'
import { tokenize } from '../../tokens.ts'
import { callSql, choicesOf, EDITS_TEXT, formatOfCall, givesDecimal, READS_JSON, selectorCallSql } from './calls.ts'
import { columnTypeOf, commonOrigin } from './column-types.ts'
import type { Cursor } from './cursor.ts'
import type { Grouping } from './grouping.ts'
import { typeOf, typeOfCall, typeOfChoice } from './json-operands.ts'
import type { Lookup } from './lookups.ts'
import { elementDepth, pathInto } from './paths.ts'
import type { RecordUses } from './record-uses.ts'
import type { Equality, Scope, Side } from './scope.ts'
import {
  asCondition,
  asText,
  arithmeticSql,
  comparisonSql,
  concatSql,
  fieldTerm,
  formatOfChoice,
  givesJson,
  hasDecimal,
  inList,
  inSubquery,
  isRandom,
  joinKeySql,
  onlyJson,
  operandFor,
  patternOperand,
  RefusedExpression,
  nullSafeEqualSql,
  type Term,
} from './terms.ts'
import { constructName } from './verified.ts'

/** What an expression needs from the statement around it. */
export interface StatementContext {
  readonly names: ShownNames
  /** The functions, casts and keywords that the statement uses, named as in `VERIFIED`. */
  readonly constructs: Set<string>
  readonly records: RecordUses
  /** The lookups that the statement is to use. */
  readonly lookups: readonly Lookup[]
  /** Reads a query, the definition of a window, or other clauses, up to the closing parenthesis. */
  clauses(): string
  /** Reads a query that is used as a value, or as the list after `in`. The result includes the parentheses. */
  subquery(use: 'value' | 'list'): Term
  /** Reads the name of a table after `in`. */
  tableList(): Term
  /** The grouping and the scope of the `select` that is being read. */
  readonly grouping: Grouping
  readonly scope: Scope
}

/**
 * SQLite's operators, lowest precedence first (https://sqlite.org/lang_expr.html). `||` follows PostgreSQL instead, and
 * binds less tightly than field access and addition.
 */
const LEVELS = [
  'or',
  'and',
  '= == != <> is between in like glob regexp match isnull notnull not',
  '< <= > >=',
  '& | << >> ||',
  '+ -',
  '* / %',
  '-> ->>',
  'collate',
].map((words) => words.split(' '))
const LEVEL_OF: ReadonlyMap<string, number> = new Map(LEVELS.flatMap((words, at) => words.map((word) => [word, at])))
const EQUALITY = LEVEL_OF.get('=') as number
const SUM = LEVEL_OF.get('+') as number
const FIELD = LEVEL_OF.get('->') as number

const JSON_EACH_COLUMN = /^(?:key|value|type|atom|id|parent|fullkey|path|json|root)$/
export const QUERY = /^(?:select|with|values)$/

/** Reads expressions, and rewrites each comparison in them. */
export class ExpressionRewriter {
  private readonly cursor: Cursor
  private readonly context: StatementContext

  constructor(cursor: Cursor, context: StatementContext) {
    this.cursor = cursor
    this.context = context
  }

  /** Reads an expression, up to the first operator with a precedence below `minPrecedence`. */
  read(minPrecedence = 0): Term {
    const { grouping, scope } = this.context
    const [start, firstReference] = [grouping.position, scope.references.length]
    let term = this.operand(minPrecedence)
    for (;;) {
      grouping.addExpression(term, start)
      const level = LEVEL_OF.get(this.cursor.word())
      if (level === undefined || level < minPrecedence) return term
      if (level !== EQUALITY) term = this.operation(term, level)
      else term = { sql: this.test({ term, references: scope.references.slice(firstReference) }), isCondition: true }
    }
  }

  private operation(left: Term, level: number): Term {
    const { cursor } = this
    const sign = cursor.take().toLowerCase()
    if (sign === 'collate') this.context.constructs.add(sign)
    if (sign === 'collate')
      return { sql: `${left.sql} collate ${cursor.take()}`, isCollated: true, holdsJson: typeOf(left) }
    const right = this.read(level + 1)
    if (Object.hasOwn(OPERATORS, sign) && left.isCondition === true)
      this.context.constructs.add('a chain such as a < b < c (it compares 1 or 0 with c)')
    if (/^(?:and|or)$/.test(sign) && /^-?\d/.test(right.literal ?? ''))
      this.context.constructs.add(`"${sign} ${right.sql}" (any number but 0 is true)`)
    if (Object.hasOwn(OPERATORS, sign))
      return { sql: comparisonSql(left, OPERATORS[sign] as Operator, right), isCondition: true }
    if (isArithmetic(sign)) return arithmeticTerm(left, sign, right)
    const isCollated = left.isCollated === true || right.isCollated === true
    if (level === FIELD) return { ...this.field(left, sign, right), isCollated }
    if (sign === '||')
      return {
        sql: concatSql(left, right),
        isCollated,
        isConcatenation: true,
        isText: true,
        isDecimal: hasDecimal([left, right]),
      }
    return { sql: `${asCondition(left)} ${sign} ${asCondition(right)}`, isCollated, isCondition: true }
  }

  private field(json: Term, arrow: string, step: Term): Term {
    const next = this.cursor.word()
    const isPath = step.isConcatenation === true || (step.literal ?? step.sql).startsWith("'")
    // Reject `list->i + n` as ambiguous: PostgreSQL adds n to the index, but SQLite adds it to the element.
    if (/^[-+*/%]$/.test(next) && !isPath)
      throw new RefusedExpression(
        `An index before ${next} is ambiguous. Write (list${arrow}i) ${next} n, or list${arrow}(i ${next} n).`,
      )
    this.context.records.addFields(json)
    const [source, path] = [onlyJson(json), pathInto(json, step, this.context.names).sql]
    const sql = `${source} -> ${path}`
    return arrow === '->'
      ? { sql, isJson: true, holdsJson: 'always', isDecimal: true, format: 'json' }
      : { ...fieldTerm(`${source} ->> ${path}`, sql), isField: true, text: `${FUNCTIONS.fieldText}(${sql})` }
  }

  /** Reads `=` or an operator of the same precedence, and its right side. */
  private test(side: Side): string {
    const { cursor } = this
    const left = side.term
    const right = (): Term => this.read(EQUALITY + 1)
    if (cursor.accept('not')) return `(not ${this.test(side)})`
    const sign = cursor.take().toLowerCase()
    if (sign === 'null' || sign === 'isnull') return `((${left.sql}) is null)`
    if (sign === 'notnull') return `((${left.sql}) is not null)`
    if (sign === 'in') return this.readIn(left)
    if (sign === 'is') {
      const isNegated = cursor.accept('not') !== cursor.accept('distinct', 'from')
      return `(${isNegated ? 'not ' : ''}${this.equality(side, 'is')})`
    }
    if (sign === 'between') {
      const minPrecedence = this.read(EQUALITY)
      cursor.expect('and')
      if (isRandom(left)) return `((${left.sql}) between (${minPrecedence.sql}) and (${right().sql}))`
      return `(${comparisonSql(left, '>=', minPrecedence)} and ${comparisonSql(left, '<=', right())})`
    }
    if (Object.hasOwn(OPERATORS, sign)) return this.equality(side, OPERATORS[sign] as '=' | '!=')
    this.context.constructs.add(sign)
    const pattern = right()
    const escape = cursor.accept('escape') ? ` escape ${asText(right())}` : ''
    return `(${patternOperand(left, pattern)} ${sign} ${patternOperand(pattern, left)}${escape})`
  }

  /** Reads the right side of an equality or inequality. */
  private equality(left: Side, sign: '=' | '!=' | 'is'): string {
    const { scope } = this.context
    const [position, firstReference] = [this.cursor.next.at, scope.references.length]
    const right = { term: this.read(EQUALITY + 1), references: scope.references.slice(firstReference) }
    return this.equalitySql({ position, sides: [left, right] }, sign)
  }

  /** Writes an equality or inequality, with its join keys if one side is looked up. */
  equalitySql({ position, sides: [left, right] }: Equality, sign: '=' | '!=' | 'is'): string {
    const { scope, lookups, records } = this.context
    const [a, b] = [left.term, right.term]
    // The columns of `using` were not read as expressions.
    for (const term of [a, b]) if (term.origin?.column !== 'error') records.addColumn(term)
    // Treat `x = null` as `x is null`, as topic search filters do. In standard SQL, `x = null` is never true, which is
    // not what users intend.
    if (/^null$/i.test(b.sql)) return `((${a.sql}) is ${sign === '!=' ? 'not ' : ''}null)`
    const sql = sign === 'is' ? nullSafeEqualSql(a, b) : comparisonSql(a, sign, b)
    // Join keys follow neither an explicit collation nor `is true`, which tests truth rather than equality.
    const hasOwnRules = [a, b].some(({ isCollated, parts }) => isCollated === true || parts !== undefined)
    if (sign === '!=' || hasOwnRules || /^(?:true|false)$/i.test(b.sql)) return sql
    const [first, second] = [operandFor(a, b), operandFor(b, a)]
    scope.addEquality({
      position,
      sides: [
        { ...left, term: first },
        { ...right, term: second },
      ],
    })
    if (!lookups.some(({ equality }) => equality === position)) return sql
    return `(${joinKeySql(first)} ${sign} ${joinKeySql(second)} and ${sql})`
  }

  private readIn(left: Term): string {
    const { cursor, context } = this
    if (!cursor.accept('(')) return inSubquery(left, context.tableList())
    const sql = inList(left, QUERY.test(cursor.word()) ? [context.subquery('list')] : this.values())
    cursor.expect(')')
    return sql
  }

  private values(): readonly Term[] {
    return this.cursor.isAtEnd ? [] : this.cursor.list(() => this.read())
  }

  private operand(minPrecedence: number): Term {
    const { cursor } = this
    const word = cursor.word()
    const { kind } = cursor.next
    if (kind === 'number') return numberTerm(cursor.take())
    if (kind === 'string' || word === 'null') return literalTerm(cursor.take())
    if (cursor.accept('not')) return { sql: `(not ${asCondition(this.read(EQUALITY))})`, isCondition: true }
    if (cursor.accept('case')) return this.readCase()
    if (cursor.accept('(')) return this.readParenthesized()
    if (kind !== 'sign') return this.readIdentifier()
    if (!/^[-+~]$/.test(word)) throw new Error(`"${word}" is not supported as a value.`)
    cursor.take()
    if (word === '-' && cursor.next.kind === 'number') return numberTerm(`-${cursor.take()}`)
    // Follow PostgreSQL's precedence, where `~a + b` means `~(a + b)`.
    const term = this.read(Math.max(minPrecedence, word === '~' ? SUM : FIELD))
    if (word === '+') return { sql: `+ ${term.sql}`, isCollated: term.isCollated === true, ...columnTypeOf(term) }
    return word === '-'
      ? arithmeticTerm({ sql: '0' }, '-', term)
      : { sql: `(~ ${arithmeticSql(term, '|', { sql: '0' })})` }
  }

  /** Reads the rest of an expression after its opening parenthesis. */
  private readParenthesized(): Term {
    const parts = QUERY.test(this.cursor.word()) ? [this.context.subquery('value')] : this.values()
    this.cursor.expect(')')
    if (parts.length === 1 && parts[0]?.columns !== undefined) return parts[0]
    const sql = `(${parts.map((part) => part.sql).join(', ')})`
    return parts.length === 1 ? { ...parts[0], sql } : { sql, parts }
  }

  /** Reads the rest of an expression after the keyword `case`. */
  private readCase(): Term {
    const { cursor } = this
    const subject = cursor.word() === 'when' ? null : this.read()
    const isNative = subject === null || isRandom(subject)
    const branches: (readonly [start: string, result: Term])[] = []
    while (cursor.accept('when')) {
      const term = this.read()
      cursor.expect('then')
      const condition = subject === null ? asCondition(term) : isNative ? term.sql : comparisonSql(subject, '=', term)
      branches.push([`when ${condition} then`, this.read()])
    }
    if (cursor.accept('else')) branches.push(['else', this.read()])
    cursor.expect('end')
    const write = (convert: (result: Term) => string): string => {
      const body = branches.map(([start, result]) => `${start} ${convert(result)}`).join(' ')
      return `(case ${isNative ? (subject?.sql ?? '') : ''} ${body} end)`
    }
    const results = branches.map(([, result]) => result)
    return {
      sql: write(({ sql }) => sql),
      text: write(asText),
      isDecimal: hasDecimal(results),
      format: formatOfChoice(results),
      isJson: givesJson(results),
      holdsJson: typeOfChoice(results),
      origin: commonOrigin(results),
    }
  }

  /** Reads a column name or a function call. */
  private readIdentifier(): Term {
    const { cursor } = this
    let name = cursor.next.text.toLowerCase()
    let sql = cursor.take()
    if (cursor.accept('(')) return this.call(name)
    let alias: string | null = null
    while (cursor.accept('.')) {
      alias = name
      name = cursor.next.text.toLowerCase()
      sql += `.${cursor.take()}`
    }
    const { grouping, scope, records } = this.context
    const { term, references } = scope.resolve(alias, name, sql)
    grouping.addColumn(name)
    scope.references.push(...references)
    records.addColumn(term)
    return { ...term, column: name, isQualified: alias !== null }
  }

  /**
   * Parses a `json_each(…)` or `json_tree(…)` table. These functions have their own `key` and `value` columns, so in
   * `json_each(value)` SQLite would not use the record's value, and would return no rows. Such arguments are therefore
   * moved to a preceding subquery, where the names refer to the outer table.
   */
  readTableFunction(position: 'first' | 'joined'): string {
    const { cursor, context } = this
    const name = cursor.take().toLowerCase()
    cursor.expect('(')
    const start = cursor.next
    const given = context.grouping.ignoring(() => this.values())
    const column = findOwnColumn(cursor.since(start))
    cursor.expect(')')
    context.constructs.add(name)
    context.records.addFields(given[0] as Term)
    const values = given.map((argument, at) =>
      at === 0 ? onlyJson(argument) : pathInto(given[0] as Term, argument, context.names).sql,
    )
    // Convert JSON null to SQL null. Otherwise `json_each` would return one row for a null list instead of no rows.
    if (name.endsWith('each')) values[0] = `iif(json_type(${values.join()}) = 'null', null, ${values[0]})`
    values[0] = `${FUNCTIONS.quoteLongNumbers}(${values[0]}, ${elementDepth(name, given[1])})`
    if (column === undefined) return `${name}(${values.join()})`
    if (position === 'joined')
      throw new RefusedExpression(
        `${name} has its own column ${column}. Name the table in its argument, as in orders.${column}.`,
      )
    const names = values.map((_, at) => `"argument ${at + 1}"`)
    return `(select ${values.map((sql, at) => `${sql} as ${names[at]}`).join()}), ${name}(${names.join()})`
  }

  private call(name: string): Term {
    const { cursor, context } = this
    const start = context.grouping.position
    const position = cursor.next.at
    const isDistinct = !cursor.accept('all') && cursor.accept('distinct')
    const given = cursor.word() === '*' || QUERY.test(cursor.word()) ? [] : this.values()
    const values = given.map((argument, at) =>
      at > 0 && READS_JSON.test(name) ? pathInto(given[0] as Term, argument, context.names) : argument,
    )
    const rest = context.clauses()
    cursor.expect(')')
    const filter = this.callClause('filter')
    const window = this.callClause('over') || (cursor.accept('over') ? ` over ${cursor.take()}` : '')
    const call = { name, position, isDistinct, values, rest, clauses: filter + window }
    if (window === '') context.grouping.addCall(call, start)
    const type = {
      isDecimal: givesDecimal(call),
      holdsJson: typeOfCall(name, values),
      format: formatOfCall(call),
      origin: commonOrigin(choicesOf(call)),
    }
    context.constructs.add(constructName(call))
    if (READS_JSON.test(name)) context.records.addFields(values[0] as Term)
    if (name === 'json_valid') context.records.addValidation(values[0] as Term)
    if (name === 'json_extract' && values.length === 2)
      return fieldTerm(callSql(call), `(${onlyJson(values[0] as Term)}) -> (${values[1]?.sql})`)
    const [sql, text] = [selectorCallSql(call, (term) => term.sql), selectorCallSql(call, asText)]
    if (sql === null || text === null)
      return { sql: callSql(call), isCondition: name === 'exists', isText: EDITS_TEXT.test(name), ...type }
    return { sql, text, ...type, isJson: /^(?:coalesce|ifnull)$/.test(name) && givesJson(values) }
  }

  private callClause(word: 'filter' | 'over'): string {
    if (!this.cursor.accept(word, '(')) return ''
    const sql = ` ${word} (${this.context.clauses()})`
    this.cursor.expect(')')
    return sql
  }
}

/**
 * Finds an unqualified name in `sql` that SQLite would resolve to a column of `json_each` itself. SQL that contains a
 * subquery is skipped, because a subquery has its own scope.
 */
function findOwnColumn(sql: string): string | undefined {
  const words = tokenize(sql).map(({ kind, text }) => (kind === 'string' ? '' : text.toLowerCase()))
  if (words.includes('select')) return undefined
  return words.find(
    (word, at) => JSON_EACH_COLUMN.test(word) && words[at - 1] !== '.' && !/^[.(]$/.test(words[at + 1] ?? ''),
  )
}

function literalTerm(sql: string): Term {
  return { sql, literal: sql }
}

function numberTerm(sql: string): Term {
  const held = heldNumber(sql.replaceAll('_', ''))
  if (typeof held === 'string') return { ...literalTerm(`'${held}'`), isDecimal: true, format: 'number' }
  return { ...literalTerm(typeof held === 'bigint' ? String(held) : sql), isDecimal: sql.includes('.') }
}

function arithmeticTerm(a: Term, operator: ArithmeticOperator, b: Term): Term {
  const isDecimal = /[-+*/%]/.test(operator) && hasDecimal([a, b])
  return { sql: arithmeticSql(a, operator, b), isDecimal, format: 'number' }
}
