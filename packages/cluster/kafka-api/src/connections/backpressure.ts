import { LIMITS } from '@millrace/base'
import { MAX_MUTE_MS } from '../quotas/quota-windows.ts'
import { Deadline } from '../timing-wheel.ts'
import type { PendingRequests, ListenerResources } from './pending-requests.ts'
import type { BudgetWaiter } from './request-budget.ts'

/**
 * Why a connection does not start its next request. Any event that ends a pause also wakes the connection.
 *
 * | reason | applies while | ended by | duration limited by |
 * |---|---|---|---|
 * | `unread` | the send buffer is full | a client read or disconnect | `connections.max.idle.ms`, the response budget |
 * | `quota` | the client is throttled or delayed | a timer, or a disconnect | {@link MAX_MUTE_MS} |
 * | `pending` | too many requests or responses are pending | a written response | the oldest request's timeout |
 * | `memory` | the request budget is exhausted | freed memory, or permission to exceed it | the queue ahead |
 * | `order` | the last request must not be overtaken | its handler, or its completion | that request's timeout |
 * | `turn` | other clients are served | `RequestScheduler` | the queue ahead |
 */
export type PauseReason = 'unread' | 'quota' | 'pending' | 'memory' | 'order' | 'turn'

/** What backpressure needs of a connection. */
interface PausableConnection extends BudgetWaiter {
  /** Makes the connection check again whether it can proceed, because a reason to pause may have ended. */
  advanceSoon(): void
  continueLater(run: () => void): void
}

/** A period in which a connection starts no request. Its end wakes the connection. */
class Mute extends Deadline {
  private readonly connection: PausableConnection
  private untilUs = 0

  constructor(connection: PausableConnection) {
    super()
    this.connection = connection
  }

  /** Makes the period last for at least `ms` from now. */
  extend({ wheel, world }: ListenerResources, ms: number): void {
    const untilUs = world.clock.monotonicUs() + ms * 1000
    if (this.isWaiting && untilUs <= this.untilUs) return
    this.untilUs = untilUs
    wheel.add(this, ms)
  }

  expire(): void {
    this.connection.advanceSoon()
  }
}

/** Decides whether a connection may start its next request. No other code makes that decision. */
export class Backpressure {
  private readonly resources: ListenerResources
  private readonly pending: PendingRequests
  private readonly connection: PausableConnection
  private readonly throttle: Mute
  private readonly delay: Mute
  private isYielding = false
  private hasClient = true

  constructor(resources: ListenerResources, pending: PendingRequests, connection: PausableConnection) {
    this.resources = resources
    this.pending = pending
    this.connection = connection
    this.throttle = new Mute(connection)
    this.delay = new Mute(connection)
  }

  /** Returns why the connection is paused, or null. Reasons that also stop socket reads take precedence. */
  find(): PauseReason | null {
    return this.limitReason ?? (this.needsBudget() ? 'memory' : this.orderingReason)
  }

  /** Whether the connection is paused because of its own client's behavior, which can last for minutes. */
  get isAtLimit(): boolean {
    return this.limitReason !== null
  }

  /** Whether nothing but the request budget can pause the connection. */
  get isReadyExceptForBudget(): boolean {
    return this.limitReason === null && this.orderingReason === null
  }

  /**
   * Whether a queued fetch must keep waiting. Only an unread response, a throttle or a disconnect blocks the fetch. The
   * other pause reasons may last until this very fetch finishes, so waiting for them could deadlock.
   */
  get blocksFetches(): boolean {
    return !this.hasClient || this.pending.isBlocked || this.isMuted
  }

  /** Whether the responses to delayed requests must wait. A throttle holds none, because it can outlast a timeout. */
  get holdsDelayed(): boolean {
    return this.delay.isWaiting
  }

  /**
   * Mutes the connection for the throttle time, or extends the current mute. The client learns the throttle time from
   * the response, and waits too (KIP-219).
   */
  muteFor(ms: number): void {
    if (this.hasClient) this.throttle.extend(this.resources, Math.min(ms, MAX_MUTE_MS))
  }

  /** Mutes the connection, and holds the responses to its delayed requests. */
  delayFor(ms: number): void {
    if (this.hasClient) this.delay.extend(this.resources, ms)
  }

  /** Lets other clients be served before the next request, and then calls `resume`. */
  yieldTurn(resume: () => void): void {
    this.isYielding = true
    this.connection.continueLater(() => {
      this.isYielding = false
      resume()
    })
  }

  /**
   * Stops throttling when the client disconnects. If the requests left on this connection were delayed, they could
   * overwrite newer data that the client sends after reconnecting. There are only a few such requests, and they still
   * count toward the quota.
   */
  clientDisconnected(): void {
    this.hasClient = false
    this.throttle.cancel()
    this.delay.cancel()
  }

  private get isMuted(): boolean {
    return this.throttle.isWaiting || this.delay.isWaiting
  }

  private get limitReason(): PauseReason | null {
    const { pending } = this
    if (pending.isBlocked) return 'unread'
    // Also pause if the last request has exceeded a quota but is still unfinished. The connection is not muted yet in
    // that case, because the throttle time starts only when the response is sent.
    if (this.isMuted || (this.hasClient && (pending.unfinishedLast?.throttleTimeMs ?? 0) > 0)) return 'quota'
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
    // If the connection has pending requests, wait for them to free memory. If it has none, ask for permission to
    // exceed the budget, so that the connection can finish reading its frame.
    return connection.hasPendingRequests || !requestBudget.mayOverdraw(connection)
  }
}
