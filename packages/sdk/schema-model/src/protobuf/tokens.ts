import { InvalidSchema } from '../limits.ts'
import type { Option, OptionValue } from './syntax.ts'

const TOKEN =
  /(\s+|\/\/[^\r\n]*|\/\*[^]*?\*\/)|([A-Za-z_][\w.]*|\.[A-Za-z_][\w.]*)|((?:\d[\w.]*(?:(?<=[eE])[+-]\d+)?|\.\d[\w]*(?:(?<=[eE])[+-]\d+)?))|"([^"\\\n]*(?:\\[^][^"\\\n]*)*)"|'([^'\\\n]*(?:\\[^][^'\\\n]*)*)'|([{}[\]()<>=;,:+\-/])/y

const LINE_END = /\r\n?|\n/

interface Token {
  readonly kind: 'word' | 'number' | 'text' | 'symbol' | 'end'
  /** The source text of the token. Escapes in a string literal are not decoded yet. */
  readonly text: string
  readonly at: number
  /** The comments that precede the token. */
  readonly comment: string
  /** The previous token's trailing comment, which starts on the same line as that token. */
  readonly trailing: string
}

/** The tokens of a .proto file. */
export class Tokens {
  private readonly source: string
  private next: Token

  constructor(source: string) {
    this.source = source
    this.next = this.read(0)
  }

  /**
   * The text of the next token, without consuming it. A string literal is returned as `"`, so that its content cannot
   * be mistaken for a keyword or symbol.
   */
  get peek(): string {
    return this.next.kind === 'text' ? '"' : this.next.text
  }

  get isText(): boolean {
    return this.next.kind === 'text'
  }

  get isEnd(): boolean {
    return this.next.kind === 'end'
  }

  get comment(): string {
    return this.next.comment
  }

  /** The trailing comment on the line of the last consumed token. */
  get trailing(): string {
    return this.next.trailing
  }

  take(): string {
    const { text } = this.next
    this.advance()
    return text
  }

  /** Consumes the next token if it is `text`. */
  skip(text: string): boolean {
    if (this.peek !== text) return false
    this.advance()
    return true
  }

  expect(text: string): void {
    if (!this.skip(text)) throw this.error(`"${text}"`)
  }

  word(what: string): string {
    if (this.next.kind !== 'word') throw this.error(what)
    return this.take()
  }

  /** Consumes a name, which must not contain dots. */
  name(what: string): string {
    if (this.peek.includes('.')) throw this.error(what)
    return this.word(what)
  }

  /** Consumes an integer, which may be in C's hexadecimal or octal notation. */
  integer(what: string): number {
    const sign = this.skip('-') ? -1 : 1
    const { kind, text } = this.next
    const value = /^0[0-7]+$/.test(text) ? Number.parseInt(text, 8) : Number(text)
    if (kind !== 'number' || !Number.isInteger(value)) throw this.error(what)
    this.advance()
    return sign * value
  }

  /** A string literal. Adjacent literals are concatenated. */
  text(what: string): string {
    return this.parts(what).map(unescapeText).join('')
  }

  /** Consumes adjacent string literals, without decoding their escapes. */
  parts(what: string): readonly string[] {
    if (!this.isText) throw this.error(what)
    const parts: string[] = []
    while (this.isText) parts.push(this.take())
    return parts
  }

  error(expected: string): InvalidSchema {
    const lines = this.source.slice(0, this.next.at).split(LINE_END)
    const [line, column] = [lines.length, (lines.at(-1) as string).length + 1]
    const found = this.isEnd ? 'the end' : JSON.stringify(this.next.text.slice(0, 50))
    return new InvalidSchema(`line ${line}, column ${column} of the .proto file: expected ${expected}, found ${found}`)
  }

  private advance(): void {
    this.next = this.read(this.next.at + this.lengthOfNext)
  }

  private lengthOfNext = 0

  private read(start: number): Token {
    const comments: string[] = []
    const trailing: string[] = []
    let isSameLine = start > 0
    let at = start
    for (; at < this.source.length; at = TOKEN.lastIndex) {
      const found = this.tokenAt(at)
      const [whole, ignored = ''] = found
      if (ignored === '') {
        this.lengthOfNext = whole.length
        return { ...tokenContent(found), at, comment: comments.join('\n'), trailing: trailing.join('\n') }
      }
      if (ignored.startsWith('/')) (isSameLine ? trailing : comments).push(commentText(ignored))
      else if (LINE_END.test(ignored)) isSameLine = false
    }
    this.lengthOfNext = 0
    return { kind: 'end', text: '', at, comment: '', trailing: trailing.join('\n') }
  }

  private tokenAt(at: number): RegExpExecArray {
    TOKEN.lastIndex = at
    const found = TOKEN.exec(this.source)
    if (found !== null) return found
    this.next = { kind: 'symbol', text: this.source[at] ?? '', at, comment: '', trailing: '' }
    throw this.error('a name, a number, a string or a symbol')
  }
}

function tokenContent([, , word, number, double, single, symbol]: RegExpExecArray): Pick<Token, 'kind' | 'text'> {
  if (word !== undefined) return { kind: 'word', text: word }
  if (number !== undefined) return { kind: 'number', text: number }
  return symbol === undefined ? { kind: 'text', text: double ?? single ?? '' } : { kind: 'symbol', text: symbol }
}

function commentText(comment: string): string {
  if (comment.startsWith('//')) return comment.slice(2).trim()
  const lines = comment.slice(2, -2).split(LINE_END)
  return lines
    .map((line) => line.replace(/^\s*\*+/, '').trim())
    .join('\n')
    .trim()
}

const UNESCAPED: Readonly<Record<string, string>> = { a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' }

/** Decodes C escapes. */
function unescapeText(text: string): string {
  if (!text.includes('\\')) return text
  return text.replaceAll(
    /\\(?:(x[\da-fA-F]{1,2}|u[\da-fA-F]{4}|U00(?:0[\da-fA-F]|10)[\da-fA-F]{4})|([0-7]{1,3})|([^]))/g,
    (_, hex: string | undefined, octal, other) => {
      if (hex !== undefined) return String.fromCodePoint(Number.parseInt(hex.slice(1), 16))
      if (octal !== undefined) return String.fromCharCode(Number.parseInt(octal as string, 8))
      return UNESCAPED[other as string] ?? (other as string)
    },
  )
}

/**
 * Decodes a string literal into bytes, one per character of the result. Text is encoded as UTF-8, and escapes such as
 * `\xff` and `\377` stand for a single byte.
 */
function unescapeBytes(text: string): string {
  return text.replaceAll(/\\(?:x[\da-fA-F]{1,2}|[0-7]{1,3})|(?:[^\\]+|\\(?!x[\da-fA-F]|[0-7])[^])+/g, (part) =>
    /^\\(?:x[\da-fA-F]|[0-7])/.test(part)
      ? String.fromCharCode(unescapeText(part).charCodeAt(0) & 0xff)
      : utf8(unescapeText(part)),
  )
}

function utf8(text: string): string {
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join('')
}

/** Builds an option value from adjacent string literals whose escapes are not decoded yet. */
export function textValue(parts: readonly string[]): OptionValue {
  const text = parts.map(unescapeText).join('')
  if (!/[\x80-\u01ff]/.test(text)) return { kind: 'text', text }
  const bytes = parts.map(unescapeBytes).join('')
  return { kind: 'text', text, ...(bytes !== utf8(text) && { bytes }) }
}

/** Adapts an option to a `bytes` field: non-ASCII characters in a default value stand for their UTF-8 bytes. */
export function ofBytes(option: Option): Option {
  const { name, value } = option
  if (name !== 'default' || value.kind !== 'text' || !/\P{ASCII}/u.test(value.text)) return option
  return { name, value: { ...value, bytes: value.bytes ?? utf8(value.text) } }
}

const ESCAPED: Readonly<Record<string, string>> = {
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '"': '\\"',
  "'": "\\'",
  '\\': '\\\\',
}

/** Applies C escapes to the characters that match `pattern`. */
export function escapeText(text: string, pattern: RegExp): string {
  return text.replaceAll(
    pattern,
    (character) => ESCAPED[character] ?? `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`,
  )
}
