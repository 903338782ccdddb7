import type { Writable } from 'node:stream'
import { assert, recycle } from '@millrace/base'
import { encodeMessage, PREFIX_BYTES } from './grpc-messages.ts'
import { MAX_FRAME_BYTES } from './peer-service.ts'

/**
 * From this many queued bytes on `send` returns false. The limit is low so that frames are built when they can be sent: queued frames
 * need memory that is expensive to collect, and records that arrive meanwhile fit into the next, larger frame.
 */
export const HIGH_WATER_BYTES = 256 * 1024
/** At or below this many queued bytes `drained` is called. */
export const LOW_WATER_BYTES = 32 * 1024

/** The gRPC call that sends the frames. */
export interface FrameSink {
  write(frame: Uint8Array, written: () => void): boolean
}

/** Counts the frames that a stream has accepted and not written to the network yet. */
export class FrameQueue {
  queuedBytes = 0
  private readonly call: FrameSink
  private readonly drained: () => void
  /** The lengths of the queued frames, oldest first from `head` on. */
  private lengths: number[] = []
  private head = 0
  private full = false
  /** The call's HTTP/2 stream, and whether frames are written to it yet. */
  private stream: Writable | null = null
  private isDirect = false

  constructor(call: FrameSink, drained: () => void) {
    this.call = call
    this.drained = drained
  }

  /** Writes frames to the HTTP/2 stream of the call, as soon as none can overtake a frame in grpc-js. The call must have had its first frame. */
  useStream(stream: Writable): void {
    this.stream = stream
  }

  /** Queues a frame; false when the sender must wait for `drained`. */
  send(frame: Uint8Array): boolean {
    const stream = this.directStream()
    if (stream !== null) return this.writeDirectly(stream, [frame])
    this.count(frame.length)
    this.call.write(frame, this.written)
    return !this.full
  }

  /** The same for a frame in several parts. The sender may reuse their memory when this returns. */
  sendParts(parts: readonly Uint8Array[]): boolean {
    const stream = this.directStream()
    return stream === null ? this.send(Buffer.concat(parts)) : this.writeDirectly(stream, parts)
  }

  private directStream(): Writable | null {
    this.isDirect ||= this.stream !== null && this.lengths.length === 0
    return this.isDirect ? this.stream : null
  }

  private writeDirectly(stream: Writable, parts: readonly Uint8Array[]): boolean {
    // grpc-js has closed the stream, and is about to report the end of the call.
    if (!stream.writable) return false
    const message = encodeMessage(parts)
    this.count(message.length - PREFIX_BYTES)
    stream.write(message, (error) => {
      // A stream that breaks cancels its writes while the socket may still be sending a part of them.
      if (!error && !stream.destroyed) recycle(message)
      this.written()
    })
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
    }
    if (!this.full || this.queuedBytes > LOW_WATER_BYTES) return
    this.full = false
    this.drained()
  }
}
