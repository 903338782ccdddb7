import { gathered } from '@millrace/base'
import type { AppendMessage, TypeOf } from '@millrace/rpc'

type Append = TypeOf<typeof AppendMessage>

/** Larger than any batch that a client can produce. */
const MAX_BYTES = 512 << 20

interface Begun {
  readonly first: Append
  readonly pieces: Uint8Array[]
  bytes: number
}

/** Joins batches that arrive in pieces because they are too large for a frame. Each session has at most one incomplete batch. */
export class LargeBatches {
  private readonly begun = new Map<number, Begun>()

  /** Returns the message with the complete batch, null if pieces are missing, or an error message. */
  take(message: Append): Append | string | null {
    const begun = this.begun.get(message.session)
    if (begun === undefined && !message.more) return message
    const now = begun ?? { first: message, pieces: [], bytes: 0 }
    if (now.first.baseOffset !== message.baseOffset)
      return `a piece of the batch at offset ${message.baseOffset} follows an incomplete batch at ${now.first.baseOffset}`
    for (const piece of message.batches) {
      now.pieces.push(piece)
      now.bytes += piece.length
    }
    if (now.bytes > MAX_BYTES) return `a batch is larger than ${MAX_BYTES} bytes`
    if (message.more) {
      this.begun.set(message.session, now)
      return null
    }
    this.begun.delete(message.session)
    return { ...message, batches: [gathered(now.pieces)] }
  }

  forget(session: number): void {
    this.begun.delete(session)
  }

  clear(): void {
    this.begun.clear()
  }
}
