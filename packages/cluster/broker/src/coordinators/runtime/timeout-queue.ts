import { type Clock, LIMITS, type Timer, type Timers } from '@millrace/base'

export interface Waiter {
  /** Whether the entry has stopped waiting. */
  readonly isDone: boolean
  timedOut(): void
}

/** A waiter that is done once `key` is removed from `open`. A timeout also removes the key. */
export class KeyedWaiter<Key> implements Waiter {
  private readonly open: Set<Key> | Map<Key, unknown>
  private readonly key: Key
  private readonly onTimeout: () => void

  constructor(open: Set<Key> | Map<Key, unknown>, key: Key, onTimeout: () => void) {
    this.open = open
    this.key = key
    this.onTimeout = onTimeout
  }

  get isDone(): boolean {
    return !this.open.has(this.key)
  }

  timedOut(): void {
    this.open.delete(this.key)
    this.onTimeout()
  }
}

interface Entry {
  readonly waiting: Waiter
  readonly untilUs: number
}

/** A queue in which all waiters have the same timeout. They expire in order, so one list and one timer are enough. */
export class TimeoutQueue {
  private readonly clock: Clock
  private readonly timers: Timers
  private readonly timeoutUs: number
  private entries: Entry[] = []
  /** Entries before this index are finished. */
  private head = 0
  private timer: Timer | null = null

  constructor(world: { readonly clock: Clock; readonly timers: Timers }, timeoutMs: number) {
    this.clock = world.clock
    this.timers = world.timers
    this.timeoutUs = timeoutMs * 1000
  }

  add(waiting: Waiter): void {
    this.entries.push({ waiting, untilUs: this.clock.monotonicUs() + this.timeoutUs })
    this.startTimer()
  }

  /** Frees finished entries. The timer keeps running, to avoid starting and cancelling a timer for every request. */
  removeDone(): void {
    while (this.entries[this.head]?.waiting.isDone === true) this.head++
    if (this.head < this.entries.length && this.head < LIMITS.queueCompactionEntries) return
    this.entries = this.entries.slice(this.head)
    this.head = 0
  }

  clear(): void {
    this.entries = []
    this.head = 0
    this.timer?.cancel()
    this.timer = null
  }

  private startTimer(): void {
    const first = this.entries[this.head]
    if (this.timer !== null || first === undefined) return
    this.timer = this.timers.after(Math.max(0, first.untilUs - this.clock.monotonicUs()), () => this.expire())
  }

  private expire(): void {
    this.timer = null
    const now = this.clock.monotonicUs()
    for (let first = this.entries[this.head]; first !== undefined; first = this.entries[this.head]) {
      if (first.untilUs > now) break
      this.head++
      if (!first.waiting.isDone) first.waiting.timedOut()
    }
    this.removeDone()
    this.startTimer()
  }
}
