import { type Codec, unreachable } from '@millrace/base'
import { dataView } from './arena.ts'
import { isBorrowed } from './inflate-borrowed.ts'
import { hasPortableLz4Blocks, isPortableLz4 } from './lz4.ts'
import { isPortableSnappy } from './snappy.ts'
import { splitZstdFrames } from './zstd-frames.ts'

/**
 * Whether every Kafka client can decompress this records section. Each codec's format allows framings that some clients
 * do not implement, and one such batch stops their consumers for good.
 *
 * `bytes` must be valid for its codec. `inflated` is its decompressed form, or null if that is too large.
 */
export function isPortable(codec: Codec, bytes: Uint8Array, inflated: Uint8Array | null): boolean {
  switch (codec) {
    case 'none':
      return true
    case 'gzip':
      // A member ends with its own size. Any other number means several members, or padding.
      return inflated === null || dataView(bytes).getUint32(bytes.length - 4, true) === inflated.length
    case 'snappy':
      return isPortableSnappy(bytes)
    case 'lz4':
      // The decoder of `inflateBorrowed` has checked the blocks, which saves a second pass.
      return isPortableLz4(bytes) && ((inflated !== null && isBorrowed(inflated)) || hasPortableLz4Blocks(bytes))
    case 'zstd':
      return splitZstdFrames(bytes)?.[0]?.length === bytes.length
    default:
      return unreachable(codec, 'codec')
  }
}
