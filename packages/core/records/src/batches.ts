import { BATCH_HEADER_BYTES, MAGIC, batchBytes, magic } from './header.ts'

/** The result of `wholeBatchBytes` for bytes that cannot be a record batch. */
export const MALFORMED = -1

/**
 * Returns the size of the batch at `at`, 0 if it is incomplete, or {@link MALFORMED} if the bytes cannot be a batch.
 * Never reads outside of `bytes`.
 */
export function wholeBatchBytes(bytes: Uint8Array, at: number): number {
  if (at + 17 > bytes.length) return 0
  const size = batchBytes(bytes, at)
  if (size < BATCH_HEADER_BYTES || magic(bytes, at) !== MAGIC) return MALFORMED
  return at + size > bytes.length ? 0 : size
}

/**
 * Returns views of the complete batches in `bytes`, in order. Stops silently at invalid bytes or at a partial batch,
 * such as at the end of a fetch response. To detect that, compare the views' total length with `bytes.length`.
 */
export function splitBatches(bytes: Uint8Array): Uint8Array[] {
  const batches: Uint8Array[] = []
  for (let at = 0; ;) {
    const size = wholeBatchBytes(bytes, at)
    if (size <= 0) return batches
    batches.push(bytes.subarray(at, at + size))
    at += size
  }
}

/** Returns a view of the records section of the complete batch at `at`. The section may be compressed. */
export function recordsSection(bytes: Uint8Array, at: number): Uint8Array {
  return bytes.subarray(at + BATCH_HEADER_BYTES, at + batchBytes(bytes, at))
}
