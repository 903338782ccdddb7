// The active controller sends the same metadata to every broker, so its link limits a large cluster. It compresses each piece once.
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import { detachedBytes, errorMessage } from '@millrace/base'
import { ControllerFrame } from './control.ts'
import { RpcDecodeError } from './proto-message.ts'

/** Less is not worth a decompression in every broker. */
const MIN_BYTES = 8 * 1024
/** More would make a long callback. Part of the protocol: brokers reject what decompresses to more. */
const MAX_BYTES = 4 * 1024 * 1024
const FASTEST = { params: { [constants.ZSTD_c_compressionLevel]: 1 } }

/** Compresses an entry or a chunk of a snapshot for brokers. Null if it is better sent as it is. */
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

/** An encoded `ControllerFrame` as brokers without compressed metadata read it. */
export function withoutCompression(encoded: Uint8Array): Uint8Array {
  const frame = ControllerFrame.decode(encoded)
  if (frame.kind === 'snapshot' && frame.compressed)
    return ControllerFrame.encode({ ...frame, data: decompressMetadata(frame.data, frame), compressed: false })
  if (frame.kind !== 'records' || !frame.entries.some(({ compressed }) => compressed)) return encoded
  const entries = frame.entries.map((one) => ({
    ...one,
    payload: decompressMetadata(one.payload, one),
    compressed: false,
  }))
  return ControllerFrame.encode({ ...frame, entries })
}
