import { BUDGETS } from '@millrace/base'

/** A connection, as the budget sees it. */
export interface BudgetWaiter {
  /** Whether the connection is charged for requests that have already started. */
  readonly hasPendingRequests: boolean
  /** Whether the connection is partway through a large request, and would keep reading if the budget had room. */
  readonly wantsToRead: boolean
  /** The bytes charged to the connection. */
  readonly heldBytes: number
  /** How much of an incomplete request has arrived. */
  readonly arrivedBytes: number
  /** Called when the budget has room again, or when the connection is allowed to exceed it. */
  budgetAvailable(): void
}

/**
 * How long a request may exceed the budget while others wait, in once-per-second checks. Most clients time out by then.
 */
const MAX_CHECKS = 30

const NOBODY: ReadonlySet<BudgetWaiter> = new Set()

/** The one connection that may read although the budget is exhausted. */
interface Overdraft {
  readonly waiter: BudgetWaiter
  /**
   * The bytes received as of the last check. It is -1 before the first check, which may come too soon to expect
   * progress.
   */
  arrivedBytes: number
  checks: number
}

/**
 * Limits the memory used by all requests of a listener, including partly received ones. A charge never fails, because
 * the bytes have already arrived. Instead, a connection stops reading while the budget is exhausted. One connection at
 * a time may exceed the budget, which guarantees progress when one huge request or several partial requests fill it.
 *
 * Requests can wait minutes for group members, records or followers, which may in turn need the budget. Waiting
 * requests therefore have a separate allowance, and only the excess counts against the budget.
 */
export class RequestBudget {
  readonly limit: number
  readonly waitingLimit: number
  private charged = 0
  private waiting = 0
  /** Whether the budget has been exhausted since the last call of `silent`. */
  private stayedExhausted = false
  private readonly waiters = new Set<BudgetWaiter>()
  private overdraft: Overdraft | null = null
  /**
   * The waiting connections that may read once to prove that they are alive, each with the number of bytes it had
   * received before.
   */
  private probed = new Map<BudgetWaiter, number>()

  constructor(limit: number) {
    this.limit = limit
    this.waitingLimit = Math.max(limit, BUDGETS.requestBytes)
  }

  get used(): number {
    return this.charged + Math.max(0, this.waiting - this.waitingLimit)
  }

  /** The memory held by requests that are waiting, for example for followers or group members. */
  get waitingBytes(): number {
    return this.waiting
  }

  get hasTooManyWaiting(): boolean {
    return this.waiting > this.waitingLimit
  }

  get exhausted(): boolean {
    return this.used > this.limit
  }

  /**
   * Returns the connections that block others: they were allowed to read but received nothing, while the budget stayed
   * exhausted since the previous call. Call this every second.
   */
  silent(): ReadonlySet<BudgetWaiter> {
    const wasExhausted = this.stayedExhausted && this.exhausted
    this.stayedExhausted = this.exhausted
    const { overdraft, probed } = this
    if (overdraft !== null && this.mayContinue(overdraft)) return NOBODY
    this.overdraft = null
    this.probed = new Map()
    if (!wasExhausted) return NOBODY
    if (overdraft !== null) probed.set(overdraft.waiter, overdraft.waiter.arrivedBytes)
    const silent = Array.from(probed).filter(([one, arrived]) => one.wantsToRead && one.arrivedBytes === arrived)
    this.probe()
    this.grantNextOverdraft(true)
    return new Set(silent.map(([waiter]) => waiter))
  }

  charge(bytes: number): void {
    this.charged += bytes
  }

  /**
   * Adjusts the memory of waiting requests. `bytes` is negative when requests stop waiting, and paused connections are
   * then woken by the next `release`.
   */
  chargeWaiting(bytes: number): void {
    this.waiting += bytes
  }

  release(bytes: number): void {
    this.charged -= bytes
    if (this.exhausted) return
    this.stayedExhausted = false
    if (this.waiters.size > 0) this.notifyWaiters()
  }

  wait(waiter: BudgetWaiter): void {
    this.waiters.add(waiter)
  }

  stopWaiting(waiter: BudgetWaiter): void {
    this.waiters.delete(waiter)
    this.probed.delete(waiter)
    this.endOverdraft(waiter)
  }

  /**
   * Whether this connection may keep reading although the budget is exhausted. If no connection holds the overdraft, it
   * is granted at once, provided that the others use at most half the budget. Call {@link endOverdraft} once the
   * request is served.
   */
  mayOverdraw(waiter: BudgetWaiter): boolean {
    if (this.overdraft === null && this.used - waiter.heldBytes <= this.limit / 2)
      this.overdraft = { waiter, arrivedBytes: -1, checks: 0 }
    return this.overdraft?.waiter === waiter || this.probed.get(waiter) === waiter.arrivedBytes
  }

  /** Ends an overdraft after its request was served or abandoned, so that the next connection may exceed the budget. */
  endOverdraft(waiter: BudgetWaiter): void {
    if (this.overdraft?.waiter !== waiter) return
    this.overdraft = null
    if (this.exhausted) this.grantNextOverdraft(false)
  }

  /** Lets each waiting connection read once more, because only reading can reveal a dead connection. */
  private probe(): void {
    for (const waiter of this.waiters) {
      if (!waiter.wantsToRead) continue
      this.probed.set(waiter, waiter.arrivedBytes)
      waiter.budgetAvailable()
    }
  }

  /**
   * Lets the next waiter exceed the budget. `isCheck` is true during the periodic check, when the waiter has a full
   * interval in which to make progress.
   */
  private grantNextOverdraft(isCheck: boolean): void {
    for (const waiter of this.waiters) {
      if (!waiter.wantsToRead) continue
      this.waiters.delete(waiter)
      this.overdraft = { waiter, arrivedBytes: isCheck ? waiter.arrivedBytes : -1, checks: 0 }
      return waiter.budgetAvailable()
    }
  }

  private mayContinue(overdraft: Overdraft): boolean {
    const { waiter, arrivedBytes } = overdraft
    overdraft.arrivedBytes = waiter.arrivedBytes
    return ++overdraft.checks <= MAX_CHECKS && (waiter.hasPendingRequests || overdraft.arrivedBytes !== arrivedBytes)
  }

  /** Notifies waiters in the order in which they began to wait, until the budget is exhausted again. */
  private notifyWaiters(): void {
    for (const waiter of this.waiters) {
      if (this.exhausted) return
      this.waiters.delete(waiter)
      waiter.budgetAvailable()
    }
  }
}
