import { concatBytes } from '@millrace/base'
import { DecodeError, Reader } from '@millrace/codec'
import { type MetadataRecord, MetadataDecodeError, readBatchHeader, readRecord } from './records.ts'

/** Decodes a batch record by record, from bytes that arrive in parts. A part may end anywhere. */
export class BatchReader {
  private reader = new Reader(new Uint8Array(0))
  private readonly parts: Uint8Array[] = []
  private queuedBytes = 0
  /** The number of records that are still to come; null before the header. */
  private left: number | null = null
  private isComplete = false

  push(bytes: Uint8Array): void {
    this.parts.push(bytes)
    this.queuedBytes += bytes.length
  }

  /** Signals the end of the input. From then on, a truncated record is an error. */
  end(): void {
    this.isComplete = true
  }

  /**
   * Returns the next record. Returns null at the end of the batch, or if more bytes must arrive first. Throws
   * {@link MetadataDecodeError}.
   */
  next(): MetadataRecord | null {
    while (this.left !== 0) {
      const start = this.reader.at
      try {
        if (this.left === null) this.left = readBatchHeader(this.reader)
        else {
          const record = readRecord(this.reader)
          this.left--
          return record
        }
      } catch (error) {
        if (!(error instanceof DecodeError)) throw error
        if (this.isComplete && this.queuedBytes === 0) throw new MetadataDecodeError(error.message, { cause: error })
        if (!this.refill(this.reader.bytes.subarray(start))) return null
      }
    }
    const extra = this.reader.remaining + this.queuedBytes
    if (extra > 0) throw new MetadataDecodeError(`${extra} bytes follow the last record`)
    return null
  }

  /**
   * Refills the reader with the unparsed bytes (`rest`) plus at least as many new bytes. A record that fails to parse
   * is retried after every refill, so doubling the size each time keeps the number of retries low.
   */
  private refill(rest: Uint8Array): boolean {
    const wanted = Math.max(1, rest.length)
    const canContinue = this.isComplete || this.queuedBytes >= wanted
    const taken: Uint8Array[] = rest.length > 0 ? [rest] : []
    const leave = canContinue ? Math.max(0, this.queuedBytes - wanted) : this.queuedBytes
    while (this.queuedBytes > leave) {
      const part = this.parts.shift() as Uint8Array
      this.queuedBytes -= part.length
      taken.push(part)
    }
    const bytes = concatBytes(taken)
    // Each element needs at least one byte, so the number of bytes limits the number of elements.
    this.reader = new Reader(bytes, { maxElements: bytes.length })
    return canContinue
  }
}
