const EMPTY = Buffer.alloc(0)
const MIN_BYTES = 256

/**
 * Collects encoded records in one growing buffer. A list of strings or views would take several times the size of their
 * content.
 */
export class Block {
  buffer = EMPTY
  length = 0

  /** Makes room for this many more bytes. */
  reserve(bytes: number): void {
    if (this.length + bytes <= this.buffer.length) return
    const larger = Buffer.allocUnsafeSlow(Math.max(MIN_BYTES, this.length + bytes, 2 * this.buffer.length))
    this.buffer.copy(larger, 0, 0, this.length)
    this.buffer = larger
  }

  append(data: string | Uint8Array): void {
    if (typeof data === 'string') {
      // A UTF-16 code unit takes at most three bytes. Measuring the text is worth its time only near the buffer's end.
      if (this.length + 3 * data.length > this.buffer.length) this.reserve(Buffer.byteLength(data))
      this.length += this.buffer.write(data, this.length)
    } else {
      this.reserve(data.length)
      this.buffer.set(data, this.length)
      this.length += data.length
    }
  }

  /** Returns the content, and releases the buffer. */
  take(): Buffer {
    const content = this.buffer.subarray(0, this.length)
    this.buffer = EMPTY
    this.length = 0
    return content
  }
}
