// A view retains its whole buffer, and a substring its whole string. So detach a part of a message or file before retaining it.

/** What an object with detached bytes takes in memory besides the bytes themselves. A limit for many small ones must count it. */
export const DETACHED_OVERHEAD_BYTES = 256

/** The same bytes in a buffer that holds nothing else; they are copied unless they have one. `slice` does not do that: for a `Buffer` it returns a view. */
export function detachedBytes(bytes: Uint8Array): Uint8Array {
  return bytes.byteLength === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes)
}

/** A copy of a substring that does not retain its parent string. */
export function detachedText(text: string): string {
  // V8 copies both parts of a concatenation when it is sliced.
  return ` ${text}`.slice(1)
}
