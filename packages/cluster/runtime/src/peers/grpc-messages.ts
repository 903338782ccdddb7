// gRPC message framing on an HTTP/2 stream: a one-byte compression flag, a four-byte length, and the content.
import { status } from '@grpc/grpc-js'
import { allocateMessage, concatInto } from '@millrace/base'
import { MAX_FRAME_BYTES } from './peer-service.ts'

export const PREFIX_BYTES = 5

function allocate(bytes: number): Uint8Array {
  return allocateMessage(bytes, (size) => Buffer.allocUnsafe(size))
}

/** Copies the parts of a frame into a message, which the caller may `recycle`. */
export function encodeMessage(parts: readonly Uint8Array[]): Uint8Array {
  let length = 0
  for (const part of parts) length += part.length
  const message = allocate(PREFIX_BYTES + length)
  message[0] = 0
  for (let at = 1; at < PREFIX_BYTES; at++) message[at] = length >>> (32 - 8 * at)
  return concatInto(message, parts, PREFIX_BYTES)
}

/** Receives the messages of a stream. */
export interface MessageReceiver {
  /** Receives one message. The receiver may keep, change or `recycle` the bytes. */
  message(bytes: Uint8Array): void
  /** Called on invalid input. The receiver must close the stream with this status, and no more messages follow. */
  invalid(code: status, details: string): void
}

/**
 * Splits an uncompressed stream into messages. A message is copied only if it spans several chunks, and then only once.
 */
export class MessageReader {
  private readonly receiver: MessageReceiver
  private prefixBytes = 0
  private length = 0
  /**
   * The chunks of the incomplete message. They are joined only at the end, so that a length prefix alone cannot make
   * the node allocate memory.
   */
  private pieces: Buffer[] = []
  private piecesBytes = 0
  private failed = false

  constructor(receiver: MessageReceiver) {
    this.receiver = receiver
  }

  /** Parses a chunk and takes ownership of it, so the caller must not reuse its memory. */
  read(chunk: Buffer): void {
    for (let at = 0; at < chunk.length && !this.failed;) {
      if (this.prefixBytes < PREFIX_BYTES) this.readPrefix(chunk[at++] as number)
      else at = this.readContent(chunk, at)
    }
  }

  private readPrefix(byte: number): void {
    if (this.prefixBytes++ === 0) {
      if (byte !== 0) this.fail(status.INTERNAL, 'a message is compressed, but its stream declares no compression')
      return
    }
    this.length = this.length * 256 + byte
    if (this.prefixBytes < PREFIX_BYTES) return
    if (this.length > MAX_FRAME_BYTES)
      this.fail(status.RESOURCE_EXHAUSTED, `a message of ${this.length} bytes is larger than ${MAX_FRAME_BYTES}`)
    else if (this.length === 0) this.deliver(Buffer.alloc(0))
  }

  /** Reads message content from the chunk, and returns the position of the first unread byte. */
  private readContent(chunk: Buffer, at: number): number {
    const piece = chunk.subarray(at, at + this.length - this.piecesBytes)
    if (piece.length === this.length) this.deliver(piece)
    else {
      this.pieces.push(piece)
      this.piecesBytes += piece.length
      if (this.piecesBytes === this.length) this.deliver(concatInto(allocate(this.length), this.pieces))
    }
    return at + piece.length
  }

  private deliver(message: Uint8Array): void {
    this.prefixBytes = this.length = this.piecesBytes = 0
    this.pieces = []
    this.receiver.message(message)
  }

  private fail(code: status, details: string): void {
    this.failed = true
    this.receiver.invalid(code, details)
  }
}
