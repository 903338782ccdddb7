import { BUDGETS } from '@millrace/base'

/** A connection, as the budget sees it. */
export interface BudgetWaiter {
  /** Whether it is charged with requests that have started. */
  readonly hasPendingRequests: boolean
  /** Whether it has begun a large request, and would continue reading it if the budget had room. */
  readonly wantsToRead: boolean
  /** The bytes charged to it. */
  readonly heldBytes: number
  /** How much of an incomplete request has arrived. */
  readonly arrivedBytes: number
  /** The budget has room again, or the connection may exceed it. */
  budgetAvailable(): void
}

/** For this many checks, one per second, a request may exceed the budget while others wait. Most clients time out after that long. */
const MAX_CHECKS = 30

const NOBODY: ReadonlySet<BudgetWaiter> = new Set()

/** The one connection that may read although the budget is exhausted. */
interface Overdraft {
  readonly waiter: BudgetWaiter
  /** At the last check; -1 before the first one, which may come a moment later. */
  arrivedBytes: number
  checks: number
}

/**
 * Limits the memory that the requests of all connections of a listener take, incomplete ones included. A charge never
 * fails, because the bytes have already arrived; a connection that finds the budget exhausted stops reading and waits
 * for room. One connection at a time may continue, so that a request that is larger than the whole budget is served too,
 * and so are several that fill it together.
 *
 * Requests that wait for others, such as members of their group, records or followers, can do so for minutes, and what
 * they wait for may need the budget. They have memory of their own, and only what exceeds it counts here.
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
  /** Waiters that may read until something arrives, with what had arrived before. */
  private probed = new Map<BudgetWaiter, number>()

  constructor(limit: number) {
    this.limit = limit
    this.waitingLimit = Math.max(limit, BUDGETS.requestBytes)
  }

  get used(): number {
    return this.charged + Math.max(0, this.waiting - this.waitingLimit)
  }

  /** The memory of the requests that wait for others. */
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
   * The connections that hold up the others: the budget was exhausted during the whole time since the previous call, and
   * they could have continued their requests, but nothing has arrived. Call it every second.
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

  /** Negative when requests have stopped waiting. Waiters learn of the room with the next `release`. */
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
   * Whether this connection may continue reading although the budget is exhausted: at once if it is not the others who
   * exhaust it. Call {@link endOverdraft} when its request was served.
   */
  mayOverdraw(waiter: BudgetWaiter): boolean {
    if (this.overdraft === null && this.used - waiter.heldBytes <= this.limit / 2)
      this.overdraft = { waiter, arrivedBytes: -1, checks: 0 }
    return this.overdraft?.waiter === waiter || this.probed.get(waiter) === waiter.arrivedBytes
  }

  /** The request was served or abandoned. The next connection may exceed the budget now. */
  endOverdraft(waiter: BudgetWaiter): void {
    if (this.overdraft?.waiter !== waiter) return
    this.overdraft = null
    if (this.exhausted) this.grantNextOverdraft(false)
  }

  /** A dead connection cannot be detected without reading from it, so each one reads once more. */
  private probe(): void {
    for (const waiter of this.waiters) {
      if (!waiter.wantsToRead) continue
      this.probed.set(waiter, waiter.arrivedBytes)
      waiter.budgetAvailable()
    }
  }

  /** `isCheck`: the whole time until the next check is left. */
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
