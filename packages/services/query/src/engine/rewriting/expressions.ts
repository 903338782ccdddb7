import { type Operator, OPERATORS } from '../../comparing/comparison.ts'
import { heldNumber } from '../../comparing/numbers.ts'
import { isArithmetic } from '../arithmetic.ts'
import { FUNCTIONS } from '../functions.ts'
import type { ShownNames } from '../messages.ts'
import type { Cursor } from './cursor.ts'
import { pathInto } from './paths.ts'
import {
  asCondition,
  asNumber,
  asText,
  calculated,
  called,
  chosen,
  compared,
  concatenated,
  givesJson,
  inList,
  inQuery,
  isRandom,
  joinKeyOf,
  onlyJson,
  READS_JSON,
  RefusedExpression,
  same,
  type Term,
} from './terms.ts'

/** What an expression needs from the statement around it. */
export interface Surroundings {
  readonly names: ShownNames
  /** Reads a query, the definition of a window, or other clauses, up to the closing parenthesis. */
  clauses(): string
  /** Whether one of these has an index of its `joinKeyOf`. */
  isKeyed(a: Term, b: Term): boolean
  /** Whether SQLite has to compare these itself. */
  isIndexed(a: Term, b: Term): boolean
}

/** The operators of SQLite, from the lowest precedence (https://sqlite.org/lang_expr.html). `||` has PostgreSQL's, so fields and sums are its operands. */
const LEVELS = [
  'or',
  'and',
  '= == != <> is between in like glob regexp match isnull notnull not',
  '< <= > >=',
  'escape',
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

const QUERY = /^(?:select|with|values)$/

/** Reads expressions, and rewrites each comparison in them. */
export class Expressions {
  private readonly cursor: Cursor
  private readonly around: Surroundings

  constructor(cursor: Cursor, around: Surroundings) {
    this.cursor = cursor
    this.around = around
  }

  /** Stops before an operator with a lower precedence than `least`. */
  read(least = 0): Term {
    let term = this.operand(least)
    for (;;) {
      const level = LEVEL_OF.get(this.cursor.word())
      if (level === undefined || level < least) return term
      term = level === EQUALITY ? { sql: this.test(term), isCondition: true } : this.operation(term, level)
    }
  }

  private operation(left: Term, level: number): Term {
    const { cursor } = this
    const sign = cursor.take().toLowerCase()
    if (sign === 'collate') return { sql: `${left.sql} collate ${cursor.take()}`, isCollated: true }
    const right = this.read(level + 1)
    if (Object.hasOwn(OPERATORS, sign))
      return { sql: compared(left, OPERATORS[sign] as Operator, right), isCondition: true }
    if (isArithmetic(sign)) return { sql: calculated(left, sign, right) }
    const isCollated = left.isCollated === true || right.isCollated === true
    if (level === FIELD) return { ...this.field(left, sign, right), isCollated }
    if (sign === '||') return { sql: concatenated(left, right), isCollated, isConcatenation: true }
    const convert = sign === 'escape' ? asText : asCondition
    return { sql: `${convert(left)} ${sign} ${convert(right)}`, isCollated, isCondition: sign !== 'escape' }
  }

  private field(json: Term, arrow: string, step: Term): Term {
    const next = this.cursor.word()
    const isPath = step.isConcatenation === true || (step.literal ?? step.sql).startsWith("'")
    // PostgreSQL calculates with the index here, and SQLite with the element.
    if (/^[-+*/%]$/.test(next) && !isPath)
      throw new RefusedExpression(
        `An index before ${next} is ambiguous. Write (list${arrow}i) ${next} n, or list${arrow}(i ${next} n).`,
      )
    const [source, path] = [onlyJson(json), pathInto(json, step, this.around.names).sql]
    const sql = `${source} ${arrow} ${path}`
    return arrow === '->'
      ? { sql, isJson: true }
      : { sql, isField: true, text: `${FUNCTIONS.fieldText}(${source} -> ${path})` }
  }

  /** `=` and the operators of the same precedence. */
  private test(left: Term): string {
    const { cursor } = this
    const right = (): Term => this.read(EQUALITY + 1)
    if (cursor.takes('not')) return `(not ${this.test(left)})`
    const sign = cursor.take().toLowerCase()
    if (sign === 'null' || sign === 'isnull') return `((${left.sql}) is null)`
    if (sign === 'notnull') return `((${left.sql}) is not null)`
    if (sign === 'in') return this.among(left)
    if (sign === 'is') {
      const isNegated = cursor.takes('not') !== cursor.takes('distinct', 'from')
      return `(${isNegated ? 'not ' : ''}${this.equality(left, right(), 'is')})`
    }
    if (sign === 'between') {
      const least = this.read(EQUALITY)
      cursor.needs('and')
      if (isRandom(left)) return `((${left.sql}) between (${least.sql}) and (${right().sql}))`
      return `(${compared(left, '>=', least)} and ${compared(left, '<=', right())})`
    }
    if (!Object.hasOwn(OPERATORS, sign)) return `(${asText(left)} ${sign} ${asText(right())})`
    return this.equality(left, right(), OPERATORS[sign] as '=' | '!=')
  }

  private equality(a: Term, b: Term, sign: '=' | '!=' | 'is'): string {
    // In SQL `= null` is never true, which nobody means. The search reads it as `is null`, too.
    if (/^null$/i.test(b.sql)) return `((${a.sql}) is ${sign === '!=' ? 'not ' : ''}null)`
    if (sign !== '!=' && this.around.isIndexed(a, b)) return `((${a.sql}) ${sign} (${b.sql}))`
    const sql = sign === 'is' ? same(a, b) : compared(a, sign, b)
    // `is true` is not a comparison.
    const isKeyed = sign !== '!=' && this.around.isKeyed(a, b) && !/^(?:true|false)$/i.test(b.sql)
    return isKeyed ? `(${joinKeyOf(a)} ${sign} ${joinKeyOf(b)} and ${sql})` : sql
  }

  private among(left: Term): string {
    const { cursor } = this
    if (!cursor.takes('(')) return inQuery(left, `select * from ${this.named().sql}`)
    const sql = QUERY.test(cursor.word()) ? inQuery(left, this.around.clauses()) : inList(left, this.values())
    cursor.needs(')')
    return sql
  }

  private values(): readonly Term[] {
    return this.cursor.isAtEnd ? [] : this.cursor.list(() => this.read())
  }

  private operand(least: number): Term {
    const { cursor } = this
    const word = cursor.word()
    const { kind } = cursor.next
    if (kind === 'number') return numberTerm(cursor.take())
    if (kind === 'string' || word === 'null') return literalTerm(cursor.take())
    if (cursor.takes('not')) return { sql: `(not ${asCondition(this.read(EQUALITY))})`, isCondition: true }
    if (cursor.takes('case')) return this.choice()
    if (cursor.takes('(')) return this.enclosed()
    if (kind !== 'sign') return this.named()
    if (!/^[-+~]$/.test(word)) throw new Error(`expected a value, found "${word}"`)
    cursor.take()
    if (word === '-' && cursor.next.kind === 'number') return numberTerm(`-${cursor.take()}`)
    // In PostgreSQL, `~a + b` is `~(a + b)`.
    const term = this.read(Math.max(least, word === '~' ? SUM : FIELD))
    if (word === '+') return { sql: `+ ${term.sql}`, isCollated: term.isCollated === true }
    return { sql: word === '-' ? `(- ${asNumber(term)})` : `(~ ${calculated(term, '|', { sql: '0' })})` }
  }

  /** After an opening parenthesis. */
  private enclosed(): Term {
    const parts = QUERY.test(this.cursor.word()) ? [{ sql: this.around.clauses(), isQuery: true }] : this.values()
    this.cursor.needs(')')
    const sql = `(${parts.map((part) => part.sql).join(', ')})`
    return parts.length === 1 ? { ...parts[0], sql } : { sql, parts }
  }

  /** After `case`. */
  private choice(): Term {
    const { cursor } = this
    const subject = cursor.word() === 'when' ? null : this.read()
    const isNative = subject === null || isRandom(subject)
    const branches: (readonly [start: string, result: Term])[] = []
    while (cursor.takes('when')) {
      const term = this.read()
      cursor.needs('then')
      const condition = subject === null ? asCondition(term) : isNative ? term.sql : compared(subject, '=', term)
      branches.push([`when ${condition} then`, this.read()])
    }
    if (cursor.takes('else')) branches.push(['else', this.read()])
    cursor.needs('end')
    const write = (convert: (result: Term) => string): string => {
      const body = branches.map(([start, result]) => `${start} ${convert(result)}`).join(' ')
      return `(case ${isNative ? (subject?.sql ?? '') : ''} ${body} end)`
    }
    return {
      sql: write(({ sql }) => sql),
      text: write(asText),
      isJson: givesJson(branches.map(([, result]) => result)),
    }
  }

  /** A column, or the call of a function. */
  named(): Term {
    const { cursor } = this
    let name = cursor.next.text.toLowerCase()
    let sql = cursor.take()
    if (cursor.takes('(')) return this.call(name)
    while (cursor.takes('.')) {
      name = cursor.next.text.toLowerCase()
      sql += `.${cursor.take()}`
    }
    return { sql, column: name }
  }

  private call(name: string): Term {
    const { cursor, around } = this
    const isDistinct = !cursor.takes('all') && cursor.takes('distinct')
    const given = cursor.word() === '*' || QUERY.test(cursor.word()) ? [] : this.values()
    const values = given.map((one, at) =>
      at > 0 && READS_JSON.test(name) ? pathInto(given[0] as Term, one, around.names) : one,
    )
    const rest = around.clauses()
    cursor.needs(')')
    let clauses = ''
    for (const word of ['filter', 'over'])
      if (cursor.takes(word, '(')) {
        clauses += ` ${word} (${around.clauses()})`
        cursor.needs(')')
      }
    if (cursor.takes('over')) clauses += ` over ${cursor.take()}`
    const call = { name, isDistinct, values, rest, clauses }
    const [sql, text] = [chosen(call, (term) => term.sql), chosen(call, asText)]
    if (sql === null || text === null) return { sql: called(call), isCondition: name === 'exists' }
    return { sql, text, isJson: /^(?:coalesce|ifnull)$/.test(name) && givesJson(values) }
  }
}

function literalTerm(sql: string): Term {
  return { sql, literal: sql }
}

function numberTerm(sql: string): Term {
  return typeof heldNumber(sql) === 'string' ? { sql, literal: `'${sql}'` } : literalTerm(sql)
}
