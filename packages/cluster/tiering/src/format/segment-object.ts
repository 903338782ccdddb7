// A segment object: record batches, the table of blocks, the table of aborted transactions, and a footer.
// docs/internals/tiered-storage.md has the layout.
import { assert, concatBytes, IoError, LIMITS, uuidFromBytes, uuidToBytes } from '@millrace/base'
import {
  baseOffset,
  continueCrc32c,
  crc32c,
  leaderEpoch,
  batchMaxTimestamp,
  nextOffset,
  readInt32,
  readInt64,
  readUint32,
  recordCount,
  splitBatches,
  wholeBatchBytes,
  writeInt32,
  writeInt64,
} from '@millrace/records'
import {
  type AbortedRange,
  type Block,
  encodeAborted,
  encodeBlocks,
  ENTRY_BYTES,
  SegmentIndex,
} from './segment-index.ts'
import type { RemoteSegment, TieredPartition } from './types.ts'

const FORMAT_VERSION = 1
/** "MRSG" */
const MAGIC = 0x4d525347
const FOOTER = { topicId: 0, partition: 16, baseOffset: 20, blocks: 28, aborted: 32, crc: 36, version: 40, magic: 44 }
const FOOTER_BYTES = 48

type Identity = Pick<TieredPartition, 'topicId' | 'partition'>

/** What a manifest records about the content of a segment object. */
export type SegmentFields = Omit<RemoteSegment, 'name' | 'uploadedMs'>

/** A whole segment object, decoded and checked. */
export interface SegmentObject extends Identity {
  readonly baseOffset: number
  readonly endOffset: number
  readonly batches: readonly Uint8Array[]
  readonly aborted: readonly AbortedRange[]
}

/** Builds the trailer of a segment object while its batches are uploaded. It keeps none of their bytes. */
export class SegmentObjectWriter {
  private readonly identity: Identity
  private readonly blocks: Block[] = []
  private baseOffset = -1
  private blockStart = 0
  private bytes = 0

  constructor(identity: Identity) {
    this.identity = identity
  }

  /** Adds the next batches. Each part consists of whole batches. */
  add(parts: readonly Uint8Array[]): void {
    for (const part of parts) for (let at = 0; at < part.length;) at = this.fillBlock(part, at)
  }

  /**
   * Returns the bytes that end the object. `aborted` must include every aborted transaction that overlaps the batches.
   */
  finish(aborted: readonly AbortedRange[]): { trailer: Uint8Array; segment: SegmentFields } {
    const { blocks, identity, bytes } = this
    const last = blocks.at(-1)
    assert(last !== undefined, 'a segment object has at least one batch')
    const trailer = concatBytes([encodeBlocks(blocks), encodeAborted(aborted), new Uint8Array(FOOTER_BYTES)])
    const at = trailer.length - FOOTER_BYTES
    uuidToBytes(identity.topicId, trailer, at + FOOTER.topicId)
    writeInt32(trailer, at + FOOTER.partition, identity.partition)
    writeInt64(trailer, at + FOOTER.baseOffset, this.baseOffset)
    writeInt32(trailer, at + FOOTER.blocks, blocks.length)
    writeInt32(trailer, at + FOOTER.aborted, aborted.length)
    writeInt32(trailer, at + FOOTER.crc, crc32c(trailer, 0, at + FOOTER.crc))
    writeInt32(trailer, at + FOOTER.version, FORMAT_VERSION)
    writeInt32(trailer, at + FOOTER.magic, MAGIC)
    const maxTimestamp = blocks.reduce((max, block) => Math.max(max, block.maxTimestamp), -1)
    const span = { baseOffset: this.baseOffset, endOffset: last.endOffset, bytes, maxTimestamp }
    return { trailer, segment: { ...span, indexBytes: trailer.length, lastEpoch: last.leaderEpoch } }
  }

  /**
   * Adds batches to one block, starting at byte `from` of `part`, until the block is full or `part` ends. Returns the
   * position after the last added batch.
   */
  private fillBlock(part: Uint8Array, from: number): number {
    const last = this.blocks.at(-1)
    const block = last !== undefined && this.fits(last, part, from) ? last : this.beginBlock(part, from)
    let at = from
    do {
      const size = wholeBatchBytes(part, at)
      assert(size > 0, 'a segment object consists of whole batches')
      if (recordCount(part, at) > 0)
        block.maxTimestamp = Math.max(block.maxTimestamp, indexedTime(batchMaxTimestamp(part, at)))
      block.endOffset = nextOffset(part, at)
      this.bytes += size
      at += size
    } while (at < part.length && this.fits(block, part, at))
    block.endPosition = this.bytes
    block.crc = continueCrc32c(block.crc, part.subarray(from, at))
    return at
  }

