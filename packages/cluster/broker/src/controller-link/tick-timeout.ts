import type { Timer, Timers } from '@millrace/base'

const TICK_US = 250_000

/**
 * A response timeout, counted in ticks. A response needs several turns of the event loop, and in a CPU-starved process each of them can take
 * seconds. A late tick counts once, so the response still gets these turns.
 */
export function afterTicks(timers: Timers, delayUs: number, run: () => void): Timer {
  const wait = (leftUs: number): Timer =>
    leftUs <= TICK_US ? timers.after(leftUs, run) : timers.after(TICK_US, () => void (timer = wait(leftUs - TICK_US)))
  let timer = wait(delayUs)
  return { cancel: () => timer.cancel() }
}
