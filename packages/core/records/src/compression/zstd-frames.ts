// Node's versions differ in what they do with an incomplete zstd frame and with the bytes after a frame, so its decoder
// gets one whole frame at a time. RFC 8878, section 3.1, has the format.
import type { Codec } from '@millrace/base'
import { dataView } from './arena.ts'

const MAGIC = 0xfd2fb528
/** The last four bits of this number are arbitrary. */
const SKIPPABLE_MAGIC = 0x184d2a50
const SINGLE_SEGMENT = 0x20
const HAS_CHECKSUM = 0x04
const HAS_DICTIONARY = 0x03
const MIN_FRAME_BYTES = 8
const BLOCK_HEADER_BYTES = 3
const MAX_BLOCK_BYTES = 128 * 1024
const RLE_BLOCK = 1
/** This is 8 MiB, the window of level 19. */
const MAX_USUAL_WINDOW_DESCRIPTOR = 13 << 3
/** Each frame costs a native context, however small it is. Kafka's clients write one frame. */
const MAX_FRAMES = 256

/** Returns why a produced records section must be refused although Node may decompress it, or null. */
export function framingProblem(codec: Codec, bytes: Uint8Array): string | null {
  if (codec !== 'zstd' || splitZstdFrames(bytes) !== null) return null
  return `zstd: the data must consist of whole, valid frames, and of at most ${MAX_FRAMES}`
}

/** Returns the frames that have content, or null if there are too many, or any bytes that are not a whole frame. */
export function splitZstdFrames(bytes: Uint8Array): Uint8Array[] | null {
  const view = dataView(bytes)
  const frames: Uint8Array[] = []
  let at = 0
  do {
    const end = frameEnd(view, at)
    if (end > bytes.length) return null
    if (view.getUint32(at, true) === MAGIC) frames.push(bytes.subarray(at, end))
    if (frames.length > MAX_FRAMES) return null
    at = end
  } while (at < bytes.length)
  return frames
}

/** Whether the bytes are exactly one frame, without a dictionary or an unusually large window. */
export function isOneZstdFrame(bytes: Uint8Array): boolean {
  const view = dataView(bytes)
  if (frameEnd(view, 0) !== bytes.length || view.getUint32(0, true) !== MAGIC) return false
  const flags = view.getUint8(4)
  if ((flags & HAS_DICTIONARY) !== 0) return false
  return (flags & SINGLE_SEGMENT) !== 0 || view.getUint8(5) <= MAX_USUAL_WINDOW_DESCRIPTOR
}

/** The window of a frame, rounded down to a power of two. */
export function windowBytes(frame: Uint8Array): number {
  return ((frame[4] as number) & SINGLE_SEGMENT) === 0 ? 1024 << ((frame[5] as number) >>> 3) : Infinity
}

/** The position after the frame at `from`. It is beyond the bytes if the frame is incomplete or invalid. */
function frameEnd(view: DataView, from: number): number {
  if (from + MIN_FRAME_BYTES > view.byteLength) return Infinity
  const magic = view.getUint32(from, true)
  if ((magic & ~0xf) === SKIPPABLE_MAGIC) return from + MIN_FRAME_BYTES + view.getUint32(from + 4, true)
  if (magic !== MAGIC) return Infinity
  const flags = view.getUint8(from + 4)
  const hasWindow = (flags & SINGLE_SEGMENT) === 0
  const dictionaryIdBytes = (1 << (flags & HAS_DICTIONARY)) >>> 1
  const contentSizeBytes = hasWindow && flags >>> 6 === 0 ? 0 : 1 << (flags >>> 6)
  let at = from + (hasWindow ? 6 : 5) + dictionaryIdBytes + contentSizeBytes
  while (at + BLOCK_HEADER_BYTES <= view.byteLength) {
    const header = view.getUint16(at, true) | (view.getUint8(at + 2) << 16)
    if (header >>> 3 > MAX_BLOCK_BYTES) break
    at += BLOCK_HEADER_BYTES + (((header >>> 1) & 3) === RLE_BLOCK ? 1 : header >>> 3)
    const isLast = (header & 1) === 1
    if (isLast) return at + ((flags & HAS_CHECKSUM) === 0 ? 0 : 4)
  }
  return Infinity
}
