import { asBuffer, concatBytes, ErrorCode } from '@millrace/base'
import { compressSync, decompressFrameSync } from 'lz4-napi'
import { InvalidBatch } from '../errors.ts'

const FRAME_MAGIC = 0x184d2204
const BLOCK_BYTES = 64 * 1024
const UNCOMPRESSED_BIT = 0x80000000
/**
 * The LZ4 frame header that Kafka's clients also write: magic, flags (version 1, independent blocks), block size (64
 * KiB) and header checksum. Blocks are small because readers hold a whole block in memory.
 */
const FRAME_HEADER = Uint8Array.of(0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82)
const END_MARK_BYTES = 4
export const INDEPENDENT_BLOCKS = 0x20
export const BLOCK_CHECKSUMS = 0x10
export const CONTENT_SIZE = 0x08
export const CONTENT_CHECKSUM = 0x04

/** Compresses to one LZ4 frame with independent blocks and without checksums, as Kafka's own clients do. */
export function compressLz4(bytes: Uint8Array): Uint8Array {
  const parts: Uint8Array[] = [FRAME_HEADER]
  for (let at = 0; at < bytes.length; at += BLOCK_BYTES) {
    const raw = asBuffer(bytes.subarray(at, at + BLOCK_BYTES))
    // The library writes the uncompressed length before the block. A frame has the block's own length there.
    const packed = compressSync(raw)
    const isStored = packed.length - 4 >= raw.length
    packed.writeUInt32LE(isStored ? raw.length + UNCOMPRESSED_BIT : packed.length - 4)
    parts.push(...(isStored ? [packed.subarray(0, 4), raw] : [packed]))
  }
  return concatBytes([...parts, new Uint8Array(END_MARK_BYTES)])
}

/**
 * Decompresses one LZ4 frame, with linked or independent blocks and optional checksums. The library has no size limit,
 * so the output size is computed and checked first. Throws {@link InvalidBatch}.
 */
export function inflateLz4(bytes: Uint8Array, limit: number): Uint8Array {
  const frame = parseFrame(bytes)
  let bound = frame.blocks.reduce((sum, block) => sum + (block.stored ? block.end - block.from : frame.blockBytes), 0)
  if (bound > limit)
    bound = frame.blocks.reduce(
      (sum, block) => sum + (block.stored ? block.end - block.from : scanBlock(bytes, block).size),
      0,
    )
  if (bound > limit)
    throw new InvalidBatch(
      ErrorCode.MESSAGE_TOO_LARGE,
      `lz4: the data decompresses to ${bound} bytes, more than the limit of ${limit} bytes`,
    )
  try {
    return decompressFrameSync(asBuffer(bytes))
  } catch (error) {
    throw corrupt('the frame cannot be decompressed', error)
  }
}

/** Whether valid data is exactly one frame of independent blocks. */
export function isPortableLz4(bytes: Uint8Array): boolean {
  const { flags, end } = parseFrame(bytes)
  return (flags & INDEPENDENT_BLOCKS) !== 0 && end + ((flags & CONTENT_CHECKSUM) === 0 ? 0 : 4) === bytes.length
}

/**
 * Whether the blocks of a valid frame obey the rules that only some decoders enforce: a block is not empty, ends with
 * five literals, and has no match that begins in the last twelve bytes of the block size.
 */
export function hasPortableLz4Blocks(bytes: Uint8Array): boolean {
  const { blocks, blockBytes } = parseFrame(bytes)
  return blocks.every((block) => {
    if (block.stored) return block.end > block.from
    const { size, matchFrom, matchEnd } = scanBlock(bytes, block)
    return size > 0 && size - matchEnd >= 5 && blockBytes - matchFrom >= 12
  })
}

export interface Frame {
  readonly flags: number
  /** The position after the end mark. */
  readonly end: number
  /** The maximum block size. */
  readonly blockBytes: number
  readonly blocks: readonly Block[]
}

export interface Block {
  readonly from: number
  readonly end: number
  readonly stored: boolean
}

/** Finds the blocks of the first frame. Throws {@link InvalidBatch}. */
export function parseFrame(bytes: Uint8Array): Frame {
  const data = asBuffer(bytes)
  if (bytes.length < 7 || data.readUInt32LE(0) !== FRAME_MAGIC) throw corrupt('the data is not an LZ4 frame')
  const flags = bytes[4] as number
  if (flags >>> 6 !== 1) throw corrupt(`frame format version ${flags >>> 6} is not supported`)
  if ((flags & 1) !== 0) throw corrupt('dictionaries are not supported')
  const sizeCode = ((bytes[5] as number) >>> 4) & 7
  if (sizeCode < 4) throw corrupt(`block size code ${sizeCode} is not valid`)
  const checksumBytes = (flags & BLOCK_CHECKSUMS) === 0 ? 0 : 4
  const blocks: Block[] = []
  for (let at = (flags & CONTENT_SIZE) === 0 ? 7 : 15; ;) {
    if (at + 4 > bytes.length) throw corrupt('the frame is incomplete')
    const word = data.readUInt32LE(at)
    if (word === 0) return { flags, end: at + END_MARK_BYTES, blockBytes: 4 ** (sizeCode + 4), blocks }
    const length = word % UNCOMPRESSED_BIT
    if (length > bytes.length - at - 4) throw corrupt('a block extends past the end of the data')
    blocks.push({ from: at + 4, end: at + 4 + length, stored: word >= UNCOMPRESSED_BIT })
    at += 4 + length + checksumBytes
  }
}

/** Computes from a block's tokens its decompressed size, and the range that its last match fills. */
function scanBlock(bytes: Uint8Array, block: Block): { size: number; matchFrom: number; matchEnd: number } {
  let size = 0
  let matchFrom = -Infinity
  let matchEnd = -Infinity
  for (let at = block.from; at < block.end;) {
    const token = bytes[at++] as number
    let literals = token >>> 4
    if (literals === 15)
      for (let more = 255; more === 255 && at < block.end; literals += more) more = bytes[at++] as number
    at += literals
    size += literals
    if (at >= block.end) break
    at += 2
    let match = (token & 15) + 4
    if (match === 19) for (let more = 255; more === 255 && at < block.end; match += more) more = bytes[at++] as number
    matchFrom = size
    size += match
    matchEnd = size
  }
  return { size, matchFrom, matchEnd }
}

function corrupt(message: string, cause?: unknown): InvalidBatch {
  return new InvalidBatch(ErrorCode.INVALID_RECORD, `lz4: ${message}`, cause)
}
