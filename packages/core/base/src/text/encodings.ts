import { detachedText } from '../memory/detached.ts'

// This package is compiled without Node or DOM types, so declare the part of `TextDecoder` that it uses.
declare const TextDecoder: new (label: string, options?: { fatal: true }) => { decode(bytes: Uint8Array): string }

const UTF_16 = [
  ['utf-16le', 0xff, 0xfe],
  ['utf-16be', 0xfe, 0xff],
] as const

/** Returns the encoding indicated by a leading UTF-16 byte order mark, or null if there is none. */
export function detectUtf16Bom(start: Uint8Array): 'utf-16le' | 'utf-16be' | null {
  return UTF_16.find(([, first, second]) => start[0] === first && start[1] === second)?.[0] ?? null
}

/**
 * Detects UTF-16 in a file that is known to be text. Without a byte order mark, it checks the first two characters for
 * zero bytes.
 */
export function utf16OfText(start: Uint8Array): 'utf-16le' | 'utf-16be' | null {
  const zeros = [...start.subarray(0, 4)].map((byte) => (byte === 0 ? 0 : 1)).join('')
  return detectUtf16Bom(start) ?? (zeros === '1010' ? 'utf-16le' : zeros === '0101' ? 'utf-16be' : null)
}

/**
 * Detects the encoding of a text file. Anything but UTF-16 or UTF-8 is taken as Windows-1252, a superset of the Latin-1
 * that Java's properties files use.
 */
export function detectEncoding(bytes: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' | 'windows-1252' {
  const utf16 = utf16OfText(bytes)
  if (utf16 !== null) return utf16
  try {
    new TextDecoder('utf-8', { fatal: true }).decode(bytes)
    return 'utf-8'
  } catch {
    return 'windows-1252'
  }
}

/** Decodes a text file in any common encoding, and strips its byte order mark. */
export function decodeText(bytes: Uint8Array, encoding = detectEncoding(bytes)): string {
  return new TextDecoder(encoding).decode(bytes)
}

/**
 * Splits text at LF, CR LF and CR. Byte order marks are stripped from every line, not just the first, because the text
 * may consist of several concatenated files.
 */
export function textLines(text: string): string[] {
  return text.split(/\r\n|\n|\r/).map((line) => line.replace(/^\uFEFF+/, ''))
}

/** Truncates an untrusted string that will be kept in memory, without splitting a character. */
export function truncateText(text: string, length: number): string {
  if (text.length <= length) return text
  const units = text.slice(0, length)
  return detachedText(/[\uD800-\uDBFF]$/.test(units) ? units.slice(0, -1) : units)
}

/**
 * Control characters that a terminal would interpret, for example to change colors, the title or the text direction.
 */
const CONTROL = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu
const ESCAPES: Readonly<Record<string, string>> = { '\n': String.raw`\n`, '\r': String.raw`\r`, '\t': String.raw`\t` }

/**
 * Makes untrusted text safe to print on a terminal: control characters and line breaks are shown as `\n` or `\u001b`,
 * except for those in `kept`.
 */
export function terminalText(text: string, kept = ''): string {
  return text.replace(CONTROL, (character) =>
    kept.includes(character)
      ? character
      : (ESCAPES[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`),
  )
}
