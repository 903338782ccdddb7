import { type Token, tokenize } from '../../tokens.ts'

/** Reads the tokens of a statement that SQLite has accepted. */
export class Cursor {
  private readonly source: string
  private readonly tokens: readonly Token[]
  private at = 0

  constructor(source: string) {
    this.source = source
    this.tokens = mergeTokens(tokenize(source), source)
  }

  get next(): Token {
    return this.tokens[this.at] as Token
  }

  /** Whether the cursor is at the end of the statement or at a closing parenthesis. */
  get isAtEnd(): boolean {
    return this.next.kind === 'end' || this.word() === ')' || this.word() === ';'
  }

  /** Whether the next token is a name in square brackets. */
  get isAtBracket(): boolean {
    return this.source[this.next.at] === '['
  }

  /** Peeks at the keyword or operator `ahead` tokens after the cursor. Returns '' for any other kind of token. */
  word(ahead = 0): string {
    const token = this.tokens[this.at + ahead]
    return token?.kind === 'name' || token?.kind === 'sign' ? token.text : ''
  }

  /** Consumes the next token and returns its source text. */
  take(): string {
    const { kind, at, end } = this.next
    if (kind === 'end') throw new Error('The statement ends too early.')
    this.at++
    return this.source.slice(at, end)
  }

  /** Consumes the next token, and returns the name that it spells, in its own case and without quotes. */
  takeName(): string {
    const { kind, text } = this.next
    const source = this.take()
    return kind === 'name' ? source : text
  }

  /** Consumes these keywords or operators if they come next. */
  accept(...words: readonly string[]): boolean {
    if (!words.every((word, ahead) => this.word(ahead) === word)) return false
    this.at += words.length
    return true
  }

  expect(word: string): void {
    if (!this.accept(word))
      throw new Error(`The syntax at character ${this.next.at + 1} is not supported: "${word}" is expected.`)
  }

  /** Reads a comma-separated list. */
  list<T>(read: () => T): readonly T[] {
    const all = [read()]
    while (this.accept(',')) all.push(read())
    return all
  }

  /** Returns the source text from the given token up to the cursor. */
  since({ at }: Token): string {
    return this.source.slice(at, this.tokens[this.at - 1]?.end)
  }
}

/** Merges the pieces of `[a name]`, `x'00ff'`, `0x1f` and `1_000` into single tokens. */
export function mergeTokens(tokens: readonly Token[], source: string): readonly Token[] {
  const all: Token[] = []
  for (const token of tokens) {
    const last = all.at(-1)
    if (last === undefined || token.kind === 'end') all.push(token)
    else if (last.kind === 'sign' && last.text === '[') {
      if (token.text === ']')
        all[all.length - 1] = { ...last, kind: 'quoted', text: source.slice(last.end, token.at), end: token.end }
    } else if (last.end === token.at && isContinued(last, token))
      all[all.length - 1] = { ...last, kind: 'number', text: source.slice(last.at, token.end), end: token.end }
    else all.push(token)
  }
  return all
}

function isContinued(first: Token, second: Token): boolean {
  if (first.kind === 'number') return second.kind === 'name' || second.kind === 'number'
  return first.kind === 'name' && first.text === 'x' && second.kind === 'string'
}
