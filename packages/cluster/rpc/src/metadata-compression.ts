// The active controller sends the same metadata to every broker, so the controller's bandwidth limits the size of a
// cluster. To save bandwidth, it compresses the metadata once and sends the result to all brokers.
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import { detachedBytes, errorMessage } from '@millrace/base'
import { RpcDecodeError } from './proto-message.ts'

/** The smallest size to compress. Below it, the saving does not justify decompression on every broker. */
const MIN_BYTES = 8 * 1024
/**
 * The largest size to compress, which bounds how long the event loop is blocked. This limit is part of the protocol,
 * because brokers reject data whose decompressed size exceeds it.
 */
const MAX_BYTES = 4 * 1024 * 1024
const FASTEST = { params: { [constants.ZSTD_c_compressionLevel]: 1 } }

/**
 * Compresses a metadata entry or snapshot chunk for sending to brokers. Returns null if the data should be sent
 * uncompressed.
 */
export function compressMetadata(bytes: Uint8Array): Uint8Array | null {
  if (bytes.length < MIN_BYTES || bytes.length > MAX_BYTES) return null
  const compressed = zstdCompressSync(bytes, FASTEST)
  return compressed.length < bytes.length ? detachedBytes(compressed) : null
}

/** The original bytes of an entry or a chunk. Throws {@link RpcDecodeError}. */
export function decompressMetadata(bytes: Uint8Array, { compressed }: { readonly compressed: boolean }): Uint8Array {
  try {
    return compressed ? zstdDecompressSync(bytes, { maxOutputLength: MAX_BYTES }) : bytes
  } catch (error) {
    throw new RpcDecodeError(`cannot decompress metadata: ${errorMessage(error)}`)
  }
}
