import { IoError, LIMITS } from '@millrace/base'
import { baseOffset, batchBytes, continueCrc32c, encodeGap, isGap, leaderEpoch, nextOffset } from '@millrace/records'
import type { LogRange } from './calls.ts'
import type { Extent } from './format.ts'

/**
 * Builds a pack: the batches of many logs, one extent after another. Its index and checksums are stored in the restore
 * points.
 */
export class PackWriter {
  private bytes = 0
  private readonly name: string
  private buffer: Uint8Array

  /** The writer overwrites `buffer`, and allocates a larger one if needed. */
  constructor(name: string, buffer: Uint8Array = new Uint8Array(0)) {
    this.name = name
    this.buffer = buffer
  }

  get content(): Uint8Array {
    return this.buffer.subarray(0, this.bytes)
  }

  /**
   * Adds ranges until the pack is full, and returns an extent for each range that was at least partly added. `read`
   * returns the first batches of a range.
   */
  async fill(
    ranges: readonly LogRange[],
    read: (range: LogRange) => Promise<readonly Uint8Array[]>,
  ): Promise<Extent[]> {
    const extents: Extent[] = []
    for (const range of ranges) {
      const { topicId, partition, below } = range
      let extent = this.append(null, await read(range), below)
      while (extent.endOffset < below && this.bytes < LIMITS.packBytes)
        extent = this.append(extent, await read({ ...range, from: extent.endOffset }), below)
      if (extent.endOffset > below)
        throw new IoError('EIO', `${topicId}-${partition}`, `offset ${below} is inside a batch`)
      extents.push(extent)
      if (this.bytes >= LIMITS.packBytes) break
    }
    return extents
  }

  /**
   * Appends whole batches to the last extent, or starts a new one if `extent` is null. A gap batch is shortened to end
   * at `below`.
   */
  private append(extent: Extent | null, parts: readonly Uint8Array[], below: number): Extent {
    const start = this.bytes
    for (const part of parts) this.copy(part)
    const { buffer, bytes: end } = this
    let last = start
    while (last + batchBytes(buffer, last) < end) last += batchBytes(buffer, last)
    const lastEpoch = leaderEpoch(buffer, last)
    if (nextOffset(buffer, last) > below && isGap(buffer, last))
      buffer.set(
        encodeGap({ baseOffset: baseOffset(buffer, last), lastOffset: below - 1, leaderEpoch: lastEpoch }),
        last,
      )
    const at = extent?.at ?? start
    return {
      pack: this.name,
      at,
      bytes: end - at,
      baseOffset: baseOffset(buffer, at),
      endOffset: nextOffset(buffer, last),
      lastEpoch,
      checksum: continueCrc32c(extent?.checksum ?? 0, buffer.subarray(start, end)) >>> 0,
    }
  }

  private copy(part: Uint8Array): void {
    if (this.bytes + part.length > this.buffer.length) {
      // Grow to the full pack size early, because copying a large buffer would block the broker. Untouched pages use no
      // memory.
      const needed = this.bytes + part.length
      const fullBytes = needed > LIMITS.packBytes / 16 ? LIMITS.packBytes : 0
      const larger = new Uint8Array(Math.ceil(1.5 * Math.max(needed, fullBytes)))
      larger.set(this.content)
      this.buffer = larger
    }
    this.buffer.set(part, this.bytes)
    this.bytes += part.length
  }
}
