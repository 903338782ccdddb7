import { decodeRequest } from '@millrace/protocol'
import { readInt16, readInt32 } from '@millrace/records'

const LENGTH_BYTES = 4
/** The size of a request's length prefix and API key. */
const START_BYTES = 6

/** A part of a connection's bytes. It is valid only as long as the chunk that it came from. */
export interface Piece {
  readonly bytes: Uint8Array
  /** Whether the piece is one complete request of an API that `isWanted` accepts, including the length prefix. */
  readonly isRequest: boolean
}

/**
 * Extracts the requests of selected APIs from a connection's byte stream. All other bytes are passed through without
 * buffering.
 */
export class RequestSplitter {
  private readonly isWanted: (apiKey: number) => boolean
  /** How many more bytes of the current request pass through unbuffered. */
  private passing = 0
  /** The chunks of an incomplete request, buffered until `needed` bytes have arrived. */
  private begun: Uint8Array[] = []
  private begunBytes = 0
  private needed = 0

  constructor(isWanted: (apiKey: number) => boolean) {
    this.isWanted = isWanted
  }

  push(chunk: Uint8Array): readonly Piece[] {
    if (this.begunBytes + chunk.length < this.needed) {
      this.keep(chunk)
      return []
    }
    const bytes = this.begun.length === 0 ? chunk : Buffer.concat([...this.begun.splice(0), chunk])
    this.begunBytes = 0
    this.needed = 0
    const pieces: Piece[] = []
    let [from, at] = [0, this.passing]
    while (at + START_BYTES <= bytes.length) {
      const size = LENGTH_BYTES + readInt32(bytes, at)
      // Stop parsing at an invalid length. The node will reject the request and close the connection.
      if (size < START_BYTES) at = Number.POSITIVE_INFINITY
      else if (!this.isWanted(readInt16(bytes, at + LENGTH_BYTES))) at += size
      else if (at + size > bytes.length) {
        this.needed = size
        break
      } else {
        pieces.push({ bytes: bytes.subarray(from, at), isRequest: false })
        pieces.push({ bytes: bytes.subarray(at, at + size), isRequest: true })
        from = at += size
      }
    }
    pieces.push({ bytes: bytes.subarray(from, at), isRequest: false })
    this.passing = Math.max(0, at - bytes.length)
    if (at < bytes.length) this.keep(bytes.subarray(at))
    return pieces.filter((piece) => piece.bytes.length > 0)
  }

  private keep(bytes: Uint8Array): void {
    this.begun.push(new Uint8Array(bytes))
    this.begunBytes += bytes.length
  }
}

/** Decodes a length-prefixed frame. Returns null for an invalid request, which the node then rejects. */
export function decodeFrame(frame: Uint8Array): ReturnType<typeof decodeRequest> | null {
  try {
    return decodeRequest(frame.subarray(LENGTH_BYTES))
  } catch {
    return null
  }
}
