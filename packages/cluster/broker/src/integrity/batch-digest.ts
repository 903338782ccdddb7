// The digests by which the replicas of a partition are compared.
import { type Compute, type Done, isResourceShortage } from '@millrace/base'
import {
  BATCH_HEADER_BYTES,
  codec,
  continueCrc32c,
  crc32c,
  lastOffsetDelta,
  MAX_INFLATED_BYTES,
  recordCount,
  recordsSection,
} from '@millrace/records'

/** A batch is identified by its offset, length, leader epoch, magic byte and CRC. */
const IDENTITY_BYTES = 21
/** The parts of a header that do not depend on the compressed bytes: all but the length and the CRC. */
const CONTENT_FIELDS = [
  [0, 8],
  [12, 17],
  [IDENTITY_BYTES, BATCH_HEADER_BYTES],
] as const

export function headerDigest(bytes: Uint8Array, at: number): number {
  return crc32c(bytes, at, at + IDENTITY_BYTES)
}

/**
 * Whether an erasure may have compressed the batch again. Each replica does that by itself, and other releases or
 * processors may produce other bytes.
 */
export function mayBeRecompressed(header: Uint8Array, at: number): boolean {
  const count = recordCount(header, at)
  return count > 0 && count <= lastOffsetDelta(header, at) && codec(header, at) !== 'none'
}

/** Digests the decompressed records of a batch, or its header if they are invalid. Fails only for lack of memory. */
export function contentDigest(compute: Compute, batch: Uint8Array, done: Done<number>): void {
  compute.inflate(codec(batch, 0) ?? 'none', recordsSection(batch, 0), MAX_INFLATED_BYTES, (error, records) => {
    if (error !== null) return done(isResourceShortage(error) ? error : null, headerDigest(batch, 0))
    const parts = [...CONTENT_FIELDS.map(([from, to]) => batch.subarray(from, to)), records]
    const digest = parts.reduce((crc, part) => continueCrc32c(crc, part), 0)
    done(null, digest)
  })
}
