/** Copies the parts one after another into `into`, beginning at `at`. Returns `into`, which must be large enough. */
export function concatInto<B extends Uint8Array>(into: B, parts: readonly Uint8Array[], at = 0): B {
  let end = at
  for (const part of parts) {
    into.set(part, end)
    end += part.length
  }
  return into
}

/** Joins the parts. A single part is returned without a copy. */
export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  if (parts.length === 1) return parts[0] as Uint8Array
  return concatInto(new Uint8Array(totalLength(parts)), parts)
}

/** Copies bytes to position `at` of `into`, unless they already occupy exactly that memory. */
export function copyUnlessInPlace(bytes: Uint8Array, into: Uint8Array, at: number): void {
  if (bytes.byteOffset !== into.byteOffset + at || bytes.buffer !== into.buffer) into.set(bytes, at)
}

export function totalLength(parts: readonly Uint8Array[]): number {
  let length = 0
  for (const part of parts) length += part.length
  return length
}
