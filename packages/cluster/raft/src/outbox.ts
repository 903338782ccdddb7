import type { VoterId } from '@millrace/base'
import type { RaftLog } from './log.ts'
import type { RaftMessage, RaftOutput, RaftSend } from './types.ts'

interface Queued {
  readonly to: VoterId
  readonly message: RaftMessage
  /** The log index that must be on disk before the message is sent, or 0 if only the hard state must be. */
  readonly durable: number
}

/**
 * Collects outgoing messages and read requests until the next `ready`. A message may be sent only once the node's term
 * and vote are on disk. A message that acknowledges entries or reports the log's length must also wait until those
 * entries are on disk.
 */
export class Outbox {
  #queued: Queued[] = []
  #reads: { request: number; from: number; to: number }[] = []
  #lastRequest = 0

  send(to: VoterId, message: RaftMessage, durable = 0): void {
    this.#queued.push({ to, message, durable })
  }

  read(from: number, to: number): number {
    this.#lastRequest++
    this.#reads.push({ request: this.#lastRequest, from, to })
    return this.#lastRequest
  }

  takeReads(): RaftOutput['read'] {
    const reads = this.#reads
    this.#reads = []
    return reads
  }

  /** Returns and clears the queued messages. `hardStateToken` is 0 if the hard state is already on disk. */
  takeSends(log: RaftLog, term: number, hardStateToken: number): readonly RaftSend[] {
    const queued = this.#queued
    if (queued.length === 0) return []
    this.#queued = []
    const sends: RaftSend[] = []
    for (const { to, message, durable } of queued) {
      if (durable > 0 && message.term < term) continue // A newer term may have replaced the entries that this message is about.
      const token = log.writeToken(durable)
      if (token !== null) sends.push({ to, message, after: Math.max(token, hardStateToken) })
    }
    return sends
  }
}
