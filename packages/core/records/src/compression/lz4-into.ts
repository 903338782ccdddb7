// Decodes LZ4 frames into reused memory, which the LZ4 library cannot do.
import { type Arena, dataView, INPUT_AT } from './arena.ts'
import { BLOCK_CHECKSUMS, CONTENT_CHECKSUM, CONTENT_SIZE, type Frame, INDEPENDENT_BLOCKS, parseFrame } from './lz4.ts'
import { xxhash32 } from './xxhash.ts'

/** The reserved bits of the flags byte and the block size byte, read together as one big-endian number. */
const RESERVED_BITS = 0x028f
const FAILED = -1

/**
 * Decompresses exactly one LZ4 frame into the arena, and returns the output size. If the input is invalid or the output
 * does not fit, returns null or throws `InvalidBatch`.
 */
export function inflateLz4Into(bytes: Uint8Array, arena: Arena, maxBytes: number): number | null {
  if (arena.decoders === null) return null
  const frame = parseFrame(bytes)
  const isLinked = (frame.flags & INDEPENDENT_BLOCKS) === 0
  arena.bytes.set(bytes, INPUT_AT)
  let size = 0
  for (const block of frame.blocks) {
    const length = block.end - block.from
    const limit = Math.min(size + frame.blockBytes, maxBytes)
    if (length > frame.blockBytes || (block.stored && size + length > limit)) return null
    if (block.stored) arena.bytes.copyWithin(size, INPUT_AT + block.from, INPUT_AT + block.end)
    const end = block.stored
      ? size + length
      : arena.decoders.lz4(INPUT_AT + block.from, INPUT_AT + block.end, size, limit, isLinked ? 0 : size)
    // Reject an empty block, because some readers treat it as the end of the frame.
    if (end === FAILED || end === size) return null
    size = end
  }
  return isIntact(bytes, frame, arena.bytes.subarray(0, size)) ? size : null
}

/** Checks a frame's header fields and checksums against its content. */
function isIntact(bytes: Uint8Array, { flags, blocks, end }: Frame, content: Uint8Array): boolean {
  const view = dataView(bytes)
  const has = (flag: number): boolean => (flags & flag) !== 0
  const matches = (part: Uint8Array, at: number): boolean => xxhash32(part) === view.getUint32(at, true)
  const descriptorEnd = has(CONTENT_SIZE) ? 14 : 6
  return (
    end + (has(CONTENT_CHECKSUM) ? 4 : 0) === bytes.length &&
    (view.getUint16(4) & RESERVED_BITS) === 0 &&
    ((xxhash32(bytes.subarray(4, descriptorEnd)) >>> 8) & 0xff) === bytes[descriptorEnd] &&
    (!has(CONTENT_SIZE) || view.getBigUint64(6, true) === BigInt(content.length)) &&
    (!has(BLOCK_CHECKSUMS) || blocks.every((block) => matches(bytes.subarray(block.from, block.end), block.end))) &&
    (!has(CONTENT_CHECKSUM) || matches(content, end))
  )
}
