import { BUDGETS, getOrInsert } from '@millrace/base'
import type { BatchWriter } from '@millrace/kafka-api'
import type { SchemaValidation } from '@millrace/settings'

const MAX_BYTES = 32 * 2 ** 20
/** The memory that a waiting batch takes besides its records. */
const OVERHEAD_BYTES = 1024

interface Waiter {
  readonly writer: BatchWriter
  readonly recordBytes: number
  readonly granted: (release: () => void) => void
}

/**
 * Limits the bytes of the batches that wait for the validation process. A principal at one address may use half of the
 * limit, and each of its client IDs a quarter. Batches in report mode get half as much, because their producers do not
 * wait and so would fill any queue. A holder that has nothing waiting is admitted even with a larger batch.
 */
export class CheckBudget {
  private readonly held = new Map<string, number>()
  /** The batches of each client that wait for room, oldest first. */
  private readonly waiting = new Map<string, Set<Waiter>>()

  /** Returns the function that releases the bytes, or null if there is no room. */
  claim(writer: BatchWriter, recordBytes: number, mode: SchemaValidation['mode']): (() => void) | null {
    const bytes = recordBytes + OVERHEAD_BYTES
    // Waiting requests also count against the request memory of their listener, most of which must stay free.
    const limit = Math.min(MAX_BYTES, BUDGETS.requestBytes / 4) / (mode === 'report' ? 2 : 1)
    const source = JSON.stringify([writer.principal, writer.address])
    const holders = ['', source, source + writer.clientId]
    const fits = holders.every((holder, depth) => (this.held.get(holder) ?? -Infinity) + bytes <= limit / 2 ** depth)
    if (!fits) return null
    this.change(holders, bytes)
    return () => {
      this.change(holders, -bytes)
      this.grant()
    }
  }

  /** Queues a batch in refuse mode whose claim has failed. Returns the function that takes it out of the queue. */
  wait(waiter: Waiter): () => void {
    const queue = getOrInsert(this.waiting, JSON.stringify(waiter.writer), () => new Set())
    queue.add(waiter)
    return () => void queue.delete(waiter)
  }

  private grant(): void {
    for (const [client, queue] of this.waiting) {
      for (const waiter of queue) {
        const release = this.claim(waiter.writer, waiter.recordBytes, 'refuse')
        if (release === null) break
        queue.delete(waiter)
        waiter.granted(release)
      }
      if (queue.size === 0) this.waiting.delete(client)
    }
  }

  private change(holders: readonly string[], bytes: number): void {
    for (const holder of holders) {
      const held = (this.held.get(holder) ?? 0) + bytes
      if (held === 0) this.held.delete(holder)
      else this.held.set(holder, held)
    }
  }
}
