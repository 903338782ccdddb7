import { heldNumber, numberKey } from '../comparing/numbers.ts'
import { timeKey } from '../comparing/times.ts'
import type { ResultNote } from '../notes.ts'
import { type Token, tokenize } from '../tokens.ts'
import type { SqlValue } from './messages.ts'

const WHOLE_ROWS = /^(?:distinct|union|intersect|except)$/
/** Set operators whose result shows only the left side's spelling of a value. */
const ONE_SIDED = /^(?:intersect|except)$/

/**
 * Detects result columns in which equal values may be spelled differently. `select distinct`, `union` and similar
 * clauses compare whole rows and cannot be rewritten, so they would treat such values as different.
 */
export class Spellings {
  private readonly word: string
  /** The first format seen for each column and kind of value (see `classifyValue`). */
  private readonly forms = new Map<string, string>()
  /** Whether some compared values never appear in the result, and so cannot be checked. */
  private readonly isHidden: boolean
  private isMixed = false

  private constructor(word: string, isHidden: boolean) {
    this.word = word
    this.isHidden = isHidden
  }

  /** Returns null if the statement has no clause that compares whole rows. */
  static of(sql: string): Spellings | null {
    const found = findKeywords(tokenize(sql))
    const first = found.find(({ isHidden }) => isHidden) ?? found[0]
    return first === undefined ? null : new Spellings(first.word, first.isHidden)
  }

  add(row: readonly SqlValue[]): void {
    for (const [at, value] of row.entries()) {
      const [kind, form] = classifyValue(value)
      if (form === undefined) continue
      this.isMixed ||= (this.forms.get(`${at} ${kind}`) ?? form) !== form
      this.forms.set(`${at} ${kind}`, form)
    }
  }

  get notes(): readonly ResultNote[] {
    if (this.isHidden) {
      const message = `"${this.word}" finds only values that are written alike: not a number and its text, or a time in two zones. "in", "not in" and "group by" find all.`
      return [{ kind: 'inexact', message }]
    }
    const message = `A column has times or numbers in several spellings, which "${this.word}" treats as different values. Use "group by", "in" or "join … on".`
    return this.isMixed ? [{ kind: 'inexact', message }] : []
  }
}

function findKeywords(tokens: readonly Token[]): readonly { readonly word: string; readonly isHidden: boolean }[] {
  const words = tokens.map(({ kind, text }) => (kind === 'name' || kind === 'sign' ? text : ''))
  // A stack with the word before each unclosed parenthesis.
  const around: (string | undefined)[] = []
  return words.flatMap((word, at) => {
    if (word === '(') around.push(words[at - 1])
    if (word === ')') around.pop()
    if (!WHOLE_ROWS.test(word) || (word === 'distinct' ? words[at - 1] !== 'select' : words[at + 1] === 'all'))
      return []
    // Duplicates do not matter inside `in` and `exists`.
    const isInner = around.length > 0 && !/^(?:in|exists)$/.test(around.at(-1) ?? '')
    return { word, isHidden: isInner || ONE_SIDED.test(word) }
  })
}

/** Returns a value's kind and format. Two equal values with the same format have the same spelling. */
function classifyValue(value: SqlValue): readonly [kind: string, form: string] | readonly [] {
  if (typeof value === 'object') return []
  if (typeof value !== 'string') return ['number', 'number']
  if (timeKey(value) !== null) return ['time', value.replaceAll(/([+-]\d\d:?\d\d$)|\d/g, '$1_')]
  if (numberKey(value) === null) return []
  return typeof heldNumber(value) === 'string'
    ? ['long number', String(value.split('.')[1]?.length)]
    : ['number', 'text']
}
