import { type Arena, INPUT_AT } from './arena.ts'
import { preamble, splitBlocks } from './snappy.ts'

/**
 * Decompresses snappy into the arena, and returns the output size. If the input is invalid or the output does not fit,
 * returns null or throws `InvalidBatch`.
 */
export function inflateSnappyInto(bytes: Uint8Array, arena: Arena, limit: number): number | null {
  if (arena.decoders === null) return null
  let size = 0
  for (const block of splitBlocks(bytes)) {
    const { length, after } = preamble(block)
    if (length > limit - size) return null
    arena.bytes.set(block, INPUT_AT)
    const end = size + length
    if (arena.decoders.snappy(INPUT_AT + after, INPUT_AT + block.length, size, end) !== end) return null
    size = end
  }
  return size
}
