import { type Format, type FormatContext, json, type PlainFormat, text } from '@millrace/client'
import { isUnchanged } from '../json/reader.ts'
import { SmallJson } from '../json/small-json.ts'

/** The format for raw keys or values. */
export const bytes: PlainFormat<Uint8Array> = { encode: (value) => value, decode: (value) => value }

/** `json()` always returns the same object, so the JSON format can be recognized by identity. */
export const JSON_FORMAT: PlainFormat<unknown> = json()

export function isJson(format: Format<unknown>): boolean {
  return format instanceof SmallJson || format === JSON_FORMAT
}

/**
 * Encodes a value, reusing the bytes that it was decoded from (`read`) if it is unchanged. This preserves JSON numbers
 * that JavaScript would round, such as 64-bit IDs. The check for changes compares content rather than object identity,
 * because a user function may have mutated the value in place.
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
