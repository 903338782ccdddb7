import { unquote } from '../tables/sql-type.ts'

/** A token: a word or number, an identifier in backticks, a quoted string, or any other single character. */
export interface Token {
  readonly kind: 'word' | 'name' | 'text' | 'symbol'
  /** The token's text, without quotes. */
  readonly text: string
}

const PARTS = new RegExp(
  [
    String.raw`\s+|--(?=\s|$)[^\n]*|#[^\n]*`,
    String.raw`/\*(?<marker>M?!)(?<version>\d*)|/\*[\s\S]*?\*/|\*/`,
    String.raw`\`(?<name>(?:[^\`]|\`\`)*)\``,
    String.raw`'(?<single>(?:[^'\\]|''|\\[\s\S])*)'|"(?<double>(?:[^"\\]|""|\\[\s\S])*)"`,
    String.raw`(?<word>(?:\d+\.\d*|\d+|(?<![\w$\`\x22\u0080-\uffff])\.\d+)(?:[eE][-+]?\d+)?(?![\w$\u0080-\uffff])|[\w$\u0080-\uffff]+)`,
    String.raw`(?<symbol>[\s\S])`,
  ].join('|'),
  'g',
)

/**
 * Whether the server executes the SQL inside a conditional comment. Such a comment begins with `!` and a version
 * number. If it begins with `M!` instead, it is meant only for MariaDB.
 */
export type RunsComment = (version: number, isMariaDbOnly: boolean) => boolean

export function tokenize(sql: string, runsComment: RunsComment): readonly Token[] {
  const tokens: Token[] = []
  PARTS.lastIndex = 0
  for (let part = PARTS.exec(sql); part !== null; part = PARTS.exec(sql)) {
    const { marker, version = '', name, single, double, word, symbol } = part.groups ?? {}
    if (marker !== undefined) {
      if (!runsComment(Number(version), marker.startsWith('M'))) {
        const end = sql.indexOf('*/', PARTS.lastIndex)
        PARTS.lastIndex = end < 0 ? sql.length : end + 2
      }
    } else if (name !== undefined) tokens.push({ kind: 'name', text: name.replaceAll('``', '`') })
    else if (single !== undefined || double !== undefined)
      tokens.push({ kind: 'text', text: unquote(single ?? double ?? '', single === undefined ? '"' : "'") })
    else if (word !== undefined) tokens.push({ kind: 'word', text: word })
    else if (symbol !== undefined) tokens.push({ kind: 'symbol', text: symbol })
  }
  return tokens
}

/** Steps through the tokens of a statement. */
export class Tokens {
  private readonly all: readonly Token[]
  private at = 0

  constructor(all: readonly Token[]) {
    this.all = all
  }

  get next(): Token | null {
    return this.all[this.at] ?? null
  }

  take(): Token | null {
    return this.all[this.at++] ?? null
  }

  /** Whether these words or characters come next. */
  startsWith(...expected: readonly string[]): boolean {
    return expected.every((text, index) => {
      const token = this.all[this.at + index]
      return (token?.kind === 'word' || token?.kind === 'symbol') && token.text.toUpperCase() === text
    })
  }

  /** Consumes these words or characters if they come next. */
  skip(...expected: readonly string[]): boolean {
    const isNext = this.startsWith(...expected)
    if (isNext) this.at += expected.length
    return isNext
  }

  /** Consumes the next token if it is an identifier, quoted or not. */
  name(): string | null {
    const token = this.next
    if (token === null || token.kind === 'symbol') return null
    this.at++
    return token.text
  }

  /** Consumes a parenthesized group if one comes next, and returns the tokens inside it. */
  group(): readonly Token[] | null {
    if (!this.skip('(')) return null
    const start = this.at
    for (let depth = 1; this.at < this.all.length;) {
      const { kind, text } = this.all[this.at++] as Token
      if (kind === 'symbol' && text === '(') depth++
      if (kind === 'symbol' && text === ')' && --depth === 0) return this.all.slice(start, this.at - 1)
    }
    return this.all.slice(start)
  }

  rest(): readonly Token[] {
    const rest = this.all.slice(this.at)
    this.at = this.all.length
    return rest
  }
}

/** Splits at the commas that are not within parentheses. */
export function splitAtCommas(tokens: readonly Token[]): readonly (readonly Token[])[] {
  const parts: Token[][] = [[]]
  let depth = 0
  for (const token of tokens) {
    if (token.kind === 'symbol' && token.text === '(') depth++
    if (token.kind === 'symbol' && token.text === ')') depth--
    if (depth === 0 && token.kind === 'symbol' && token.text === ',') parts.push([])
    else parts.at(-1)?.push(token)
  }
  return parts.filter((part) => part.length > 0)
}