  private fits(block: Block, part: Uint8Array, at: number): boolean {
    const bytes = this.bytes - this.blockStart + wholeBatchBytes(part, at)
    return bytes <= LIMITS.remoteBlockBytes && leaderEpoch(part, at) === block.leaderEpoch
  }

  private beginBlock(part: Uint8Array, at: number): Block {
    if (this.blocks.length === 0) this.baseOffset = baseOffset(part, at)
    const block = { endOffset: 0, endPosition: 0, maxTimestamp: -1, leaderEpoch: leaderEpoch(part, at), crc: 0 }
    this.blocks.push(block)
    this.blockStart = this.bytes
    return block
  }
}

/**
 * Caps a timestamp at the largest safe integer. Producers may send any 64-bit value, but indexes and manifests need
 * exact numbers.
 */
export function indexedTime(timestamp: number): number {
  return Math.min(timestamp, Number.MAX_SAFE_INTEGER)
}

/**
 * Decodes a segment object's trailer and checks it against the manifest. Throws `IoError` EIO if it is damaged or
 * belongs to a different object.
 */
export function decodeSegmentIndex(trailer: Uint8Array, expected: Identity & SegmentFields, key: string): SegmentIndex {
  const { topicId, partition, index } = decodeTrailer(trailer, key)
  const endOffset = index.offsetOf(index.blocks)
  const isOfPartition = topicId === expected.topicId && partition === expected.partition
  const hasOffsets = index.offsetOf(0) <= expected.baseOffset && endOffset === expected.endOffset
  if (isOfPartition && hasOffsets && index.range.bytes === expected.bytes) return index
  const content = `offsets ${index.offsetOf(0)} to ${endOffset - 1} of partition ${partition} of topic ID ${topicId}`
  throw new IoError('EIO', key, `the object is not the segment that the manifest lists: it has ${content}`)
}

/** Decodes a whole object and verifies all checksums. Throws `IoError` EIO, with `key` in its message. */
export function decodeSegmentObject(bytes: Uint8Array, key = 'segment object'): SegmentObject {
  const { topicId, partition, index } = decodeTrailer(bytes, key)
  const records = bytes.subarray(0, bytes.length - FOOTER_BYTES - index.tableBytes)
  const damage = index.findCorruption(records, key)
  if (damage !== null) throw damage
  const offsets = { baseOffset: index.offsetOf(0), endOffset: index.offsetOf(index.blocks) }
  const aborted = index.abortedWithin(offsets.baseOffset, offsets.endOffset)
  return { topicId, partition, ...offsets, batches: splitBatches(records), aborted }
}

/** Decodes the trailer at the end of `bytes`, which must extend to the end of the object. */
function decodeTrailer(bytes: Uint8Array, key: string): Identity & { index: SegmentIndex } {
  const at = bytes.length - FOOTER_BYTES
  if (at < 0 || readInt32(bytes, at + FOOTER.magic) !== MAGIC)
    throw new IoError('EIO', key, 'the object does not end with the footer of a segment')
  const version = readInt32(bytes, at + FOOTER.version)
  if (version !== FORMAT_VERSION)
    throw new IoError('EIO', key, `the segment has format version ${version}, which this release cannot read`)
  const abortedAt = at - readUint32(bytes, at + FOOTER.aborted) * ENTRY_BYTES
  const blocksAt = abortedAt - readUint32(bytes, at + FOOTER.blocks) * ENTRY_BYTES
  if (blocksAt < 0 || crc32c(bytes, blocksAt, at + FOOTER.crc) !== readUint32(bytes, at + FOOTER.crc))
    throw new IoError('EIO', key, 'the index of the segment does not match its checksum')
  const start = { offset: readInt64(bytes, at + FOOTER.baseOffset), position: 0 }
  return {
    topicId: uuidFromBytes(bytes, at + FOOTER.topicId),
    partition: readInt32(bytes, at + FOOTER.partition),
    index: new SegmentIndex(start, bytes.subarray(blocksAt, abortedAt), bytes.subarray(abortedAt, at)),
  }
}
