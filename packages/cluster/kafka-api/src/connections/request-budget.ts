import { BUDGETS } from '@millrace/base'

/** A connection, as the budget sees it. */
export interface BudgetWaiter {
  /** Whether the connection has requests in progress that count against the budget. */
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
 * How long one connection may exceed the budget while other connections wait. The unit is checks, which run once per
 * second. Most clients have timed out after this long.
 */
const MAX_CHECKS = 30

const NOBODY: ReadonlySet<BudgetWaiter> = new Set()

/** The one connection that may read although the budget is exhausted. */
interface Overdraft {
  readonly waiter: BudgetWaiter
  /**
   * The bytes that the connection had received at the last check, used to detect a stalled client. It starts at -1 so
   * that the first check always passes, because that check may come too soon to expect progress.
   */
  arrivedBytes: number
  checks: number
}

/**
 * Limits the memory used by all requests of a listener, including partly received ones. Charging the budget never
 * fails, because the bytes have already arrived. Instead, connections stop reading while the budget is exhausted. One
 * connection at a time may keep reading (the overdraft). Otherwise one huge request or several partial requests could
 * fill the budget and never complete.
 *
 * A request can wait minutes for group members, records or followers, and the requests that would end this wait need
 * memory too. Waiting requests therefore have a separate allowance, `waitingLimit`. Only their bytes above that
 * allowance count against the budget.
 */
export class RequestBudget {
  readonly limit: number
  readonly waitingLimit: number
  private charged = 0
  private waiting = 0
  /** Whether the budget has been continuously exhausted since the last call of `silent`. */
  private stayedExhausted = false
  private readonly waiters = new Set<BudgetWaiter>()
  private overdraft: Overdraft | null = null
  /**
   * The paused connections that may read once more, to show that their clients are still sending. Each maps to the
   * number of bytes that it had received before this probe.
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
   * Returns the stalled connections that hold memory which other connections need. A connection is stalled if it was
   * allowed to read but received nothing. Connections are reported only if the budget has stayed exhausted since the
   * previous call. Call this every second.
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
   * Adds `bytes` to the memory held by waiting requests. The value is negative when requests stop waiting. This method
   * does not wake paused connections; the next `release` does.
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
   * Whether this connection may keep reading although the budget is exhausted. Only one connection at a time holds this
   * right, the overdraft. If the overdraft is free and all other connections together use at most half the budget, this
   * connection gets it at once. Call {@link endOverdraft} once the request is served.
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
   * Lets the next waiting connection exceed the budget. If the periodic check is the caller (`isCheck`), the connection
   * must make progress by the next check. Otherwise it is excused from the next check, which may be only a moment away.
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
