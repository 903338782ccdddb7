import { type Format, type FormatContext, json } from '@millrace/client'

/** `json()` returns the same object each time, by which values that are JSON are recognised. */
export const JSON_FORMAT: Format<unknown> = json()

/**
 * Encodes a value. If it still equals `read`, those bytes are returned: JSON can have numbers that JavaScript rounds, such as 64-bit IDs, and an application
 * that only forwards a value must not change them. A function may have mutated the value, so the encodings of both are compared.
 */
export function encodeAsRead(
  value: unknown,
  format: Format<unknown>,
  { read, context }: { readonly read: Uint8Array | null; readonly context: FormatContext },
): Uint8Array {
  const bytes = format.encode(value, context)
  if (read === null || format !== JSON_FORMAT || isEqual(bytes, read)) return bytes
  // A copy, because the record is a part of a batch, which would stay in memory with it.
  return isEqual(bytes, format.encode(format.decode(read, context), context)) ? Buffer.from(read) : bytes
}

function isEqual(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && Buffer.compare(a, b) === 0
}
