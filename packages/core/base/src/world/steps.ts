import type { Timer, Timers } from './world.ts'

/**
 * Long-running work, split into steps of at most a few milliseconds. The caller decides when to resume after each
 * `yield`.
 */
export type Steps<T = void> = Generator<void, T, void>

/** Does all steps now, and returns their result. */
export function runSteps<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
  }
}

/**
 * Runs the first step now, and each later step in a separate event loop turn. If there is only one step, `done` is
 * called synchronously.
 */
export function runInTurns<T>(timers: Timers, steps: Steps<T>, done: (result: T) => void): Timer {
  let timer: Timer | null = null
  let isCancelled = false
  const next = (): void => {
    const step = steps.next()
    if (isCancelled) return
    if (step.done === true) done(step.value)
    else timer = timers.after(0, next)
  }
  next()
  return {
    cancel: () => {
      isCancelled = true
      timer?.cancel()
    },
  }
}

/** Does the first step now, and awaits `pause` before each further one. */
export async function runStepsAsync<T>(steps: Iterator<void, T>, pause: () => Promise<void>): Promise<T> {
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
    await pause()
  }
}

/**
 * Divides asynchronous work into time slices of about `sliceMs`. Between two slices it awaits the `pause` function,
 * which must let the event loop run.
 */
export class TimeSlicer {
  readonly #clock: { now(): number }
  readonly #sliceMs: number
  readonly #pause: () => Promise<void>
  #begunMs: number

  constructor(clock: { now(): number }, sliceMs: number, pause: () => Promise<void>) {
    this.#clock = clock
    this.#sliceMs = sliceMs
    this.#pause = pause
    this.#begunMs = clock.now()
  }

  /** Pauses if the slice is used up. Call it after each piece of work. */
  async maybeYield(): Promise<void> {
    if (this.#clock.now() - this.#begunMs >= this.#sliceMs) await this.yieldNow()
  }

  /** Always pauses, for example after a large response was read. */
  async yieldNow(): Promise<void> {
    await this.#pause()
    this.#begunMs = this.#clock.now()
  }
}

/**
 * Limits how much work runs without a break, so that timers and I/O are not starved. Once the budget is used up, it is
 * refilled in the next event loop turn, and the `renewed` callback is called. Work that stays within the budget needs
 * no timer.
 */
export class TurnBudget {
  readonly #timers: Timers
  readonly #limit: number
  readonly #renewed: () => void
  #used = 0
  #timer: Timer | null = null

  constructor(timers: Timers, limit: number, renewed: () => void) {
    this.#timers = timers
    this.#limit = limit
    this.#renewed = renewed
  }

  get isSpent(): boolean {
    return this.#timer !== null
  }

  /** Spends `amount` of the budget, by default all that is left. */
  spend(amount: number = this.#limit): void {
    this.#used += amount
    if (this.#used < this.#limit) return
    this.#timer ??= this.#timers.after(0, () => {
      this.#timer = null
      this.#used = 0
      this.#renewed()
    })
  }

  /** Exhausts the budget permanently. `renewed` is never called again. */
  end(): void {
    this.spend()
    this.#timer?.cancel()
  }
}

/** Combines up to `count` short steps into one step. */
export function* batchSteps(count: number, steps: Steps): Steps {
  let done = 0
  for (const _ of steps) if (++done % count === 0) yield
}
