// An LZ4 decoder that writes into the caller's memory, which the LZ4 library cannot do. It is about as fast as the
// library, and avoids allocations and page faults.
import { type Arena, dataView, INPUT_AT } from './arena.ts'
import { type Block, type Frame, parseFrame } from './lz4.ts'
import { xxhash32 } from './xxhash.ts'

const INDEPENDENT_BLOCKS = 0x20
const BLOCK_CHECKSUMS = 0x10
const CONTENT_SIZE = 0x08
const CONTENT_CHECKSUM = 0x04
/** The reserved bits of the flags byte and the block size byte, read together as one big-endian number. */
const RESERVED_BITS = 0x028f
const FAILED = -1

/**
 * Decompresses exactly one LZ4 frame into the arena, and returns the output size. If the input is invalid or the output
 * does not fit, returns null or throws `InvalidBatch`.
 */
export function inflateLz4Into(bytes: Uint8Array, arena: Arena, maxBytes: number): number | null {
  const frame = parseFrame(bytes)
  const isLinked = (frame.flags & INDEPENDENT_BLOCKS) === 0
  arena.bytes.set(bytes, INPUT_AT)
  let size = 0
  for (const block of frame.blocks) {
    const length = block.end - block.from
    const limit = Math.min(size + frame.blockBytes, maxBytes)
    if (length > frame.blockBytes || (block.stored && size + length > limit)) return null
    if (block.stored) arena.literal(INPUT_AT + block.from, size, length)
    const end = block.stored
      ? size + length
      : decodeBlock(arena, block, { window: isLinked ? 0 : size, start: size, limit })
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

/**
 * The output range for decoding an LZ4 block, from `start` to `limit`. `window` is the lowest output position that a
 * match may copy from.
 */
interface Target {
  readonly window: number
  readonly start: number
  readonly limit: number
}

/**
 * Decodes a block, and returns the end of its output or `FAILED`. A block is a series of literals and matches, and ends
 * with literals.
 */
function decodeBlock(arena: Arena, block: Block, target: Target): number {
  // With `| 0` the compiler keeps all positions in integer registers.
  const end = (INPUT_AT + block.end) | 0
  const window = target.window | 0
  const limit = target.limit | 0
  let to = target.start | 0
  for (let at = (INPUT_AT + block.from) | 0; at < end;) {
    const token = arena.byte(at++)
    let length = token >>> 4
    if (length === 15) for (let more = 255; more === 255 && at < end; length += more) more = arena.byte(at++)
    if (length > end - at || length > limit - to) return FAILED
    arena.literal(at, to, length)
    at += length
    to += length
    if (end - at < 2) return at === end ? to : FAILED
    const from = to - arena.uint16(at)
    at += 2
    length = (token & 15) + 4
    if (length === 19) for (let more = 255; more === 255 && at < end; length += more) more = arena.byte(at++)
    if (from === to || from < window || length > limit - to) return FAILED
    arena.match(from, to, length)
    to += length
  }
  return FAILED
}
