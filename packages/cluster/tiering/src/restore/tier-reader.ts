import type { TierHead } from '@millrace/metadata'
import { objectKey } from '../format/keys.ts'
import { decodeManifest, decodePage } from '../format/manifest.ts'
import type { AbortedRange } from '../format/segment-index.ts'
import { decodeSegmentIndex } from '../format/segment-object.ts'
import type { RemoteSegment, TieredPartition } from '../format/types.ts'
import type { Bucket } from './bucket.ts'

const CHUNK_BYTES = 4 * 2 ** 20

/** Whole batches, with the aborted transactions that overlap them. */
export interface TierChunk {
  readonly batches: Uint8Array
  readonly aborted: readonly AbortedRange[]
}

/**
 * Reads and verifies a tier head's segments, beginning with the block that contains its start offset. Rejects with
 * `IoError` if an object is missing or corrupt.
 */
export async function* readTier(bucket: Bucket, partition: TieredPartition, head: TierHead): AsyncIterable<TierChunk> {
  for await (const segment of listSegments(bucket, partition, head)) {
    if (segment.endOffset <= head.startOffset) continue
    const key = objectKey(partition, segment.name)
    const trailer = await bucket.get(key, { at: segment.bytes, bytes: segment.indexBytes })
    const index = decodeSegmentIndex(trailer, { ...partition, ...segment }, key)
    for (let block = index.blockAt(head.startOffset); block < index.blocks;) {
      const part = index.slice(block, index.blockFrom(index.positionOf(block) + CHUNK_BYTES))
      const batches = await bucket.get(key, part.range)
      const damage = part.findCorruption(batches, key)
      if (damage !== null) throw damage
      yield { batches, aborted: part.abortedWithin(0, Infinity) }
      block += part.blocks
    }
  }
}

/** The offset of the first segment that was uploaded at `sinceMs` or later, or the end offset if there is none. */
export async function firstUploadedSince(
  bucket: Bucket,
  partition: TieredPartition,
  head: TierHead,
  sinceMs: number,
): Promise<number> {
  for await (const { baseOffset, uploadedMs } of listSegments(bucket, partition, head))
    if (uploadedMs >= sinceMs) return Math.max(baseOffset, head.startOffset)
  return head.endOffset
}

async function* listSegments(bucket: Bucket, partition: TieredPartition, head: TierHead): AsyncIterable<RemoteSegment> {
  if (head.manifest === null || head.startOffset >= head.endOffset) return
  const read = async <T>(name: string, decode: (bytes: Uint8Array, key: string) => T): Promise<T> =>
    decode(await bucket.get(objectKey(partition, name)), objectKey(partition, name))
  const { pages, segments } = await read(head.manifest, decodeManifest)
  for (const page of pages) if (page.endOffset > head.startOffset) yield* await read(page.name, decodePage)
  yield* segments
}
