import type { Writable } from 'node:stream'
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

export type Written = (error?: Error | null) => void

/** Writes the messages of a connection's only stream as DATA frames, within the peer's flow control windows. */
export class DataWriter {
  readonly #socket: Writable
  readonly #waiting: { rest: Uint8Array; readonly written: Written }[] = []
  #frameBytes = DEFAULT_FRAME_BYTES
  #initialWindowBytes = DEFAULT_WINDOW_BYTES
  /** The sums of the peer's window updates. */
  #connectionUpdates = 0
  #streamUpdates = 0
  #sentBytes = 0

  constructor(socket: Writable) {
    this.#socket = socket
    socket.on('drain', () => this.#flush())
    socket.on('close', () => {
      for (const { written } of this.#waiting.splice(0)) written(new Error('the connection is closed'))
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

  write(message: Uint8Array, written: Written): void {
    this.#waiting.push({ rest: message, written })
    this.#flush()
  }

  onWindowUpdate(streamId: number, increment: number): void {
    if (streamId === STREAM_ID) this.#streamUpdates += increment
    else this.#connectionUpdates += increment
    this.#flush()
  }

  onSettings(frame: Buffer): void {
    for (let at = HEADER_BYTES; at + SETTING_BYTES <= frame.length; at += SETTING_BYTES) {
      const [id, value] = [frame.readUInt16BE(at), frame.readUInt32BE(at + 2)]
      if (id === SETTING.initialWindowSize) this.#initialWindowBytes = value
      if (id === SETTING.maxFrameSize) this.#frameBytes = Math.min(Math.max(value, DEFAULT_FRAME_BYTES), MAX_DATA_BYTES)
    }
    this.#flush()
  }

  #flush(): void {
    const socket = this.#socket
    const allowedBytes = Math.min(this.allowedBytes(0), this.allowedBytes(STREAM_ID))
    socket.cork()
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      const { rest, written } = next
      const length = Math.min(rest.length, this.#frameBytes, allowedBytes - this.#sentBytes)
      if (length <= 0 || !socket.writable || socket.writableLength >= MAX_DATA_BYTES) break
      this.#sentBytes += length
      socket.write(encodeHeader({ length, type: FRAME.data, flags: 0, streamId: STREAM_ID }))
      if (length === rest.length) {
        this.#waiting.shift()
        socket.write(rest, written)
      } else {
        next.rest = rest.subarray(length)
        socket.write(rest.subarray(0, length))
      }
    }
    socket.uncork()
  }
}
