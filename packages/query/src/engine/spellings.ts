import { heldNumber, numberKey } from '../comparing/numbers.ts'
import { timeKey } from '../comparing/times.ts'
import type { ResultNote } from '../notes.ts'
import { tokensOf } from '../tokens.ts'
import type { SqlValue } from './messages.ts'

const WHOLE_ROWS = /^(?:distinct|union|intersect|except|using|natural)$/
/** Their results do not show how the other side is written. */
const ONE_SIDED = /^(?:intersect|except)$/

/**
 * `select distinct`, `union` and their like compare whole rows, and have no expression that could be rewritten. That is only wrong where a value has several
 * spellings, so this looks for a column of the result that has them.
 */
export class Spellings {
  private readonly word: string
  /** For each column, how its first time and its first numbers are written. */
  private readonly forms = new Map<string, string>()
  private isMixed = false

  private constructor(word: string) {
    this.word = word
  }

  /** Null for a statement without these words. */
  static of(sql: string): Spellings | null {
    const words = tokensOf(sql).map(({ kind, text }) => (kind === 'name' ? text : ''))
    const word =
      words.find((one) => ONE_SIDED.test(one)) ??
      words.find(
        (one, at) =>
          WHOLE_ROWS.test(one) && (one === 'distinct' ? words[at - 1] === 'select' : words[at + 1] !== 'all'),
      )
    return word === undefined ? null : new Spellings(word)
  }

  add(row: readonly SqlValue[]): void {
    for (const [at, value] of row.entries()) {
      const [kind, form] = formOf(value)
      if (form === undefined) continue
      this.isMixed ||= (this.forms.get(`${at} ${kind}`) ?? form) !== form
      this.forms.set(`${at} ${kind}`, form)
    }
  }

  get notes(): readonly ResultNote[] {
    if (ONE_SIDED.test(this.word)) {
      const message = `"${this.word}" finds only values that are written alike: not a number and its text, or a time in two zones. "in" and "not in" find all.`
      return [{ kind: 'inexact', message }]
    }
    const message = `A column has times or numbers in several spellings, which "${this.word}" takes for different values. Use "group by", "in" or "join … on".`
    return this.isMixed ? [{ kind: 'inexact', message }] : []
  }
}

/** Equal values of one form are written alike. */
function formOf(value: SqlValue): readonly [kind: string, form: string] | readonly [] {
  if (typeof value === 'object') return []
  if (typeof value !== 'string') return ['number', 'number']
  if (timeKey(value) !== null) return ['time', value.replaceAll(/([+-]\d\d:?\d\d$)|\d/g, '$1_')]
  if (numberKey(value) === null) return []
  return typeof heldNumber(value) === 'string'
    ? ['long number', String(value.split('.')[1]?.length)]
    : ['number', 'text']
}
