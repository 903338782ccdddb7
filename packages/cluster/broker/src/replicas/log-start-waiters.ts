import { ErrorCode, type Timer } from '@millrace/base'
import type { ReplicaState } from './replica-state.ts'

interface Waiter {
  readonly offset: number
  readonly done: (error: ErrorCode, lowWatermark: number) => void
}

/**
 * The DeleteRecords requests that are waiting for the new log start to reach all in-sync replicas and the metadata log.
 */
export class LogStartWaiters {
  private readonly waiters = new Set<Waiter>()

  get empty(): boolean {
    return this.waiters.size === 0
  }

  /**
   * Adds a waiter. If the request times out, the caller must remove the waiter by cancelling the returned handle.
   * Otherwise the waiters of a retrying client would pile up and exhaust memory.
   */
  add(offset: number, done: (error: ErrorCode, lowWatermark: number) => void): Timer {
    const waiter = { offset, done }
    this.waiters.add(waiter)
    return { cancel: () => void this.waiters.delete(waiter) }
  }

  /** Completes the requests up to the low watermark. */
  completeUpTo(lowWatermark: number): void {
    if (this.empty) return
    const ready = Array.from(this.waiters).filter(({ offset }) => offset <= lowWatermark)
    for (const waiter of ready) this.waiters.delete(waiter)
    for (const { done } of ready) done(ErrorCode.NONE, lowWatermark)
  }

  failAll(error: ErrorCode): void {
    const waiters = Array.from(this.waiters)
    this.waiters.clear()
    for (const { done } of waiters) done(error, -1)
  }
}

/**
 * The smallest durable log start in the ISR of this leader. A follower that has not acknowledged its log start counts
 * as 0.
 */
export function computeLowWatermark({ machine, log }: ReplicaState, brokerId: number): number {
  let low = Math.min(log.logStart, log.formerStart ?? Infinity)
  for (const member of machine.isr) {
    if (member === brokerId) continue
    const follower = machine.followers.find((each) => each.brokerId === member)
    low = Math.min(low, follower === undefined || follower.durableEnd === -1 ? 0 : follower.logStart)
  }
  return low
}
