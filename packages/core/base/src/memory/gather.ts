/** Copies the parts one after another into `into`, beginning at `at`. Returns `into`, which must be large enough. */
export function gatherInto<B extends Uint8Array>(into: B, parts: readonly Uint8Array[], at = 0): B {
  let end = at
  for (const part of parts) {
    into.set(part, end)
    end += part.length
  }
  return into
}

/** Joins the parts. A single part is returned without a copy. */
export function gathered(parts: readonly Uint8Array[]): Uint8Array {
  if (parts.length === 1) return parts[0] as Uint8Array
  return gatherInto(new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0)), parts)
}
