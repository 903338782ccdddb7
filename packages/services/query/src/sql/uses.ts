import type { RecordPart } from '../decoding/record-decoder.ts'
import { type Token, tokenize } from '../tokens.ts'

/** How a statement may use records, guessed from its tokens. This affects only the notes of the result. */
export interface Uses {
  /** The record parts in which the statement looks up fields. */
  readonly fieldsOf: ReadonlySet<RecordPart>
  /**
   * Tests whether the statement may do arithmetic on a field. Any mention of the field counts. Null if the statement
   * has no arithmetic.
   */
  readonly computesWith: ((field: string) => boolean) | null
}

export function analyzeUses(sql: string): Uses {
  const tokens = tokenize(sql)
  const sources = tokens.flatMap((token, at) => {
    if (token.kind === 'sign' && token.text.startsWith('->')) return tokens[at - 1] ?? []
    if (token.kind !== 'name' || !/^jsonb?_(?:extract|each|tree|type|array_length)$/.test(token.text)) return []
    return tokens[tokens[at + 3]?.text === '.' ? at + 4 : at + 2] ?? []
  })
  // Assume that a name other than `key` or `headers` is an alias of the value.
  const names = sources.flatMap(({ kind, text }) => (kind === 'string' ? [] : text.toLowerCase()))
  const parts = names.flatMap((name): RecordPart[] => (name === 'headers' ? [] : [name === 'key' ? 'key' : 'value']))
  const words = new Set(tokens.flatMap(({ kind, text }) => (kind === 'string' ? [text, ...text.split(/[.["]/)] : [])))
  return { fieldsOf: new Set(parts), computesWith: tokens.some(computes) ? (field) => words.has(field) : null }
}

function computes({ kind, text }: Token, at: number, tokens: readonly Token[]): boolean {
  if (kind === 'name') return /^(?:sum|total|avg|round|abs|cast)$/.test(text)
  // An arithmetic operator follows a value, unlike the `*` wildcard or the sign of a number.
  const before = tokens[at - 1]
  const isWord = before?.kind === 'name' && /^(?:select|distinct|between|and|or|when|then|else)$/.test(before.text)
  return kind === 'sign' && /^[-+*/%]$/.test(text) && !isWord && (before?.kind !== 'sign' || before.text === ')')
}

/** Whether a statement mentions the column `error` by name. */
export function namesErrorColumn(sql: string): boolean {
  return tokenize(sql).some(({ kind, text }) => kind !== 'string' && text.toLowerCase() === 'error')
}
