import { ProtocolError } from '../errors.ts'

const SHARED_BYTES = 64 * 1024
/** The first two bytes of the alert with which a TLS listener responds to plaintext. */
const TLS_ALERT = 0x1503

/**
 * Splits a stream into frames, each with an int32 length prefix. The stream is read into `readBuffer`, so that large
 * frames are not copied.
 */
export class FrameAssembler {
  private readonly maxFrameBytes: number
  private readonly deliver: (frame: Uint8Array) => void
  private readonly head = Buffer.alloc(4)
  private headBytes = 0
  private body: Buffer | null = null
  private bodyBytes = 0
  /** Receives small frames and the start of large ones. */
  private readonly shared = Buffer.allocUnsafeSlow(SHARED_BYTES)

  constructor(maxFrameBytes: number, deliver: (frame: Uint8Array) => void) {
    this.maxFrameBytes = maxFrameBytes
    this.deliver = deliver
  }

  /**
   * Returns the buffer to read the next bytes into. This is the unfilled part of the current frame, or the shared
   * buffer if no frame is in progress.
   */
  readBuffer(): Buffer {
    return this.body === null ? this.shared : this.body.subarray(this.bodyBytes)
  }

  /**
   * Consumes a chunk, which the caller may reuse afterwards. Throws `ProtocolError` for an invalid length, and
   * propagates errors from `deliver`.
   */
  push(chunk: Buffer): void {
    let at = 0
    while (at < chunk.length) at = this.body === null ? this.takeHead(chunk, at) : this.takeBody(chunk, at, this.body)
  }

  private takeHead(chunk: Buffer, at: number): number {
    const taken = chunk.copy(this.head, this.headBytes, at, at + 4 - this.headBytes)
    this.headBytes += taken
    if (this.headBytes < 4) return at + taken
    const length = this.head.readInt32BE(0)
    if (length >>> 16 === TLS_ALERT) throw new ProtocolError('the broker responded with TLS')
    if (length < 4 || length > this.maxFrameBytes)
      throw new ProtocolError(`invalid response length ${length} (the maximum is ${this.maxFrameBytes})`)
    this.headBytes = 0
    const start = at + taken
    if (chunk.length - start >= length) {
      this.deliver(Buffer.from(chunk.subarray(start, start + length)))
      return start + length
    }
    this.body = Buffer.allocUnsafeSlow(length)
    this.bodyBytes = 0
    return start
  }

  private takeBody(chunk: Buffer, at: number, body: Buffer): number {
    const taken = Math.min(chunk.length - at, body.length - this.bodyBytes)
    const isInPlace = chunk.buffer === body.buffer
    if (!isInPlace) chunk.copy(body, this.bodyBytes, at, at + taken)
    this.bodyBytes += taken
    if (this.bodyBytes === body.length) {
      this.body = null
      this.deliver(body)
    }
    return at + taken
  }
}
