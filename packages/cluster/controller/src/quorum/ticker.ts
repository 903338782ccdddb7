import type { Timer, World } from '@millrace/base'

/**
 * Generates Raft ticks. If the timer fires late, this node was paused, which must not be mistaken for silence from its
 * peers. The whole delay therefore counts as a single tick, and messages that arrived meanwhile are processed before
 * that tick.
 */
export class Ticker {
  readonly #world: World
  readonly #tickUs: number
  readonly #tick: () => void
  #timer: Timer | null = null

  constructor(world: World, tickUs: number, tick: () => void) {
    this.#world = world
    this.#tickUs = tickUs
    this.#tick = () => {
      this.#timer = null
      tick()
    }
  }

  /** Schedules one tick, unless one is due already. */
  request(): void {
    if (this.#timer !== null) return
    const { clock, timers } = this.#world
    const dueUs = clock.monotonicUs() + this.#tickUs
    this.#timer = timers.after(this.#tickUs, () => {
      if (clock.monotonicUs() - dueUs <= this.#tickUs) this.#tick()
      else this.#timer = timers.after(0, () => timers.endOfTurn(this.#tick))
    })
  }

  cancel(): void {
    this.#timer?.cancel()
  }
}
