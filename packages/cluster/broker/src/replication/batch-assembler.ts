import { concatBytes } from '@millrace/base'
import type { AppendMessage, TypeOf } from '@millrace/rpc'

type Append = TypeOf<typeof AppendMessage>

/** The size limit for a reassembled batch. No client can produce a batch this large. */
const MAX_BYTES = 512 << 20

interface PartialBatch {
  readonly first: Append
  readonly pieces: Uint8Array[]
  bytes: number
}

/**
 * Joins batches that arrive in pieces because they are too large for a frame. Each session has at most one incomplete
 * batch.
 */
export class BatchAssembler {
  private readonly partial = new Map<number, PartialBatch>()

  /** Returns the message with the complete batch, null if pieces are missing, or an error message. */
  take(message: Append): Append | string | null {
    const partial = this.partial.get(message.session)
    if (partial === undefined && !message.more) return message
    const now = partial ?? { first: message, pieces: [], bytes: 0 }
    if (now.first.baseOffset !== message.baseOffset)
      return `a piece of the batch at offset ${message.baseOffset} follows an incomplete batch at ${now.first.baseOffset}`
    for (const piece of message.batches) {
      now.pieces.push(piece)
      now.bytes += piece.length
    }
    if (now.bytes > MAX_BYTES) return `a batch is larger than ${MAX_BYTES} bytes`
    if (message.more) {
      this.partial.set(message.session, now)
      return null
    }
    this.partial.delete(message.session)
    return { ...message, batches: [concatBytes(now.pieces)] }
  }

  forget(session: number): void {
    this.partial.delete(session)
  }

  clear(): void {
    this.partial.clear()
  }
}
