import { concatBytes, ErrorCode } from '@millrace/base'
import { compressSync, uncompressSync } from 'snappy'
import { InvalidBatch } from '../errors.ts'
import { readInt32, writeInt32 } from '../integers.ts'

// The stream format of snappy-java: this magic, the version, the lowest compatible version, then chunks of (int32
// length, raw snappy block).
const XERIAL_MAGIC = Uint8Array.of(0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0)
const XERIAL_HEADER_BYTES = 16
const XERIAL_VERSION = 1
/** The block size of snappy-java, whose readers keep one block in memory. */
const XERIAL_BLOCK_BYTES = 32 * 1024
/** Makes the library free its memory at once. Otherwise the memory is held until a later turn of the event loop. */
const COPIED = { copyOutputData: true }

/** Compresses in the stream format of snappy-java, which every client reads. */
export function compressSnappy(bytes: Uint8Array): Uint8Array {
  const parts: Uint8Array[] = [XERIAL_MAGIC, int32(XERIAL_VERSION), int32(XERIAL_VERSION)]
  for (let at = 0; at < bytes.length; at += XERIAL_BLOCK_BYTES) {
    const block = compressSync(bytes.subarray(at, at + XERIAL_BLOCK_BYTES), COPIED)
    parts.push(int32(block.length), block)
  }
  return concatBytes(parts)
}

function int32(value: number): Uint8Array {
  const bytes = new Uint8Array(4)
  writeInt32(bytes, 0, value)
  return bytes
}

/**
 * Decompresses both formats that clients write: the stream format of snappy-java, and a raw block. Throws
 * {@link InvalidBatch}.
 */
export function inflateSnappy(bytes: Uint8Array, limit: number): Uint8Array {
  return inflateBlocks(splitBlocks(bytes), limit)
}

/**
 * Splits a snappy-java stream into its raw snappy blocks. Any other input is returned as a single block. Throws
 * {@link InvalidBatch}.
 */
export function splitBlocks(bytes: Uint8Array): Uint8Array[] {
  if (!isXerial(bytes)) return [bytes]
  const blocks: Uint8Array[] = []
  for (let at = XERIAL_HEADER_BYTES; at < bytes.length;) {
    const length = at + 4 <= bytes.length ? readInt32(bytes, at) : -1
    if (length < 0 || length > bytes.length - at - 4) throw corrupt('a chunk extends past the end of the data')
    blocks.push(bytes.subarray(at + 4, at + 4 + length))
    at += 4 + length
  }
  return blocks
}

/** Whether valid data is a raw block, or a snappy-java stream of the only known version and without empty chunks. */
export function isPortableSnappy(bytes: Uint8Array): boolean {
  if (!isXerial(bytes)) return true
  const hasVersion = readInt32(bytes, 8) === XERIAL_VERSION && readInt32(bytes, 12) === XERIAL_VERSION
  return hasVersion && splitBlocks(bytes).every((block) => preamble(block).length > 0)
}

function isXerial(bytes: Uint8Array): boolean {
  return bytes.length >= XERIAL_HEADER_BYTES && XERIAL_MAGIC.every((byte, i) => bytes[i] === byte)
}

function inflateBlocks(blocks: readonly Uint8Array[], limit: number): Uint8Array {
  // The library has no size limit, but it rejects a block that differs from the length at its beginning.
  const total = blocks.reduce((sum, block) => sum + preamble(block).length, 0)
  if (total > limit)
    throw new InvalidBatch(
      ErrorCode.MESSAGE_TOO_LARGE,
      `snappy: the data decompresses to ${total} bytes, more than the limit of ${limit} bytes`,
    )
  // Reject an impossible length before allocating memory. A two-byte copy element expands to at most 64 bytes.
  const capacity = blocks.reduce((sum, block) => sum + block.length * 64, 0)
  if (total > capacity)
    throw corrupt(`the data has an uncompressed length of ${total} bytes, but can hold at most ${capacity}`)
  if (blocks.length === 1) return inflateBlock(blocks[0] as Uint8Array)
  const out = Buffer.allocUnsafeSlow(total)
  let at = 0
  for (const block of blocks) {
    const inflated = inflateBlock(block)
    out.set(inflated, at)
    at += inflated.length
  }
  return out
}

/** The uncompressed length at the beginning of a block, and the position of its first element. */
export function preamble(block: Uint8Array): { length: number; after: number } {
  let length = 0
  for (let at = 0, scale = 1; at < 5 && at < block.length; at++, scale *= 128) {
    const byte = block[at] as number
    length += (byte & 0x7f) * scale
    if (byte < 0x80) {
      if (length > 0xffffffff) break
      return { length, after: at + 1 }
    }
  }
  throw corrupt('a block does not begin with a valid length')
}

function inflateBlock(block: Uint8Array): Uint8Array {
  try {
    // A large block is not copied, because that would need twice its size.
    return uncompressSync(block, block.length <= 2 * XERIAL_BLOCK_BYTES ? COPIED : null) as Buffer
  } catch (error) {
    throw corrupt('a block cannot be decompressed', error)
  }
}

function corrupt(message: string, cause?: unknown): InvalidBatch {
  return new InvalidBatch(ErrorCode.INVALID_RECORD, `snappy: ${message}`, cause)
}
