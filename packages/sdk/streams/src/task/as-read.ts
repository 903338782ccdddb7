import { type Format, type FormatContext, json, type PlainFormat, text } from '@millrace/client'
import { isUnchanged } from '../json/reader.ts'
import { SmallJson } from '../json/small-json.ts'

/** The format for raw keys or values. */
export const bytes: PlainFormat<Uint8Array> = { encode: (value) => value, decode: (value) => value }

/** `json()` returns the same object each time, by which values that are JSON are recognised. */
export const JSON_FORMAT: PlainFormat<unknown> = json()

export function isJson(format: Format<unknown>): boolean {
  return format instanceof SmallJson || format === JSON_FORMAT
}

/**
 * Encodes a value. If it still equals `read`, those bytes are returned: JSON can have numbers that JavaScript rounds, such as 64-bit IDs, and an application
 * that only forwards a value must not change them. A function may have mutated the value, so the encodings of both are compared.
 */
export function encodeAsRead(
  value: unknown,
  format: Format<unknown>,
  { read, context }: { readonly read: Uint8Array | null; readonly context: FormatContext },
): Uint8Array {
  if (read === null || !isJson(format)) return format.encode(value, context)
  if (isUnchanged(value, read)) return read
  const encoded = JSON.stringify(value)
  const original = text.decode(read)
  return encoded === original || encoded === JSON.stringify(JSON.parse(original)) ? read : text.encode(encoded)
}
