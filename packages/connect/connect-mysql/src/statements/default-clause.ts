import { hasBinaryDefault, isNumeric } from '../tables/defaults.ts'
import type { SqlType } from '../tables/sql-type.ts'
import type { Tokens } from './tokens.ts'

/**
 * Reads the literal after `DEFAULT`, converts it to the column's type, and returns it as text. Returns null for NULL
 * and for expressions.
 */
export function readDefault(from: Tokens, type: SqlType): string | null {
  if (from.group() !== null || from.skip('NULL')) return null
  if (from.skip('TRUE')) return fromNumber('1', type)
  if (from.skip('FALSE')) return fromNumber('0', type)
  if (['CURRENT_TIMESTAMP', 'NOW', 'LOCALTIME', 'LOCALTIMESTAMP'].some((now) => from.skip(now))) {
    from.group()
    return /^(?:date|time)/.test(type.name) ? 'CURRENT_TIMESTAMP' : null
  }
  const sign = from.skip('-') ? '-' : ''
  from.skip('+')
  const token = from.take()
  if (token?.kind === 'text') return fromString(sign + token.text + readStrings(from), type)
  if (token?.kind !== 'word') return null
  const hasString = from.next?.kind === 'text'
  const word = hasString && /^[bx]$/i.test(token.text) ? `0${token.text}${readStrings(from)}` : token.text
  if (/^0(?:b[01]*|x[\da-f]*)$/i.test(word)) return sign + fromBytes(literalBytes(word), type)
  if (/^[\d.]/.test(word)) return fromNumber(sign + word, type)
  // Before a literal, `word` is a character set or type, as in `_utf8mb4 'a'`. Otherwise it is a function or column
  // name, which MariaDB accepts as a default without parentheses.
  return hasString || (word.startsWith('_') && /^(?:0[bx]|[bx]$)/i.test(from.next?.text ?? ''))
    ? readDefault(from, type)
    : null
}

/** Reads adjacent string literals, which SQL concatenates. */
function readStrings(from: Tokens): string {
  let text = ''
  while (from.next?.kind === 'text') text += from.take()?.text ?? ''
  return text
}

function fromString(text: string, type: SqlType): string {
  return hasBinaryDefault(type) ? Buffer.from(text).toString('latin1') : text
}

function fromNumber(text: string, type: SqlType): string | null {
  if (type.name === 'bit') return /^\d+$/.test(text) ? hexBytes(BigInt(text).toString(16)).toString('latin1') : null
  // Write the number 0 as '0000', because the string '0' would mean the year 2000.
  if (type.name === 'year' && Number(text) === 0) return '0000'
  // Ignore a numeric default of an ENUM or SET, because it is ambiguous. Depending on the server, the number is matched
  // against the labels' positions or against their text.
  if (type.labels.length > 0) return null
  return text.replace(/^(-?)0*(?=\d)/, '$1').replace(/(?<=^-?)\./, '0.')
}

function fromBytes(bytes: Buffer, type: SqlType): string {
  if (isNumeric(type)) return String(BigInt(`0x0${bytes.toString('hex')}`))
  return bytes.toString(hasBinaryDefault(type) ? 'latin1' : 'utf8')
}

/** Decodes a hex or binary literal, such as `0x6162` or `0b101`. */
function literalBytes(literal: string): Buffer {
  const digits = literal.slice(2)
  return hexBytes(/^0x/i.test(literal) ? digits : BigInt(`0b0${digits}`).toString(16))
}

function hexBytes(hex: string): Buffer {
  return Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex')
}
