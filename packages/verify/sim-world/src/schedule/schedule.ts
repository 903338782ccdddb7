import { assert, type Random } from '@millrace/base'
import { Violation } from '@millrace/history-checker'
import type { Incarnation, Schedule } from '../interfaces.ts'
import { Digest, fnv1a, finalize } from './digest.ts'
import { SimEvent, IncarnationEnded, type IncarnationOwner, SimIncarnation, UncaughtError } from './incarnation.ts'
import { EventQueue } from './event-queue.ts'

/**
 * End-of-turn callbacks may register further callbacks. After this many rounds, the rest wait for the next turn, as in
 * production.
 */
const ROUNDS_PER_TURN = 16
/** How long the callbacks at the end of a turn may be delayed. */
const LONG_TURN_US = 2000
/** Cancelled events are purged once they exceed both this count and half of the queue. */
const SWEEP_FROM = 1000

export interface ScheduleOptions {
  /**
   * The percentage of events whose end-of-turn callbacks are deferred until other events have run, as happens in Node
   * when several sockets are ready. The process may die before the deferred callbacks run. Default: 10.
   */
  readonly longTurnPercent?: number
  /** Receives everything that is added to the digest. Use it to find the first difference between two runs. */
  readonly trace?: (line: string) => void
}

/** Creates a {@link Schedule}. Run it with `drive`. */
export function createSchedule(random: Random, options: ScheduleOptions = {}): SimSchedule {
  return new SimSchedule(random, options)
}

export class SimSchedule implements Schedule, IncarnationOwner {
  nowUs = 0
  events = 0
  lastIncarnation: Incarnation | null = null
  private readonly queue = new EventQueue()
  private readonly hash = new Digest()
  private readonly laneHashes = new Map<string, number>()
  private readonly random: Random
  private readonly salt: number
  private readonly longTurnPercent: number
  private readonly trace: ((line: string) => void) | undefined
  /** The incarnations that registered callbacks for the end of this turn. */
  private ending: SimIncarnation[] = []
  private running = false
  private order = 0
  private turns = 0
  /** Roughly how many events in the queue were cancelled. */
  private dead = 0

  constructor(random: Random, { longTurnPercent = 10, trace }: ScheduleOptions) {
    this.random = random.fork('schedule')
    this.salt = this.random.uint32()
    this.longTurnPercent = longTurnPercent
    this.trace = trace
  }

  get digest(): string {
    return this.hash.toString()
  }

  /** Whether no event is left, except those of paused incarnations. */
  get idle(): boolean {
    return this.queue.size === 0
  }

  post(delayUs: number, incarnation: Incarnation, run: () => void, lane?: string): SimEvent {
    assert(delayUs < Number.MAX_SAFE_INTEGER, `${delayUs} is not a valid delay`)
    const atUs = delayUs > 0 ? this.nowUs + Math.ceil(delayUs) : this.nowUs
    const order = this.order++
    const event = new SimEvent(atUs, this.tie(atUs, order, lane), order, incarnation as SimIncarnation, run, lane)
    if (incarnation.over) event.run = null
    else this.queue.push(event)
    return event
  }

  endOfTurn(incarnation: Incarnation, run: () => void): void {
    const own = incarnation as SimIncarnation
    if (own.over) return
    own.ends.push(run)
    if (own.endsTurn) return
    own.endsTurn = true
    if (this.running) this.ending.push(own)
    else this.postEnd(own, 0)
  }

  note(what: string, value?: number | Uint8Array): void {
    this.hash.text(what)
    if (typeof value === 'number') this.hash.number(value)
    else if (value !== undefined) this.hash.bytes(value)
    this.trace?.(`${this.nowUs} ${what} ${formatForTrace(value)}`)
  }

  newIncarnation(name: string): Incarnation {
    this.note(name)
    return new SimIncarnation(name, this)
  }

  end(incarnation: Incarnation): void {
    if (incarnation.over) return
    this.note('ends')
    ;(incarnation as SimIncarnation).end()
    this.sweep()
  }

  pause(incarnation: Incarnation): void {
    if (!incarnation.over) (incarnation as SimIncarnation).paused = true
  }

