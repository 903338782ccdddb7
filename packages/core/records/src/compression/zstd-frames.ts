// Splits zstd data into frames (RFC 8878, section 3.1). Node's decoder is given one whole frame at a time, because Node
// versions treat incomplete frames and trailing bytes differently.
import type { Codec } from '@millrace/base'
import { dataView } from './arena.ts'

const MAGIC = 0xfd2fb528
/** The magic number of a skippable frame. Its lowest four bits can have any value. */
const SKIPPABLE_MAGIC = 0x184d2a50
const SINGLE_SEGMENT = 0x20
const HAS_CHECKSUM = 0x04
const HAS_DICTIONARY = 0x03
const MIN_FRAME_BYTES = 8
const BLOCK_HEADER_BYTES = 3
const MAX_BLOCK_BYTES = 128 * 1024
const RLE_BLOCK = 1
/** The window descriptor for 8 MiB, the window size of compression level 19. */
const MAX_USUAL_WINDOW_DESCRIPTOR = 13 << 3
/**
 * The maximum number of zstd frames in a batch. It is limited because each frame, however small, needs its own native
 * context. Kafka's clients write a single frame.
 */
const MAX_FRAMES = 256

/**
 * Checks the zstd framing of a produced records section. Returns the problem, or null if there is none. This check is
 * stricter than Node's decoder.
 */
export function framingProblem(codec: Codec, bytes: Uint8Array): string | null {
  if (codec !== 'zstd' || splitZstdFrames(bytes) !== null) return null
  return `zstd: the data must consist of whole, valid frames, and of at most ${MAX_FRAMES}`
}

/**
 * Splits zstd data into frames, and omits the skippable frames. Returns null if there are too many frames, or if any
 * bytes are not part of a whole frame.
 */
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

/** Returns a frame's window size, rounded down to a power of two. */
export function windowBytes(frame: Uint8Array): number {
  return ((frame[4] as number) & SINGLE_SEGMENT) === 0 ? 1024 << ((frame[5] as number) >>> 3) : Infinity
}

/**
 * Returns the end of the frame at `from`. For an incomplete or invalid frame, the result is past the end of the input.
 */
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
