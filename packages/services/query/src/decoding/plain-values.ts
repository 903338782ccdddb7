import { asBuffer } from '@millrace/base'
import type { RecordValue } from '@millrace/registry'
import { parseValue } from '@millrace/registry/internal'
import { isUtf8 } from 'node:buffer'

/** Text, or the bytes if they are not text. It is used for headers, and for a key or value that has no schema and is not JSON. */
export function textOrBytes(bytes: Uint8Array): string | Uint8Array {
  const text = decodeUtf8(bytes)
  // Binary numbers are often valid UTF-8, but with control characters.
  // oxlint-disable-next-line no-control-regex -- these are what is looked for
  return text === null || /[\0-\x08\x0e-\x1a\x1c-\x1f]/.test(text) ? bytes : text
}

/** Null for bytes that are not UTF-8. */
export function decodeUtf8(bytes: Uint8Array): string | null {
  return isUtf8(bytes) ? asBuffer(bytes).toString() : null
}

/** How bytes are shown where only text is possible: two hexadecimal digits for each. */
export function hexText(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('hex')
}

/** The value of a text, or why it is not JSON. */
export function parseJson(text: string): { readonly value: RecordValue } | { readonly problem: string } {
  // Most text is recognised by its first character, without the cost of an exception.
  if (!/^\s*(?:[[{"\d-]|true|false|null)/.test(text)) return { problem: 'it begins with another character' }
  try {
    return { value: parseValue(text) }
  } catch (error) {
    return { problem: error instanceof RangeError ? 'it is nested too deeply' : (error as Error).message }
  }
}
