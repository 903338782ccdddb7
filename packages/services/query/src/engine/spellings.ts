import { heldNumber, numberKey } from '../comparing/numbers.ts'
import { timeKey } from '../comparing/times.ts'
import type { ResultNote } from '../notes.ts'
import { type Token, tokenize } from '../tokens.ts'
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
  /** Whether the result does not show all that was compared. */
  private readonly isHidden: boolean
  private isMixed = false

  private constructor(word: string, isHidden: boolean) {
    this.word = word
    this.isHidden = isHidden
  }

  /** Null for a statement without these words. */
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
  // The word before each open parenthesis.
  const around: (string | undefined)[] = []
  return words.flatMap((word, at) => {
    if (word === '(') around.push(words[at - 1])
    if (word === ')') around.pop()
    if (!WHOLE_ROWS.test(word) || (word === 'distinct' ? words[at - 1] !== 'select' : words[at + 1] === 'all'))
      return []
    // For `in` and `exists` it does not matter how often a value is there.
    const isInner = around.length > 0 && !/^(?:in|exists)$/.test(around.at(-1) ?? '')
    return { word, isHidden: isInner || ONE_SIDED.test(word) }
  })
}

/** Equal values of one form are written alike. */
function classifyValue(value: SqlValue): readonly [kind: string, form: string] | readonly [] {
  if (typeof value === 'object') return []
  if (typeof value !== 'string') return ['number', 'number']
  if (timeKey(value) !== null) return ['time', value.replaceAll(/([+-]\d\d:?\d\d$)|\d/g, '$1_')]
  if (numberKey(value) === null) return []
  return typeof heldNumber(value) === 'string'
    ? ['long number', String(value.split('.')[1]?.length)]
    : ['number', 'text']
}
