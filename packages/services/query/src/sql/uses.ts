import type { RecordPart } from '../decoding/record-decoder.ts'
import { type Token, tokenize } from '../tokens.ts'

/** How a statement may use records, according to its tokens. */
export interface Uses {
  /** The record parts in which the statement looks up fields. */
  readonly fieldsOf: ReadonlySet<RecordPart>
  /** The record parts that it names. A `*` does not count, because it also shows the column `error`. */
  readonly named: readonly RecordPart[]
  /** Whether it deals with undecodable records itself, by using the column `error` or `json_valid`. */
  readonly checksRecords: boolean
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
  const named = (['key', 'value'] as const).filter((part) => hasName(tokens, part))
  return { fieldsOf: new Set(parts), named, checksRecords: hasName(tokens, 'error') || hasName(tokens, 'json_valid') }
}

function hasName(tokens: readonly Token[], name: string): boolean {
  return tokens.some(({ kind, text }) => kind !== 'string' && text.toLowerCase() === name)
}

/** Whether a statement mentions the column `error` by name. */
export function namesErrorColumn(sql: string): boolean {
  return hasName(tokenize(sql), 'error')
}
