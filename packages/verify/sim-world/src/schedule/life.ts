import type { Life } from '../interfaces.ts'
import { hashOf } from './digest.ts'
import type { SimEvent } from './event-queue.ts'

/** What a life needs from its schedule. */
export interface LifeKeeper {
  /** An event was cancelled before it ran. */
  cancelled(): void
}

/** The state of a life. */
export class SimLife implements Life {
  readonly name: string
  /** The hash of the name, for the digest. */
  readonly mark: number
  over = false
  paused = false
  /** Events that became due while the life was paused, in order. */
  waiting: SimEvent[] = []
  /** Callbacks for the end of the turn. */
  ends: (() => void)[] = []
  /** Whether the end of the turn is already planned, after this event or as an event of its own. */
  endsTurn = false
  private readonly keeper: LifeKeeper
  private last: (() => void)[] = []

  constructor(name: string, keeper: LifeKeeper) {
    this.name = name
    this.mark = hashOf(name)
    this.keeper = keeper
  }

  atEnd(run: () => void): void {
    if (this.over) run()
    else this.last.push(run)
  }

  cancelled(): void {
    this.keeper.cancelled()
  }

  /** Called by the schedule. No event of this life runs afterwards. */
  end(): void {
    if (this.over) return
    this.over = true
    this.paused = false
    this.waiting = []
    this.ends = []
    const last = this.last
    this.last = []
    for (const run of last) run()
  }
}

/** Thrown when a node stops itself, to leave its code at once. `process.exit` does that in production. */
export class LifeEnded extends Error {
  constructor(life: Life, cause: unknown) {
    super(`${life.name} stopped itself`, { cause })
    this.name = 'LifeEnded'
  }
}

/** An uncaught exception in simulated code. A real process would have died. */
export class UncaughtError extends Error {
  readonly life: Life

  constructor(life: Life, cause: unknown) {
    super(`${life.name} threw ${cause instanceof Error ? (cause.stack ?? cause.message) : String(cause)}`, { cause })
    this.name = 'UncaughtError'
    this.life = life
  }
}