  /**
   * Resumes a paused process. The events that it missed become due now. They run in random order, except that events in
   * the same lane keep their order. Half of the time, events without a lane (mostly timers) run first, as in a real
   * event loop after a pause.
   */
  resume(incarnation: Incarnation): void {
    const own = incarnation as SimIncarnation
    if (!own.paused) return
    own.paused = false
    const events = own.waiting.filter((event) => event.run !== null)
    own.waiting = []
    const timersFirst = this.random.below(2) === 0
    const ties = events.map(() => (timersFirst ? 0 : this.random.uint32())).sort((a, b) => a - b)
    events.forEach((event, at) => {
      event.atUs = this.nowUs
      event.order = this.order++
      event.tie = event.lane === undefined ? (ties[at] as number) : this.tie(this.nowUs, event.order, event.lane)
      this.queue.push(event)
    })
  }

  /**
   * Runs the next event that is due by `untilUs`, followed by its end-of-turn callbacks. Returns false if no event is
   * due.
   */
  step(untilUs = Number.POSITIVE_INFINITY): boolean {
    for (;;) {
      const event = this.queue.peek()
      if (event === undefined || event.atUs > untilUs) return false
      this.queue.pop()
      const { incarnation, run } = event
      if (run === null) this.dead = Math.max(0, this.dead - 1)
      else if (incarnation.paused) incarnation.waiting.push(event)
      else if (!incarnation.over) {
        event.run = null
        // Never move time backward: `pass` may have advanced it beyond this event.
        this.nowUs = Math.max(this.nowUs, event.atUs)
        this.turn(incarnation, run)
        return true
      }
    }
  }

  /** Runs code of an incarnation immediately, as a new event or as part of the current event. */
  runNow(incarnation: Incarnation, run: () => void): void {
    if (incarnation.over) return
    if (this.running) run()
    else this.turn(incarnation as SimIncarnation, run)
  }

  /** Advances the time without running events. */
  pass(untilUs: number): void {
    if (Number.isFinite(untilUs)) this.nowUs = Math.max(this.nowUs, untilUs)
  }

  /** Called when an event is cancelled. */
  cancelled(): void {
    this.dead++
    if (this.dead > SWEEP_FROM && this.dead * 2 > this.queue.size) this.sweep()
  }

  private turn(incarnation: SimIncarnation, run: () => void): void {
    this.events++
    this.lastIncarnation = incarnation
    this.hash.number(this.nowUs)
    this.hash.word(incarnation.nameHash)
    this.trace?.(`${this.nowUs} ${incarnation.name}`)
    this.running = true
    this.call(incarnation, run)
    // The list can grow during the loop, because a callback may register callbacks for another incarnation.
    for (let at = 0; at < this.ending.length; at++) this.endTurn(this.ending[at] as SimIncarnation)
    this.ending.length = 0
    this.running = false
  }

  private endTurn(incarnation: SimIncarnation): void {
    if (incarnation.over) return
    const drawn = finalize(this.salt ^ this.turns++)
    if (incarnation.paused || drawn % 100 < this.longTurnPercent)
      this.postEnd(incarnation, 1 + ((drawn >>> 7) % LONG_TURN_US))
    else this.runEnds(incarnation)
  }

  private postEnd(incarnation: SimIncarnation, delayUs: number): void {
    this.post(delayUs, incarnation, () => this.runEnds(incarnation))
  }

  private runEnds(incarnation: SimIncarnation): void {
    for (let round = 0; round < ROUNDS_PER_TURN && incarnation.ends.length > 0; round++) {
      const { ends } = incarnation
      incarnation.ends = []
      for (const end of ends) if (!incarnation.over) this.call(incarnation, end)
    }
    incarnation.endsTurn = incarnation.ends.length > 0
    if (incarnation.endsTurn) this.postEnd(incarnation, 1)
  }

  private call(incarnation: SimIncarnation, run: () => void): void {
    try {
      run()
    } catch (error) {
      if (error instanceof IncarnationEnded) return
      this.running = false
      for (const other of this.ending.splice(0)) if (other.endsTurn) this.postEnd(other, 0)
      throw error instanceof Violation ? error : new UncaughtError(incarnation, error)
    }
  }

  private tie(atUs: number, order: number, lane: string | undefined): number {
    return finalize(
      this.salt ^ (lane === undefined ? Math.imul(order, 0x9e3779b1) : this.laneHash(lane) ^ (atUs >>> 0)),
    )
  }

  private laneHash(lane: string): number {
    let hash = this.laneHashes.get(lane)
    if (hash === undefined) this.laneHashes.set(lane, (hash = fnv1a(lane)))
    return hash
  }

  private sweep(): void {
    this.queue.retain(({ run, incarnation }) => run !== null && !incarnation.over)
    this.dead = 0
  }
}

function formatForTrace(value: number | Uint8Array | undefined): string {
  return value instanceof Uint8Array ? Buffer.from(value).toString('hex') : String(value ?? '')
}
