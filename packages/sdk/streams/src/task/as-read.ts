import { type Format, type FormatContext, json, type PlainFormat } from '@millrace/client'
import { isUnchanged } from '../json/reader.ts'
import { SmallJson } from '../json/small-json.ts'
import { isTyped } from '../json/typed-json.ts'

/** The format for raw keys or values. */
export const bytes: PlainFormat<Uint8Array> = { encode: (value) => value, decode: (value) => value }

/** `json()` always returns the same object, so the JSON format can be recognized by identity. */
export const JSON_FORMAT: PlainFormat<unknown> = json()

export function isJson(format: Format<unknown>): boolean {
  return format instanceof SmallJson || format === JSON_FORMAT
}

/**
 * Encodes a value, reusing the bytes that it was decoded from (`read`) if it is unchanged. This preserves decimal
 * fractions with more digits than a number holds. The check for changes compares content rather than object identity,
 * because a user function may have mutated the value in place.
 */
export function encodeAsRead(
  value: unknown,
  format: Format<unknown>,
  { read, context }: { readonly read: Uint8Array | null; readonly context: FormatContext },
): Uint8Array {
  if (read === null || !isJson(format)) return format.encode(value, context)
  if (isUnchanged(value, read)) return read
  const encoded = format.encode(value, context)
  if (Buffer.compare(encoded, read) === 0) return read
  // Values with types that JSON lacks are encoded anew, because only the application's own topics may hold their bytes.
  return !isTyped(read) && Buffer.compare(encoded, format.encode(JSON_FORMAT.decode(read), context)) === 0
    ? read
    : encoded
}
