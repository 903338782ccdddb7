/** A token of an SQL statement or condition. */
export interface Token {
  /** `name` is an unquoted word, `quoted` is a name in double quotes, and `end` marks the end of the input. */
  readonly kind: 'name' | 'quoted' | 'string' | 'number' | 'sign' | 'end'
  /** The token's text without quotes. Unquoted names are lowercased, because they are case-insensitive in SQL. */
  readonly text: string
  /** The token's start and end positions in the source. */
  readonly at: number
  readonly end: number
}

const BETWEEN = /(?:\s+|--[^\n]*|\/\*[^]*?(?:\*\/|$))*/y
const KINDS = [
  ['name', /[\p{L}_][\p{L}\p{N}_$]*/uy],
  ['number', /(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?/iy],
  ['string', /'(?:[^']|'')*'/y],
  ['quoted', /"(?:[^"]|"")*"|`(?:[^`]|``)*`/y],
  ['sign', /->>|->|\|\||&&|<<|>>|<=|>=|<>|!=|==|[^]/uy],
] as const

/** Splits SQL into tokens, without white space and comments. It knows nothing of the grammar. */
export function tokenize(sql: string): readonly Token[] {
  const tokens: Token[] = []
  for (let at = 0; ; at = (tokens.at(-1) as Token).end) {
    BETWEEN.lastIndex = at
    BETWEEN.exec(sql)
    const start = BETWEEN.lastIndex
    if (start >= sql.length) {
      tokens.push({ kind: 'end', text: '', at: start, end: start })
      return tokens
    }
    tokens.push(tokenAt(sql, start))
  }
}

function tokenAt(sql: string, at: number): Token {
  for (const [kind, pattern] of KINDS) {
    pattern.lastIndex = at
    const [found] = pattern.exec(sql) ?? []
    if (found !== undefined) return { kind, text: plainText(kind, found), at, end: at + found.length }
  }
  return { kind: 'sign', text: sql.charAt(at), at, end: at + 1 }
}

function plainText(kind: Token['kind'], found: string): string {
  if (kind === 'name') return found.toLowerCase()
  if (kind !== 'string' && kind !== 'quoted') return found
  const mark = found.charAt(0)
  return found.slice(1, -1).replaceAll(mark + mark, mark)
}
