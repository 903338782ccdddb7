import type { Timer, Timers } from '@millrace/base'

/** Runs long work in slices, one in each turn of the event loop, so that clients are served in between. */
export class Slices {
  private readonly timers: Timers
  private timer: Timer | null = null

  constructor(timers: Timers) {
    this.timers = timers
  }

  /** Runs `work` to its end, then calls `done`. It yields how much it has done; a slice ends when that is at least `size`. One at a time. */
  run(work: Iterator<number>, size: number, done: () => void): void {
    let amount = 0
    while (amount < size) {
      const step = work.next()
      if (step.done === true) return done()
      amount += step.value
    }
    this.timer = this.timers.after(0, () => this.run(work, size, done))
  }

  end(): void {
    this.timer?.cancel()
  }
}
