// The library ships no types. This reference loads our declarations even when another package compiles this file.
// oxlint-disable-next-line typescript/triple-slash-reference
/// <reference path="./snappyjs.d.ts" />
import { concatBytes, ErrorCode } from '@millrace/base'
import snappyjs from 'snappyjs'
import { InvalidBatch } from '../errors.ts'
import { readInt32, writeInt32 } from '../integers.ts'

// The stream format of snappy-java: this magic, the version, the lowest compatible version, then chunks of (int32
// length, raw snappy block).
const XERIAL_MAGIC = Uint8Array.of(0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0)
const XERIAL_HEADER_BYTES = 16
const XERIAL_VERSION = 1
/** The block size of snappy-java, whose readers keep one block in memory. */
const XERIAL_BLOCK_BYTES = 32 * 1024

/** Compresses in the stream format of snappy-java, which every client reads. */
export function compressSnappy(bytes: Uint8Array): Uint8Array {
  const parts: Uint8Array[] = [XERIAL_MAGIC, int32(XERIAL_VERSION), int32(XERIAL_VERSION)]
  for (let at = 0; at < bytes.length; at += XERIAL_BLOCK_BYTES) {
    const block = snappyjs.compress(plain(bytes.subarray(at, at + XERIAL_BLOCK_BYTES)))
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
 * Returns the bytes as a plain Uint8Array, without copying. Given a Buffer, the snappy library would also return a
 * Buffer.
 */
function plain(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length)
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
  const lengths = blocks.map((block) => preamble(block))
  const total = lengths.reduce((sum, { length }) => sum + length, 0)
  if (total > limit)
    throw new InvalidBatch(
      ErrorCode.MESSAGE_TOO_LARGE,
      `snappy: the data decompresses to ${total} bytes, more than the limit of ${limit} bytes`,
    )
  // Reject an impossible length before allocating memory. A two-byte copy element expands to at most 64 bytes.
  const capacity = blocks.reduce((sum, block) => sum + block.length * 64, 0)
  if (total > capacity)
    throw corrupt(`the data has an uncompressed length of ${total} bytes, but can hold at most ${capacity}`)
  const out = new Uint8Array(total)
  let at = 0
  blocks.forEach((block, i) => {
    const { length, after } = lengths[i] as { length: number; after: number }
    inflateBlock(block, after, out.subarray(at, at + length))
    at += length
  })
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

/**
 * Decodes one raw snappy block, which must fill `out` exactly. The library's decoder is not used because it can loop
 * forever: a literal length of 2^31 makes it move backwards.
 */
function inflateBlock(block: Uint8Array, from: number, out: Uint8Array): void {
  let at = from
  let end = 0
  while (at < block.length) {
    const tag = block[at++] as number
    const kind = tag & 3
    if (kind === 0) {
      const extra = (tag >>> 2) - 59
      const length = (extra <= 0 ? tag >>> 2 : littleEndian(block, at, extra)) + 1
      at += Math.max(extra, 0)
      if (length > block.length - at || length > out.length - end)
        throw corrupt('a literal extends past the end of its block')
      copyLiteral(block, at, out, end, length)
      at += length
      end += length
      continue
    }
    const width = kind === 1 ? 1 : kind === 2 ? 2 : 4
    const length = kind === 1 ? ((tag >>> 2) & 7) + 4 : (tag >>> 2) + 1
    const offset = littleEndian(block, at, width) + (kind === 1 ? (tag >>> 5) * 256 : 0)
    at += width
    if (offset === 0 || offset > end || length > out.length - end)
      throw corrupt('a copy refers to bytes outside its block')
    // Copy byte by byte, because source and target may overlap.
    for (let i = 0; i < length; i++, end++) out[end] = out[end - offset] as number
  }
  if (end !== out.length) throw corrupt(`a block has an uncompressed length of ${out.length} bytes, but holds ${end}`)
}

// oxlint-disable-next-line max-params -- the arguments of a copy, in the innermost loop.
function copyLiteral(from: Uint8Array, at: number, into: Uint8Array, to: number, length: number): void {
  if (length > 32) {
    into.set(from.subarray(at, at + length), to)
    return
  }
  for (let i = 0; i < length; i++) into[to + i] = from[at + i] as number
}

function littleEndian(bytes: Uint8Array, at: number, width: number): number {
  if (width > bytes.length - at) throw corrupt('the data ends inside an element')
  let value = 0
  for (let i = width - 1; i >= 0; i--) value = value * 256 + (bytes[at + i] as number)
  return value
}

function corrupt(message: string): InvalidBatch {
  return new InvalidBatch(ErrorCode.INVALID_RECORD, `snappy: ${message}`)
}
