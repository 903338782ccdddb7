import { IoError } from '@millrace/base'
import { baseOffset, splitBatches } from '@millrace/records'
import { objectKey } from '../format/keys.ts'
import type { SegmentIndex } from '../format/segment-index.ts'
import { decodeSegmentIndex, SegmentObjectWriter } from '../format/segment-object.ts'
import type { RemoteSegment } from '../format/types.ts'
import type { Bucket } from '../restore/bucket.ts'
import type { TierRequest } from './task.ts'

type Request = Extract<TierRequest, { kind: 'eraseSegment' }>

const CHUNK_BYTES = 4 * 2 ** 20
/** The bytes of batches that are filtered in one turn of the event loop. */
const TURN_BYTES = 128 * 1024

/** Copies a segment object without its erased records, holding one chunk in memory at a time. */
export class SegmentRewrite {
  readonly #bucket: Bucket
  readonly #request: Request
  readonly #throttle: (bytes: number) => Promise<void>
  readonly #key: string
  #hasErased = false

  constructor(bucket: Bucket, request: Request, throttle: (bytes: number) => Promise<void>) {
    this.#bucket = bucket
    this.#request = request
    this.#throttle = throttle
    this.#key = objectKey(request.partition, request.segment.name)
  }

  /** Resolves with the new segment, or with null if the old one has no erased record. */
  async run(): Promise<RemoteSegment | null> {
    const { partition, segment: old, name } = this.#request
    const trailer = await this.#bucket.get(this.#key, { at: old.bytes, bytes: old.indexBytes })
    const index = decodeSegmentIndex(trailer, { ...partition, ...old }, this.#key)
    for await (const _ of this.#chunks(index)) if (this.#hasErased) break
    if (!this.#hasErased) return null
    const writer = new SegmentObjectWriter(partition)
    const chunks = this.#chunks(index)
    let fresh = old
    async function* pieces(): AsyncGenerator<readonly Uint8Array[], void> {
      for await (const batches of chunks) {
        writer.add(batches)
        yield batches
      }
      const { trailer: last, segment } = writer.finish(index.abortedWithin(0, Infinity))
      // Retention judges a segment without timestamps by `modifiedMs`.
      const age = segment.maxTimestamp < 0 && old.maxTimestamp >= 0 && { modifiedMs: old.maxTimestamp }
      fresh = { ...old, ...segment, ...age, name, baseOffset: old.baseOffset }
      yield [last]
    }
    await this.#bucket.uploadStream(objectKey(partition, name), pieces())
    return fresh
  }

  async *#chunks(index: SegmentIndex): AsyncGenerator<readonly Uint8Array[], void> {
    for (let block = 0; block < index.blocks;) {
      const part = index.slice(block, index.blockFrom(index.positionOf(block) + CHUNK_BYTES))
      await this.#throttle(part.range.bytes)
      const bytes = await this.#bucket.get(this.#key, part.range)
      const damage = part.findCorruption(bytes, this.#key)
      if (damage !== null) throw damage
      yield await this.#erase(splitBatches(bytes))
      block += part.blocks
    }
  }

  async #erase(batches: readonly Uint8Array[]): Promise<readonly Uint8Array[]> {
    const result: Uint8Array[] = []
    let bytes = 0
    for (const batch of batches) {
      const erased = this.#request.erase(batch)
      if (erased === null)
        throw new IoError('EIO', this.#key, `the keys of the batch at offset ${baseOffset(batch, 0)} cannot be read`)
      this.#hasErased ||= erased !== batch
      result.push(erased)
      if ((bytes += batch.length) < TURN_BYTES) continue
      bytes = 0
      await this.#bucket.sleep(0)
    }
    return result
  }
}
