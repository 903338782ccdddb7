import { LIMITS } from '@millrace/base'
import { MAX_MUTE_MS } from '../quotas/quota-windows.ts'
import { Deadline } from '../timing-wheel.ts'
import type { PendingRequests, ListenerResources } from './pending-requests.ts'
import type { BudgetWaiter } from './request-budget.ts'

/**
 * Why a connection does not start its next request. Whatever releases a hold makes the connection advance.
 *
 * | hold | while | released by | bound |
 * |---|---|---|---|
 * | `unread` | the send buffer is full | the client reads or disconnects | `connections.max.idle.ms`, the response budget |
 * | `quota` | the client is throttled | a timer, or a disconnect | {@link MAX_MUTE_MS} |
 * | `pending` | too many requests or responses are pending | a written response | the timeout of the oldest request |
 * | `memory` | the request budget is exhausted | room, or this connection's turn to exceed it | the turns of those who came first |
 * | `order` | the last request must not be overtaken | its handler, at the latest its completion | the timeout of that request |
 * | `turn` | other clients are served | a timer | one turn of the event loop |
 */
export type PauseReason = 'unread' | 'quota' | 'pending' | 'memory' | 'order' | 'turn'

/** What backpressure needs of a connection. */
interface PausableConnection extends BudgetWaiter {
  /** A hold may have been released. */
  advanceSoon(): void
}

/** The only place that decides whether a connection may start a request. Its deadline is the end of the throttle time. */
export class Backpressure extends Deadline {
  private readonly resources: ListenerResources
  private readonly pending: PendingRequests
  private readonly connection: PausableConnection
  private mutedUntilUs = 0
  private isYielding = false
  private hasClient = true

  constructor(resources: ListenerResources, pending: PendingRequests, connection: PausableConnection) {
    super()
    this.resources = resources
    this.pending = pending
    this.connection = connection
  }

  /** Why the connection is paused now. The reasons that also stop its reading come first. */
  find(): PauseReason | null {
    return this.limitReason ?? (this.needsBudget() ? 'memory' : this.orderingReason)
  }

  /** Whether the connection is held for what its own client does, which can last minutes. */
  get isAtLimit(): boolean {
    return this.limitReason !== null
  }

  /** Whether nothing but the request budget can pause the connection. */
  get isReadyExceptForBudget(): boolean {
    return this.limitReason === null && this.orderingReason === null
  }

  /** A fetch that waits behind another one has started already. What holds later requests may be waiting for it, and must not hold it. */
  get blocksFetches(): boolean {
    return !this.hasClient || this.pending.isBlocked || this.isWaiting
  }

  /** Starts or extends the throttle time. The client was notified of it, and waits as well (KIP-219). */
  muteFor(ms: number): void {
    const { wheel, world } = this.resources
    const forMs = Math.min(ms, MAX_MUTE_MS)
    const untilUs = world.clock.monotonicUs() + forMs * 1000
    if (!this.hasClient || (this.isWaiting && untilUs <= this.mutedUntilUs)) return
    this.mutedUntilUs = untilUs
    wheel.add(this, forMs)
  }

  expire(): void {
    this.connection.advanceSoon()
  }

  /** Lets other clients be served before the next request. */
  yieldTurn(): void {
    this.isYielding = true
    this.resources.world.timers.after(0, () => {
      this.isYielding = false
      this.connection.advanceSoon()
    })
  }

  /**
   * The requests that a client leaves behind are not throttled: they are few, they count toward its quota, and later they
   * could overwrite what it sends through its next connection.
   */
  clientDisconnected(): void {
    this.hasClient = false
    this.cancel()
  }

  private get limitReason(): PauseReason | null {
    const { pending } = this
    if (pending.isBlocked) return 'unread'
    // The throttle time of a request begins with its response.
    if (this.isWaiting || (this.hasClient && (pending.unfinishedLast?.throttleTimeMs ?? 0) > 0)) return 'quota'
    return pending.isFull ? 'pending' : null
  }

  private get orderingReason(): PauseReason | null {
    if (this.pending.unfinishedLast?.isHolding === true) return 'order'
    return this.isYielding ? 'turn' : null
  }

  private needsBudget(): boolean {
    const { connection } = this
    const { requestBudget } = this.resources
    if (!requestBudget.exhausted || connection.heldBytes <= LIMITS.exemptRequestBytes) return false
    // A pending request frees memory when it completes. Without one, the rest of the frame may have to arrive first.
    return connection.hasPendingRequests || !requestBudget.mayOverdraw(connection)
  }
}
