export const ARENA_OUTPUT_BYTES = 4 * 1024 * 1024
export const ARENA_INPUT_BYTES = 1024 * 1024
const WORD_BYTES = 4
/**
 * Fast copies move this many bytes at a time. They may therefore read and overwrite up to this many bytes beyond the
 * requested range.
 */
const STEP_BYTES = 16
/** Copies of at least this length are faster in native code. */
const LONG_BYTES = 256
/** The position of the input in the arena. The output begins at 0. */
export const INPUT_AT = ARENA_OUTPUT_BYTES + STEP_BYTES

/**
 * Reusable memory for decompression. It is not cleared between batches, so a decoder must copy only from the current
 * batch's input or output. Anything else would leak records of earlier batches.
 */
export interface Arena {
  readonly bytes: Uint8Array
  byte(at: number): number
  /** Reads a little-endian uint16. */
  uint16(at: number): number
  /** Copies `length` bytes from the input to the output. */
  literal(from: number, to: number, length: number): void
  /** Repeats earlier output. The source may overlap the target. */
  match(from: number, to: number, length: number): void
}

/**
 * Creates the arena. LZ4 and snappy mostly copy a few bytes at a time. `Uint8Array.set` is too slow for that, so the
 * arena copies whole words through a `DataView`.
 *
 * The buffer is a constant in a closure, which lets V8 compile its address and size into the decoders. If it were a
 * field or parameter, decoding would take a third longer. `| 0` avoids overflow checks.
 */
export function createArena(): Arena {
  const bytes = new Uint8Array(INPUT_AT + ARENA_INPUT_BYTES + STEP_BYTES)
  const words = new DataView(bytes.buffer)
  return {
    bytes,
    byte: (at) => bytes[at] as number,
    uint16: (at) => words.getUint16(at, true),
    literal(from, to, length) {
      if (length >= LONG_BYTES) {
        bytes.copyWithin(to, from, from + length)
        return
      }
      const end = (to + length) | 0
      do {
        words.setInt32(to, words.getInt32(from, true), true)
        words.setInt32((to + 4) | 0, words.getInt32((from + 4) | 0, true), true)
        from = (from + 8) | 0
        to = (to + 8) | 0
      } while (to < end)
    },
    match(from, to, length) {
      const end = (to + length) | 0
      if (length >= LONG_BYTES || to - from < WORD_BYTES) return repeat(bytes, from, to, end)
      do {
        words.setInt32(to, words.getInt32(from, true), true)
        words.setInt32((to + 4) | 0, words.getInt32((from + 4) | 0, true), true)
        words.setInt32((to + 8) | 0, words.getInt32((from + 8) | 0, true), true)
        words.setInt32((to + 12) | 0, words.getInt32((from + 12) | 0, true), true)
        from = (from + 16) | 0
        to = (to + 16) | 0
      } while (to < end)
    },
  }
}

/** Fills `[to, end)` with the pattern `[from, to)`. Each native copy doubles the pattern. */
function repeat(bytes: Uint8Array, from: number, to: number, end: number): void {
  if (end - to < LONG_BYTES) while (to < end) bytes[to++] = bytes[from++] as number
  else for (; to < end; to += to - from) bytes.copyWithin(to, from, Math.min(to, from + end - to))
}

export function dataView(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}
