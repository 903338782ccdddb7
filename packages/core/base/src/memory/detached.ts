// Helpers that copy ("detach") part of a buffer or string. A view keeps its whole buffer in memory, and a substring
// keeps its whole parent string. So detach any part of a message or file that is kept for long.

/**
 * The memory that a detached byte array needs in addition to its bytes. Count this overhead when limiting the memory of
 * many small arrays.
 */
export const DETACHED_OVERHEAD_BYTES = 256

/**
 * Returns the bytes in a buffer of their own, copying them if necessary. `slice` is not enough, because on a `Buffer`
 * it returns a view.
 */
export function detachedBytes(bytes: Uint8Array): Uint8Array {
  return bytes.byteLength === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes)
}

/** A copy of a substring that does not retain its parent string. */
export function detachedText(text: string): string {
  // Slicing a concatenation makes V8 flatten it into a new string, which forces the copy.
  return ` ${text}`.slice(1)
}
