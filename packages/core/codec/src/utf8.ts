import { DecodeError, EncodeError } from './errors.ts'

// This package is compiled without Node or DOM types, so declare the parts of `TextDecoder` and `TextEncoder` that it
// uses.
declare const TextDecoder: new (
  label: 'utf-8',
  options: { fatal: true; ignoreBOM: true },
) => { decode(bytes: Uint8Array): string }
declare const TextEncoder: new () => { encode(text: string): Uint8Array }

// Reject invalid UTF-8, because different byte sequences would otherwise decode to the same text. Keep a byte order
// mark as part of the text.
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
const encoder = new TextEncoder()

/** Below this length a loop over ASCII characters is faster than `TextDecoder`, measured on Node 24. */
const SHORT = 20

/** Decodes the bytes [from, to), which must be valid UTF-8. */
export function decodeUtf8(bytes: Uint8Array, from: number, to: number): string {
  if (to - from <= SHORT && isAscii(bytes, from, to)) return asciiText(bytes, from, to)
  try {
    return decoder.decode(bytes.subarray(from, to))
  } catch {
    throw new DecodeError('the text is not valid UTF-8')
  }
}

function isAscii(bytes: Uint8Array, from: number, to: number): boolean {
  for (let at = from; at < to; at++) if ((bytes[at] as number) > 0x7f) return false
  return true
}

/** Decodes ASCII or Latin-1 eight characters at a time. This saves concatenations, which V8 has to flatten later. */
export function asciiText(bytes: Uint8Array, from: number, to: number): string {
  const b = bytes as readonly number[] & Uint8Array
  let text = ''
  let i = from
  for (; i + 8 <= to; i += 8) {
    const head = String.fromCharCode(b[i]!, b[i + 1]!, b[i + 2]!, b[i + 3]!, b[i + 4]!, b[i + 5]!, b[i + 6]!, b[i + 7]!)
    text = text === '' ? head : text + head
  }
  if (i + 4 <= to) {
    text += String.fromCharCode(b[i]!, b[i + 1]!, b[i + 2]!, b[i + 3]!)
    i += 4
  }
  if (i + 2 <= to) {
    text += String.fromCharCode(b[i]!, b[i + 1]!)
    i += 2
  }
  return i < to ? text + String.fromCharCode(b[i]!) : text
}

/** Whether all characters are ASCII, so that the text has one byte per character. */
export function isAsciiText(text: string): boolean {
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) > 0x7f) return false
  return true
}

/** Encodes text as UTF-8. Throws for a lone surrogate, which `TextEncoder` would replace by another character. */
export function encodeUtf8(text: string): Uint8Array {
  if (!text.isWellFormed())
    throw new EncodeError('the text has an incomplete surrogate pair and cannot be encoded as UTF-8')
  return encoder.encode(text)
}
