import { Stopwatch, type TickClock } from './tick-clock.ts'

/** A follower that completes a round in this time is close enough for writes to wait for it. */
const SHORT_ROUND_US = 100_000
/** After this many rounds, a follower is as close as it will get. */
const MAX_ROUNDS = 3
/** The longest time for which writes wait for a follower. */
const MAX_HOLD_US = 5_000_000

/**
 * Decides when a leader holds acks=1 writes, so that a follower can reach the last acknowledged record. On a busy
 * partition, the follower would otherwise trail that record forever.
 *
 * The follower first catches up in rounds while writes go on. A round ends when the follower has everything that was
 * acknowledged at the round's start. A follower that is stalled or far behind therefore delays no producer.
 */
export class CatchUp {
  isHolding: boolean
  private rounds = 0
  private roundEnd: number
  private readonly stopwatch: Stopwatch

  /** An urgent catch-up holds writes at once. */
  constructor(clock: TickClock, acknowledgedEnd: number, { isUrgent }: { readonly isUrgent: boolean }) {
    this.stopwatch = new Stopwatch(clock)
    this.roundEnd = acknowledgedEnd
    this.isHolding = isUrgent
  }

  /** Call this after every ack and tick. `reachedEnd` is the durable end of the most advanced follower. */
  update(reachedEnd: number, acknowledgedEnd: number): void {
    const elapsedUs = this.stopwatch.read()
    if (this.isHolding ? elapsedUs < MAX_HOLD_US : reachedEnd < this.roundEnd) return
    this.rounds = this.isHolding ? 0 : this.rounds + 1
    this.isHolding = elapsedUs < SHORT_ROUND_US || this.rounds === MAX_ROUNDS
    this.roundEnd = acknowledgedEnd
    this.stopwatch.restart()
  }
}
