import type { Codec } from '@millrace/base'
import { InvalidBatch } from '../errors.ts'
import { type Arena, ARENA_INPUT_BYTES, ARENA_OUTPUT_BYTES, createArena } from './arena.ts'
import { inflateLz4Into } from './lz4-into.ts'
import { inflateSnappyInto } from './snappy-into.ts'
import { inflateGzipInto, inflateZstdInto } from './zlib-context.ts'

const DECODERS = {
  gzip: inflateGzipInto,
  zstd: inflateZstdInto,
  lz4: inflateLz4Into,
  snappy: inflateSnappyInto,
}

// The shared memory for decompression. Reusing it avoids page faults, which can make decompression several times
// slower. Decompression runs on the main thread, because handing a batch of the default size to a worker thread takes
// more CPU time than decompressing it.
let arena: Arena | null = null

/**
 * Like `inflate`, but decompresses into a shared buffer that **the next call overwrites**. Returns null if the input is
 * invalid or unusually encoded, or if the output exceeds `limit` or the buffer. In that case, call `inflate` to find
 * out whether the input is valid.
 */
export function inflateBorrowed(codec: Codec, bytes: Uint8Array, limit: number): Uint8Array | null {
  if (codec === 'none') return bytes
  if (bytes.length > ARENA_INPUT_BYTES) return null
  arena ??= createArena()
  try {
    const size = DECODERS[codec](bytes, arena, Math.min(limit, ARENA_OUTPUT_BYTES))
    return size === null ? null : arena.bytes.subarray(0, size)
  } catch (error) {
    if (error instanceof InvalidBatch) return null
    throw error
  }
}

/** Whether these bytes are a result of {@link inflateBorrowed}. */
export function isBorrowed({ buffer }: Uint8Array): boolean {
  return buffer === arena?.bytes.buffer
}
