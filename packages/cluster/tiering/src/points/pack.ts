import { baseOffset, batchBytes, continueCrc32c, encodeGap, isGap, leaderEpoch, nextOffset } from '@millrace/records'
import type { Extent } from './format.ts'

/** Builds a pack: the batches of many logs, one extent after another. The points have its index and checksums. */
export class PackWriter {
  bytes = 0
  private readonly name: string
  private buffer = new Uint8Array(0)

  constructor(name: string) {
    this.name = name
  }

  get content(): Uint8Array {
    return this.buffer.subarray(0, this.bytes)
  }

  /** Copies whole batches to the end of the last extent, or into a new one for null. A gap is shortened to end at `below`. */
  append(extent: Extent | null, parts: readonly Uint8Array[], below: number): Extent {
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
      const larger = new Uint8Array(Math.ceil(1.5 * (this.bytes + part.length)))
      larger.set(this.content)
      this.buffer = larger
    }
    this.buffer.set(part, this.bytes)
    this.bytes += part.length
  }
}
