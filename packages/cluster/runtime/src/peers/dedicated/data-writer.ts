import type { Socket } from 'node:net'
import { totalLength } from '@millrace/base'
import { MAX_SMALL_WRITE_BYTES, SmallWriter } from '../../streams/small-writer.ts'
import {
  DEFAULT_FRAME_BYTES,
  DEFAULT_WINDOW_BYTES,
  encodeHeader,
  FRAME,
  HEADER_BYTES,
  SETTING,
  SETTING_BYTES,
  STREAM_ID,
} from './http2-frames.ts'

/** The largest DATA frame. No frame is written while the socket has this much queued, so that pings stay quick. */
export const MAX_DATA_BYTES = 1024 * 1024

/** This leaves room for the frame header and two window updates. */
const SMALL_MESSAGE_BYTES = MAX_SMALL_WRITE_BYTES - 64
/** The header of every small message, whose length is filled in each time. */
const smallHeader = encodeHeader({ length: 0, type: FRAME.data, flags: 0, streamId: STREAM_ID })

export type Written = (error?: Error | null) => void

/** Writes the messages of a connection's only stream as DATA frames, within the peer's flow control windows. */
export class DataWriter {
  readonly #socket: Socket
  #smallWriter: SmallWriter | null = null
  readonly #waiting: { rest: Uint8Array; readonly written: Written | undefined }[] = []
  #waitingBytes = 0
  #frameBytes = DEFAULT_FRAME_BYTES
  #initialWindowBytes = DEFAULT_WINDOW_BYTES
  /** The sums of the peer's window updates. */
  #connectionUpdates = 0
  #streamUpdates = 0
  #sentBytes = 0

  constructor(socket: Socket) {
    this.#socket = socket
    socket.on('drain', () => this.flush())
    socket.on('close', () => {
      for (const { written } of this.#waiting.splice(0)) written?.(new Error('the connection is closed'))
    })
  }

  /** The total of bytes that the peer has allowed so far, on the stream or on the connection. */
  allowedBytes(streamId: number): number {
    return streamId === STREAM_ID
      ? this.#initialWindowBytes + this.#streamUpdates
      : DEFAULT_WINDOW_BYTES + this.#connectionUpdates
  }

  /** Counts data that was sent without this writer. */
  addSent(bytes: number): void {
    this.#sentBytes += bytes
  }

  /** Queues bytes for the next `flush`. */
  add(bytes: Uint8Array, written?: Written): void {
    this.#waiting.push({ rest: bytes, written })
    this.#waitingBytes += bytes.length
  }

  /** Whether a message is small, and need not wait for anything. */
  canWriteNow(length: number): boolean {
    const isIdle = this.#waiting.length === 0 && this.#socket.writableLength === 0
    return isIdle && length <= Math.min(SMALL_MESSAGE_BYTES, this.#windowBytes())
  }

  /** Writes a message that {@link canWriteNow} accepts, in the same system call as the frames `control`. */
  writeNow(parts: readonly Uint8Array[], control: Uint8Array | null): void {
    const writer = (this.#smallWriter ??= new SmallWriter(this.#socket))
    const length = totalLength(parts)
    this.#sentBytes += length
    if (control !== null) writer.add(control)
    smallHeader.writeUIntBE(length, 0, 3)
    writer.add(smallHeader)
    for (const part of parts) writer.add(part)
    writer.flush()
  }

  onWindowUpdate(streamId: number, increment: number): void {
    if (streamId === STREAM_ID) this.#streamUpdates += increment
    else this.#connectionUpdates += increment
    this.flush()
  }

  onSettings(frame: Buffer): void {
    for (let at = HEADER_BYTES; at + SETTING_BYTES <= frame.length; at += SETTING_BYTES) {
      const [id, value] = [frame.readUInt16BE(at), frame.readUInt32BE(at + 2)]
      if (id === SETTING.initialWindowSize) this.#initialWindowBytes = value
      if (id === SETTING.maxFrameSize) this.#frameBytes = Math.min(Math.max(value, DEFAULT_FRAME_BYTES), MAX_DATA_BYTES)
    }
    this.flush()
  }

  /** Writes what the windows allow now. The rest follows by itself. */
  flush(): void {
    const socket = this.#socket
    socket.cork()
    while (socket.writable && socket.writableLength < MAX_DATA_BYTES) {
      const length = Math.min(this.#waitingBytes, this.#frameBytes, this.#windowBytes())
      if (length <= 0) break
      this.#writeFrame(length)
    }
    socket.uncork()
  }

  #windowBytes(): number {
    return Math.min(this.allowedBytes(0), this.allowedBytes(STREAM_ID)) - this.#sentBytes
  }

  #writeFrame(length: number): void {
    const socket = this.#socket
    this.#sentBytes += length
    this.#waitingBytes -= length
    socket.write(encodeHeader({ length, type: FRAME.data, flags: 0, streamId: STREAM_ID }))
    let left = length
    let next = this.#waiting[0]
    for (; next !== undefined && next.rest.length <= left; next = this.#waiting[0]) {
      this.#waiting.shift()
      left -= next.rest.length
      socket.write(next.rest, next.written)
    }
    if (next === undefined || left === 0) return
    socket.write(next.rest.subarray(0, left))
    next.rest = next.rest.subarray(left)
  }
}
