import type { Clock, Timer, Timers } from '@millrace/base'

/** The resolution of deadlines. */
const TICK_US = 10_000
/**
 * The number of slots in the wheel. One revolution takes 10.24 s. A deadline further away than that stays in its slot
 * for several revolutions.
 */
const SLOTS = 1024
/**
 * The number of empty slots that the timer may skip at once. Most slots are empty, because most deadlines are cancelled
 * early.
 */
const MAX_SKIPPED_TICKS = 10

/**
 * The base class for objects with a timeout. The object itself is the entry in the timing wheel, so waiting allocates
 * nothing.
 */
export abstract class Deadline {
  /** @internal */ dueTick = 0
  /** @internal */ previous: Deadline | null = null
  /** @internal */ next: Deadline | null = null
  /** @internal */ wheel: TimingWheel | null = null

  /** Called when the timeout has passed, after the deadline has been removed from the wheel. */
  abstract expire(): void

  get isWaiting(): boolean {
    return this.wheel !== null
  }

  cancel(): void {
    this.wheel?.remove(this)
  }
}

/**
 * Tracks the timeouts of all requests of a listener with a single timer. Adding or cancelling a deadline takes constant
 * time, and the timer runs only while there are deadlines.
 */
export class TimingWheel {
  private readonly clock: Clock
  private readonly timers: Timers
  /** Each slot is a linked list. */
  private readonly slots: (Deadline | null)[]
  private readonly startUs: number
  /** The last tick whose slot was processed. */
  private tick = 0
  private count = 0
  private timer: Timer | null = null
  /** The tick at which the timer fires. No deadline is due before it. */
  private timerTick = 0
  private readonly onTimer = (): void => this.advance()

  constructor(clock: Clock, timers: Timers) {
    this.clock = clock
    this.timers = timers
    this.startUs = clock.monotonicUs()
    this.slots = Array.from({ length: SLOTS }, () => null)
  }

  get size(): number {
    return this.count
  }

  /** Expires `deadline` after `delayMs`, rounded up to the next tick. */
  add(deadline: Deadline, delayMs: number): void {
    deadline.cancel()
    // No deadline can be due in the ticks that passed while the wheel was empty.
    if (this.count === 0) this.tick = this.currentTick()
    const dueUs = this.clock.monotonicUs() - this.startUs + delayMs * 1000
    deadline.dueTick = Math.max(this.tick + 1, Math.ceil(dueUs / TICK_US))
    const slot = deadline.dueTick % SLOTS
    const head = this.slots[slot] ?? null
    deadline.next = head
    deadline.previous = null
    if (head !== null) head.previous = deadline
    this.slots[slot] = deadline
    deadline.wheel = this
    this.count++
    if (this.timer === null || deadline.dueTick < this.timerTick) this.startTimer()
  }

  remove(deadline: Deadline): void {
    if (deadline.wheel !== this) return
    if (deadline.previous === null) this.slots[deadline.dueTick % SLOTS] = deadline.next
    else deadline.previous.next = deadline.next
    if (deadline.next !== null) deadline.next.previous = deadline.previous
    deadline.previous = null
    deadline.next = null
    deadline.wheel = null
    this.count--
  }

  /** Removes all deadlines without expiring them. */
  stop(): void {
    this.timer?.cancel()
    this.timer = null
    for (let slot = 0; slot < SLOTS; slot++) {
      for (let one = this.slots[slot] ?? null; one !== null; one = this.slots[slot] ?? null) this.remove(one)
    }
  }

  private startTimer(): void {
    if (this.count === 0) return
    let tick = this.tick + 1
    while (tick < this.tick + MAX_SKIPPED_TICKS && this.slots[tick % SLOTS] === null) tick++
    this.timer?.cancel()
    this.timerTick = tick
    const nextUs = this.startUs + tick * TICK_US
    this.timer = this.timers.after(Math.max(0, nextUs - this.clock.monotonicUs()), this.onTimer)
  }

  private advance(): void {
    this.timer = null
    const now = this.currentTick()
    // After a pause of more than one revolution, each slot is processed once.
    const from = Math.max(this.tick + 1, now - SLOTS + 1)
    this.tick = now
    const due: Deadline[] = []
    for (let tick = from; tick <= now; tick++) this.takeDue(tick % SLOTS, now, due)
    // Skip a deadline that an earlier `expire` callback has rescheduled.
    for (const deadline of due) if (!deadline.isWaiting) deadline.expire()
    this.startTimer()
  }

  private takeDue(slot: number, now: number, due: Deadline[]): void {
    for (let one = this.slots[slot] ?? null; one !== null;) {
      const next: Deadline | null = one.next
      if (one.dueTick <= now) {
        this.remove(one)
        due.push(one)
      }
      one = next
    }
  }

  private currentTick(): number {
    return Math.floor((this.clock.monotonicUs() - this.startUs) / TICK_US)
  }
}
