import { IoError, sum } from '@millrace/base'
import { baseOffset, batchBytes, encodeGap, isGap, nextOffset, NONE, restOfGap, splitBatches } from '@millrace/records'
import type { SegmentIndex } from '../format/segment-index.ts'
import type { RemoteLog, RemoteRead, RemoteSlice } from './types.ts'

/** The most offsets that one gap batch can span, because its offset delta has 32 bits. */
const MAX_GAP_OFFSETS = 2 ** 31 - 1

/** The result of a read whose records are not downloaded yet. */
export function pendingSlice(offset: number): RemoteSlice {
  return { parts: [], bytes: 0, nextOffset: offset, aborted: [], isPending: true }
}

/** Represents offsets that are in neither tier as an empty batch, like a gap left by compaction. */
export function holeSlice(from: number, below: number): RemoteSlice {
  const end = Math.min(below, from + MAX_GAP_OFFSETS)
  const gap = encodeGap({ baseOffset: from, lastOffset: end - 1, leaderEpoch: NONE })
  return { parts: [gap], bytes: gap.length, nextOffset: end, aborted: [] }
}

/** Selects the block that contains the read's offset, and as many following blocks as fit its size limit. */
export function blocksFor(index: SegmentIndex, { offset, maxBytes }: RemoteRead): SegmentIndex {
  const first = index.blockAt(offset)
  const limit = index.positionOf(first) + maxBytes
  let below = first + 1
  while (below < index.blocks && index.positionOf(below + 1) <= limit) below++
  return index.slice(first, below)
}

/** Extracts a read's batches from verified blocks, stopping before the first batch at or above `below`. */
export function sliceBatches(
  blocks: SegmentIndex,
  bytes: Uint8Array,
  read: RemoteRead & { readonly below: number },
): RemoteSlice {
  const { offset, maxBytes, below } = read
  let from = 0
  while (nextOffset(bytes, from) <= offset) from += batchBytes(bytes, from)
  if (baseOffset(bytes, from) < offset && isGap(bytes, from)) bytes.set(restOfGap(bytes, from, offset), from)
  let to = from
  let next: number
  do {
    next = nextOffset(bytes, to)
    to += batchBytes(bytes, to)
  } while (to < bytes.length && next < below && to + batchBytes(bytes, to) - from <= maxBytes)
  return {
    parts: [bytes.subarray(from, to)],
    bytes: to - from,
    nextOffset: next,
    aborted: blocks.abortedWithin(offset, next),
  }
}

/** Removes the erased records. A batch that cannot be read may have some, so it ends the slice, or fails the read. */
export function withoutErased({ erase, topic, partition }: RemoteLog, slice: RemoteSlice): RemoteSlice | IoError {
  if (erase === undefined) return slice
  const parts: Uint8Array[] = []
  for (const batch of slice.parts.flatMap(splitBatches)) {
    const erased = erase(batch)
    if (erased !== null) parts.push(erased)
    else if (parts.length > 0) break
    else return new IoError('EIO', `${topic}-${partition}`, `the keys at offset ${baseOffset(batch, 0)} cannot be read`)
  }
  const bytes = sum(parts.map(({ length }) => length))
  return { ...slice, parts, bytes, nextOffset: nextOffset(parts.at(-1) as Uint8Array, 0) }
}
