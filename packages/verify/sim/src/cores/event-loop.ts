import type { Random } from '@millrace/base'
import { EventQueue, type Queued } from '@millrace/sim-world'

interface ScheduledEvent extends Queued {
  readonly run: () => void
}

/** The event queue for the state machines. Events at the same microsecond run in random order. */
export class EventLoop {
  nowUs = 0
  events = 0
  private readonly queue = new EventQueue<ScheduledEvent>()
  private readonly random: Random
  private order = 0

  constructor(random: Random) {
    this.random = random
  }

  after(delayUs: number, run: () => void): void {
    this.at(this.nowUs + delayUs, run)
  }

  at(atUs: number, run: () => void): void {
    this.queue.push({ atUs, tie: this.random.uint32(), order: this.order++, run })
  }

  /** Runs the next event. Returns false if there is none. */
  step(): boolean {
    const next = this.queue.pop()
    if (next === undefined) return false
    this.events++
    this.nowUs = Math.max(this.nowUs, next.atUs)
    next.run()
    return true
  }
}
