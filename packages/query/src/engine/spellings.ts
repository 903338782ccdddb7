import { numberKey } from '../comparing/numbers.ts'
import { timeKey } from '../comparing/times.ts'
import type { ResultNote } from '../notes.ts'
import { tokensOf } from '../tokens.ts'
import type { SqlValue } from './messages.ts'

const WHOLE_ROWS = /^(?:distinct|union|intersect|except|using|natural)$/

/**
 * `select distinct`, `union` and their like compare whole rows, and have no expression that could be rewritten. That is only wrong where a value has several
 * spellings, so this looks for a column of the result that has them.
 */
export class Spellings {
  private readonly word: string
  /** For each column, how its first time and its first long number are written. */
  private readonly forms = new Map<string, string>()
  private isMixed = false

  private constructor(word: string) {
    this.word = word
  }

  /** Null for a statement without these words. */
  static of(sql: string): Spellings | null {
    const words = tokensOf(sql).map(({ kind, text }) => (kind === 'name' ? text : ''))
    const word = words.find(
      (one, at) => WHOLE_ROWS.test(one) && (one === 'distinct' ? words[at - 1] === 'select' : words[at + 1] !== 'all'),
    )
    return word === undefined ? null : new Spellings(word)
  }

  add(row: readonly SqlValue[]): void {
    for (const [at, value] of row.entries()) {
      const [kind, form] = typeof value === 'string' ? formOf(value) : []
      if (form === undefined) continue
      this.isMixed ||= (this.forms.get(`${at} ${kind}`) ?? form) !== form
      this.forms.set(`${at} ${kind}`, form)
    }
  }

  get notes(): readonly ResultNote[] {
    const message = `A column has times or numbers in several spellings, which "${this.word}" takes for different values. Use "group by", "in" or "join … on".`
    return this.isMixed ? [{ kind: 'inexact', message }] : []
  }
}

/** Texts of one form are equal only if their values are. */
function formOf(text: string): readonly [kind: string, form: string] | readonly [] {
  if (timeKey(text) !== null) return ['time', text.replaceAll(/([+-]\d\d:?\d\d$)|\d/g, '$1_')]
  const isLong = text.length > 16 && numberKey(text) !== null
  return isLong ? ['number', String(text.split('.')[1]?.length)] : []
}
