// gRPC message framing on an HTTP/2 stream: a one-byte compression flag, a four-byte length, and the content.
import { status } from '@grpc/grpc-js'
import { allocateMessage, borrow, concatInto, copyUnlessInPlace, recycle, totalLength } from '@millrace/base'
import type { ChunkReceiver } from '../streams/socket-reads.ts'
import { MAX_FRAME_BYTES } from './peer-service.ts'

export const PREFIX_BYTES = 5
/** Copying a smaller part is cheaper than writing it separately. */
const MIN_BORROWED_BYTES = 16 * 1024
const EMPTY = new Uint8Array(0)

/** Copies the first parts of a frame of `length` bytes into a message, which the caller may `recycle`. */
export function encodeMessage(parts: readonly Uint8Array[], length: number = totalLength(parts)): Uint8Array {
  return writePrefix(copyParts(parts, PREFIX_BYTES), length)
}

/** Starts the message with the prefix for a frame of `length` bytes, and returns it. */
export function writePrefix(message: Uint8Array, length: number): Uint8Array {
  message[0] = 0
  for (let at = 1; at < PREFIX_BYTES; at++) message[at] = length >>> (32 - 8 * at)
  return message
}

/** Some bytes of a message, and the function that frees their memory once they are written. */
export interface MessagePiece {
  readonly bytes: Uint8Array
  readonly release: () => void
}

/** Like {@link encodeMessage}, but large parts are borrowed if possible. Only the parts between them are copied. */
export function encodePieces(parts: readonly Uint8Array[]): MessagePiece[] {
  const pieces: MessagePiece[] = []
  let from = 0
  const copyUpTo = (to: number): void => {
    if (from === to && from > 0) return
    const run = parts.slice(from, to)
    const bytes = from === 0 ? encodeMessage(run, totalLength(parts)) : copyParts(run, 0)
    pieces.push({ bytes, release: () => recycle(bytes) })
  }
  for (let at = 0; at < parts.length; at++) {
    const bytes = parts[at] as Uint8Array
    const release = bytes.length < MIN_BORROWED_BYTES ? null : borrow(bytes)
    if (release === null) continue
    copyUpTo(at)
    pieces.push({ bytes, release })
    from = at + 1
  }
  copyUpTo(parts.length)
  return pieces
}

function copyParts(parts: readonly Uint8Array[], at: number): Uint8Array {
  return concatInto(allocateMessage(at + totalLength(parts), allocate), parts, at)
}

function allocate(bytes: number): Uint8Array {
  return Buffer.allocUnsafe(bytes)
}

/** Receives the messages of a stream. */
export interface MessageReceiver {
  /** Receives one message. The receiver may keep, change or `recycle` the bytes. */
  message(bytes: Uint8Array): void
  /** Called on invalid input. The receiver must close the stream with this status, and no more messages follow. */
  invalid(code: status, details: string): void
}

/** Splits an uncompressed stream into messages. Small ones share a buffer of Node's pool. */
export class MessageReader implements ChunkReceiver {
  private readonly receiver: MessageReceiver
  private prefixBytes = 0
  private length = 0
  /** The buffer of the incomplete message, of which `filled` bytes have arrived. */
  private partial: Uint8Array = EMPTY
  private filled = 0
  private receivedBytes = 0
  private failed = false

  constructor(receiver: MessageReceiver) {
    this.receiver = receiver
  }

  readTarget(): Uint8Array | null {
    return this.filled < this.partial.length ? this.partial.subarray(this.filled) : null
  }

  receive(chunk: Uint8Array): void {
    this.receivedBytes += chunk.length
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
  private readContent(chunk: Uint8Array, at: number): number {
    const count = Math.min(chunk.length - at, this.length - this.filled)
    if (this.filled + count > this.partial.length) this.grow()
    copyUnlessInPlace(count === chunk.length ? chunk : chunk.subarray(at, at + count), this.partial, this.filled)
    this.filled += count
    if (this.filled === this.length) this.deliver(this.partial)
    return at + count
  }

  /** Allocates in proportion to what the peer has sent, so that a length prefix alone costs no memory. */
  private grow(): void {
    const bytes = Math.min(this.length, 4 * this.receivedBytes)
    const larger = allocateMessage(bytes, allocate)
    if (this.filled > 0) larger.set(this.partial)
    this.partial = larger
  }

  private deliver(message: Uint8Array): void {
    this.prefixBytes = this.length = this.filled = 0
    this.partial = EMPTY
    this.receiver.message(message)
  }

  private fail(code: status, details: string): void {
    this.failed = true
    this.receiver.invalid(code, details)
  }
}
