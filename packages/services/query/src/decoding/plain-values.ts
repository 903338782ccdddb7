import { asBuffer } from '@millrace/base'
import type { RecordValue } from '@millrace/registry'
import { parseValue } from '@millrace/registry/internal'
import { isUtf8 } from 'node:buffer'

/**
 * Decodes bytes as text, or returns them unchanged if they are binary. Used for headers, and for keys and values that
 * have no schema and are not JSON.
 */
export function textOrBytes(bytes: Uint8Array): string | Uint8Array {
  const text = decodeUtf8(bytes)
  // Treat control characters as a sign of binary data, because binary numbers are often valid UTF-8.
  // oxlint-disable-next-line no-control-regex -- these are what is looked for
  return text === null || /[\0-\x08\x0e-\x1a\x1c-\x1f]/.test(text) ? bytes : text
}

/** Decodes UTF-8, or returns null if the bytes are invalid. */
export function decodeUtf8(bytes: Uint8Array): string | null {
  return isUtf8(bytes) ? asBuffer(bytes).toString() : null
}

export function hexText(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('hex')
}

/** Parses JSON, and returns either the value or the reason why the text is invalid. */
export function parseJson(text: string): { readonly value: RecordValue } | { readonly problem: string } {
  // Rule out most non-JSON text by its first character, to avoid the cost of an exception.
  if (!/^\s*(?:[[{"\d-]|true|false|null)/.test(text)) return { problem: 'it begins with another character' }
  try {
    return { value: parseValue(text) }
  } catch (error) {
    return { problem: error instanceof RangeError ? 'it is nested too deeply' : (error as Error).message }
  }
}
