import { type Format, type FormatContext, json, type PlainFormat } from '@millrace/client'

/** The format for raw keys or values. */
export const bytes: PlainFormat<Uint8Array> = { encode: (value) => value, decode: (value) => value }

/** `json()` returns the same object each time, by which values that are JSON are recognised. */
export const JSON_FORMAT: PlainFormat<unknown> = json()

/**
 * Encodes a value. If it still equals `read`, those bytes are returned: JSON can have numbers that JavaScript rounds, such as 64-bit IDs, and an application
 * that only forwards a value must not change them. A function may have mutated the value, so the encodings of both are compared.
 */
export function encodeAsRead(
  value: unknown,
  format: Format<unknown>,
  { read, context }: { readonly read: Uint8Array | null; readonly context: FormatContext },
): Uint8Array {
  const encoded = format.encode(value, context)
  if (read === null || format !== JSON_FORMAT || Buffer.compare(encoded, read) === 0) return encoded
  const unchanged = format.encode(format.decode(read, context), context)
  // A copy, because the record is a part of a batch, which would stay in memory with it.
  return Buffer.compare(encoded, unchanged) === 0 ? Buffer.from(read) : encoded
}
