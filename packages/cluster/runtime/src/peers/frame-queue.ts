import { assert, totalLength } from '@millrace/base'
import { encodePieces, PREFIX_BYTES, writePrefix } from './grpc-messages.ts'
import { MAX_FRAME_BYTES } from './peer-service.ts'

/**
 * `send` returns false once this many bytes are queued. The limit is low, so that senders build frames only when they
 * can be sent soon. This has two benefits: fewer queued frames for the garbage collector to handle, and more records
 * batched into each frame.
 */
export const HIGH_WATER_BYTES = 256 * 1024
/** `drained` is called when the queue shrinks to this many bytes or fewer. */
export const LOW_WATER_BYTES = 32 * 1024

const prefix = Buffer.alloc(PREFIX_BYTES)

/** The gRPC call that sends the frames. */
export interface FrameSink {
  write(frame: Uint8Array, written: () => void): boolean
}

/** Takes encoded messages past grpc-js: the call's dedicated connection. */
export interface MessageSink {
  readonly writable: boolean
  readonly destroyed: boolean
  /** Called before the first write, with the size of all messages that went through grpc-js. */
  takeOver(sentBytes: number): void
  /** Copies and sends a whole message, if it is small and nothing is queued. Returns whether it did. */
  tryWrite(parts: readonly Uint8Array[]): boolean
  /** Takes a piece of a message. Only the last piece has a callback. */
  write(bytes: Uint8Array, written?: (error?: Error | null) => void): void
}

/** Counts the frames that a stream has accepted and not written to the network yet. */
export class FrameQueue {
  queuedBytes = 0
  private readonly call: FrameSink
  private readonly drained: () => void
  /** The lengths of the queued frames, oldest first, starting at index `head`. */
  private lengths: number[] = []
  private head = 0
  private full = false
  /** The call's dedicated connection, and whether frames are now written directly to it. */
  private stream: MessageSink | null = null
  private isDirect = false
  private indirectBytes = 0
  private emptied: (() => void) | null = null

  constructor(call: FrameSink, drained: () => void) {
    this.call = call
    this.drained = drained
  }

  /**
   * Switches to writing directly to the dedicated connection. To keep the order, the switch waits until grpc-js has no
   * frames queued. Call this only after the first frame was sent.
   */
  useStream(stream: MessageSink): void {
    this.stream = stream
  }

  /** Queues a frame. Returns false if the sender must wait for `drained`. */
  send(frame: Uint8Array): boolean {
    const stream = this.directStream()
    if (stream !== null) return this.writeDirectly(stream, [frame])
    this.count(frame.length)
    this.indirectBytes += PREFIX_BYTES + frame.length
    this.call.write(frame, this.written)
    return !this.full
  }

  /** Like `send`, for a frame in several parts. They are copied or borrowed before this returns. */
  sendParts(parts: readonly Uint8Array[]): boolean {
    const stream = this.directStream()
    return stream === null ? this.send(Buffer.concat(parts)) : this.writeDirectly(stream, parts)
  }

  /** Calls `endCall` once the end of the call cannot overtake a queued frame. Nothing may be sent afterwards. */
  end(endCall: () => void): void {
    if (this.isDirect && this.lengths.length > 0) this.emptied = endCall
    else endCall()
  }

  private directStream(): MessageSink | null {
    if (!this.isDirect && this.stream !== null && this.lengths.length === 0) {
      this.isDirect = true
      this.stream.takeOver(this.indirectBytes)
    }
    return this.isDirect ? this.stream : null
  }

  private writeDirectly(stream: MessageSink, parts: readonly Uint8Array[]): boolean {
    // Drop the frame if grpc-js has closed the stream. No error is needed, because grpc-js is about to report that the
    // call has ended.
    if (!stream.writable) return false
    const length = totalLength(parts)
    if (stream.tryWrite([writePrefix(prefix, length), ...parts])) return !this.full
    this.count(length)
    const pieces = encodePieces(parts)
    const written = (error?: Error | null): void => {
      // Free the memory only after a successful write. If the stream broke, the write is reported as cancelled, but the
      // socket may still be reading from it.
      if (!error && !stream.destroyed) for (const { release } of pieces) release()
      this.written()
    }
    for (const piece of pieces) stream.write(piece.bytes, piece === pieces.at(-1) ? written : undefined)
    return !this.full
  }

  private count(length: number): void {
    assert(length <= MAX_FRAME_BYTES, `a frame of ${length} bytes is larger than ${MAX_FRAME_BYTES}`)
    this.queuedBytes += length
    this.lengths.push(length)
    if (this.queuedBytes >= HIGH_WATER_BYTES) this.full = true
  }

  private readonly written = (): void => {
    this.queuedBytes -= this.lengths[this.head++] ?? 0
    if (this.head === this.lengths.length) {
      this.lengths = []
      this.head = 0
      this.emptied?.()
    }
    if (!this.full || this.queuedBytes > LOW_WATER_BYTES) return
    this.full = false
    this.drained()
  }
}
