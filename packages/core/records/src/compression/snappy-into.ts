import { type Arena, INPUT_AT } from './arena.ts'
import { preamble, splitBlocks } from './snappy.ts'

/**
 * The snappy element types that this decoder supports. Common compressors never write the fourth type, a copy with a
 * four-byte offset, so input that has one falls back to `inflateSnappy`.
 */
const LITERAL = 0
const SHORT_COPY = 1
const COPY = 2

/**
 * Decompresses snappy into the arena, and returns the output size. If the input is invalid or the output does not fit,
 * returns null or throws `InvalidBatch`.
 */
export function inflateSnappyInto(bytes: Uint8Array, arena: Arena, limit: number): number | null {
  let size = 0
  for (const block of splitBlocks(bytes)) {
    const { length, after } = preamble(block)
    if (length > limit - size) return null
    arena.bytes.set(block.subarray(after), INPUT_AT)
    if (!decodeBlock(arena, block.length - after, size, size + length)) return null
    size += length
  }
  return size
}

/** Decodes one block. Returns whether it fills the output exactly from `start` to `limit`. */
function decodeBlock(arena: Arena, inputBytes: number, start: number, limit: number): boolean {
  const end = (INPUT_AT + inputBytes) | 0
  let at = INPUT_AT | 0
  let to = start | 0
  while (at < end) {
    const tag = arena.byte(at++)
    const kind = tag & 3
    let length = (tag >>> 2) + 1
    if (kind === LITERAL) {
      const lengthBytes = length - 60
      if (lengthBytes > 2) return false
      if (lengthBytes > 0) {
        length = (lengthBytes === 1 ? arena.byte(at) : arena.uint16(at)) + 1
        at += lengthBytes
      }
      if (length > end - at || length > limit - to) return false
      arena.literal(at, to, length)
      at += length
    } else {
      const distance = kind === SHORT_COPY ? arena.byte(at) | ((tag >>> 5) << 8) : arena.uint16(at)
      if (kind === SHORT_COPY) length = ((tag >>> 2) & 7) + 4
      if (kind > COPY || distance === 0 || distance > to - start || length > limit - to) return false
      arena.match(to - distance, to, length)
      at += kind
    }
    to += length
  }
  return at === end && to === limit
}
