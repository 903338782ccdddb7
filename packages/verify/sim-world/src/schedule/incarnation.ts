import type { Timer } from '@millrace/base'
import type { Incarnation } from '../interfaces.ts'
import { fnv1a } from './digest.ts'

/** An entry of the queue. Entries are sorted by time, then by `tie`, then by `order`. */
export interface Queued {
  readonly atUs: number
  readonly tie: number
  readonly order: number
}

/** What an incarnation needs from its schedule. */
export interface IncarnationOwner {
  /** Called when an event is cancelled before it runs. */
  cancelled(): void
}

export class SimIncarnation implements Incarnation {
  readonly name: string
  /** The hash of the name, for the digest. */
  readonly nameHash: number
  over = false
  paused = false
  /** Events that became due while the incarnation was paused, in order. */
  waiting: SimEvent[] = []
  /** Callbacks for the end of the turn. */
  ends: (() => void)[] = []
  /**
   * Whether the callbacks in `ends` are already scheduled. They run either right after the current event, or in an
   * event of their own.
   */
  endsTurn = false
  private readonly owner: IncarnationOwner
  private last: (() => void)[] = []

  constructor(name: string, owner: IncarnationOwner) {
    this.name = name
    this.nameHash = fnv1a(name)
    this.owner = owner
  }

  atEnd(run: () => void): void {
    if (this.over) run()
    else this.last.push(run)
  }

  cancelled(): void {
    this.owner.cancelled()
  }

  /** Called by the schedule. No event of this incarnation runs afterwards. */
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

/** Thrown to unwind the stack when a node stops itself, in place of production's `process.exit`. */
export class IncarnationEnded extends Error {
  constructor(incarnation: Incarnation, cause: unknown) {
    super(`${incarnation.name} stopped itself`, { cause })
    this.name = 'IncarnationEnded'
  }
}

/** An uncaught exception in simulated code. A real process would have died. */
export class UncaughtError extends Error {
  readonly incarnation: Incarnation

  constructor(incarnation: Incarnation, cause: unknown) {
    super(`${incarnation.name} threw ${cause instanceof Error ? (cause.stack ?? cause.message) : String(cause)}`, {
      cause,
    })
    this.name = 'UncaughtError'
    this.incarnation = incarnation
  }
}

/** A scheduled event. It implements `Timer`, so the same object serves as the handle for cancelling the event. */
export class SimEvent implements Timer, Queued {
  atUs: number
  tie: number
  order: number
  readonly incarnation: SimIncarnation
  readonly lane: string | undefined
  /** The callback, or null once the event has run or was cancelled. */
  run: (() => void) | null

  // oxlint-disable-next-line max-params -- one per event: no object for the parameters.
  constructor(
    atUs: number,
    tie: number,
    order: number,
    incarnation: SimIncarnation,
    run: () => void,
    lane: string | undefined,
  ) {
    this.atUs = atUs
    this.tie = tie
    this.order = order
    this.incarnation = incarnation
    this.run = run
    this.lane = lane
  }

  cancel(): void {
    if (this.run === null) return
    this.run = null
    this.incarnation.cancelled()
  }
}
