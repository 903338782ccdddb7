import type { ClientWorld } from '../world.ts'

/** The time at which a record is accepted, on the client's clock and in milliseconds since the Unix epoch. */
export interface Moment {
  readonly now: number
  readonly date: number
}

/**
 * Tells the time of each record. Reading both clocks would take a sixth of a small send's time, so the records of a
 * `sendAll` call share one reading, and single sends share the monotonic time within one millisecond of one turn.
 */
export class SendClock {
  private readonly world: Pick<ClientWorld, 'now' | 'wallMs'>
  private readonly sender: { readonly sendsInThisTurn: boolean }
  private last: Moment = { now: 0, date: Number.NaN }
  private isHeld = false

  constructor(world: SendClock['world'], sender: SendClock['sender']) {
    this.world = world
    this.sender = sender
  }

  read(): Moment {
    if (this.isHeld) return this.last
    const date = this.world.wallMs()
    if (date !== this.last.date || !this.sender.sendsInThisTurn) this.last = { now: this.world.now(), date }
    return this.last
  }

  /** Makes `read` return the present time until `release` is called, and returns that time. */
  hold(): Moment {
    this.read()
    this.isHeld = true
    return this.last
  }

  release(): void {
    this.isHeld = false
  }
}
