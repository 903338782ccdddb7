// The frame layer of HTTP/2 (RFC 9113, sections 4 and 6), as far as a dedicated connection needs it.
import { asBuffer } from '@millrace/base'

export const FRAME = { data: 0, settings: 4, windowUpdate: 8 } as const
export const FLAG = { endStream: 1, ack: 1, padded: 8 } as const
export const SETTING = { initialWindowSize: 4, maxFrameSize: 5 } as const
export const HEADER_BYTES = 9
export const SETTING_BYTES = 6
export const DEFAULT_WINDOW_BYTES = 65_535
export const DEFAULT_FRAME_BYTES = 16_384
/** The ID of a connection's first stream. ID 0 stands for the connection itself. */
export const STREAM_ID = 1
/** Stream IDs and window increments have a reserved top bit. */
export const UINT31 = 0x7f_ff_ff_ff

export interface FrameHeader {
  readonly length: number
  readonly type: number
  readonly flags: number
  readonly streamId: number
}

/** Encodes a header, followed by `spareBytes` uninitialized bytes. */
export function encodeHeader({ length, type, flags, streamId }: FrameHeader, spareBytes = 0): Buffer {
  const bytes = Buffer.allocUnsafe(HEADER_BYTES + spareBytes)
  bytes.writeUIntBE(length, 0, 3)
  bytes[3] = type
  bytes[4] = flags
  bytes.writeUInt32BE(streamId, 5)
  return bytes
}

export function encodeWindowUpdate(streamId: number, increment: number): Buffer {
  const frame = encodeHeader({ length: 4, type: FRAME.windowUpdate, flags: 0, streamId }, 4)
  frame.writeUInt32BE(increment, HEADER_BYTES)
  return frame
}

export function encodeSettings(settings: readonly (readonly [id: number, value: number])[]): Buffer {
  const length = settings.length * SETTING_BYTES
  const frame = encodeHeader({ length, type: FRAME.settings, flags: 0, streamId: 0 }, length)
  let at = HEADER_BYTES
  for (const [id, value] of settings) at = frame.writeUInt32BE(value, frame.writeUInt16BE(id, at))
  return frame
}

export interface FrameReceiver {
  /** Receives a piece of a DATA frame without its padding. The bytes are valid only during the call. */
  data(piece: Uint8Array): void
  dataEnded(header: FrameHeader): void
  /** Receives any other frame whole, including its header. */
  frame(header: FrameHeader, bytes: Buffer): void
  /** Called for invalid input, after which nothing more is read. */
  invalid(problem: string): void
}

/** Splits the bytes of a connection with one stream into frames. It copies no data, and does no I/O. */
export class FrameReader {
  readonly #receiver: FrameReceiver
  readonly #headerBytes = Buffer.alloc(HEADER_BYTES)
  #headerFilled = 0
  #header: FrameHeader | null = null
  /** The frame that is being collected, unless it is a DATA frame. */
  #frame: Buffer | null = null
  #leftBytes = 0
  /** The padding at the end of a DATA frame, or null while its length has yet to arrive. */
  #paddingBytes: number | null = 0
  #hasFailed = false

  constructor(receiver: FrameReceiver) {
    this.#receiver = receiver
  }

  /** How many of the next bytes are known to be data. */
  get expectedDataBytes(): number {
    return this.#frame !== null || this.#paddingBytes === null ? 0 : Math.max(0, this.#leftBytes - this.#paddingBytes)
  }

  receive(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length && !this.#hasFailed;) {
      if (this.#header === null) {
        this.#headerBytes[this.#headerFilled++] = chunk[at++] as number
        if (this.#headerFilled === HEADER_BYTES) this.#begin()
      } else {
        const count = this.#readPayload(chunk, at)
        at += count
        this.#leftBytes -= count
      }
      if (this.#header !== null && this.#leftBytes === 0) this.#end(this.#header)
    }
  }

  #begin(): void {
    const bytes = this.#headerBytes
    const header = {
      length: bytes.readUIntBE(0, 3),
      type: bytes[3] as number,
      flags: bytes[4] as number,
      streamId: bytes.readUInt32BE(5) & UINT31,
    }
    const { length, type, flags, streamId } = header
    const isData = type === FRAME.data
    if (isData ? streamId !== STREAM_ID : streamId > STREAM_ID || length > DEFAULT_FRAME_BYTES)
      return this.#fail(`an unexpected frame of type ${type} with ${length} bytes on stream ${streamId}`)
    this.#header = header
    this.#leftBytes = length
    this.#paddingBytes = isData && (flags & FLAG.padded) !== 0 ? null : 0
    this.#frame = isData ? null : encodeHeader(header, length)
  }

  /** Returns the number of bytes that it has consumed. */
  #readPayload(chunk: Uint8Array, at: number): number {
    if (this.#paddingBytes === null) {
      this.#paddingBytes = chunk[at] as number
      if (this.#paddingBytes >= this.#leftBytes) this.#fail('padding that is longer than its frame')
      return 1
    }
    const dataBytes = this.expectedDataBytes
    const count = Math.min(chunk.length - at, dataBytes > 0 ? dataBytes : this.#leftBytes)
    if (dataBytes > 0) this.#receiver.data(count === chunk.length ? chunk : chunk.subarray(at, at + count))
    else if (this.#frame !== null)
      asBuffer(chunk).copy(this.#frame, this.#frame.length - this.#leftBytes, at, at + count)
    return count
  }

  #end(header: FrameHeader): void {
    this.#header = null
    this.#headerFilled = 0
    if (this.#frame === null) this.#receiver.dataEnded(header)
    else this.#receiver.frame(header, this.#frame)
  }

  #fail(problem: string): void {
    this.#hasFailed = true
    this.#header = null
    this.#receiver.invalid(problem)
  }
}
